# What the relay lets in, and what its answers promise.

consumers/standfast/relay/body.py:
  tests: [standfast/relay/test_body]
  without:
    - why: A JSON value is cut out of the client's text, not written anew.
      text: |-
        self._text[start : self._at]).encode()
      becomes: |-
        json.dumps(json.loads(self._text[start : self._at]))).encode()
    - why: A usual record has the size limit of any other.
      text: len(key or b"") + len(value) > MAX_RECORD_BYTES
      becomes: "False"
    - why: A usual record's null is no text.
      text: value is None or not (behind
      becomes: not (behind
    - why: A field that is given twice is refused.
      text: seen.add(name)
      becomes: pass
    - why: What follows the first JSON object is not dropped.
      text: self._at < len(self._text)
      becomes: "False"
    - why: A client cannot set the feed's headers.
      text: name.lower().startswith("standfast-")
      becomes: "False"
    - why: Characters outside base64 are not dropped.
      text: validate=True
      becomes: validate=False

consumers/standfast/relay/listener.py:
  tests: [standfast/relay/test_listener]
  without:
    - why: The relay listens on loopback only.
      text: not is_loopback(host) or
      becomes: ""
    - why: A live socket is not replaced.
      text: probe.connect_ex(str(path)) == errno.ECONNREFUSED
      becomes: "True"

consumers/standfast/relay/routes.py:
  tests: [standfast/relay/test_relay]
  without:
    - why: A web page cannot post.
      text: '"HTTP_ORIGIN" in request'
      becomes: "False"
    - why: A web page whose name resolves to loopback cannot post.
      text: self._tcp and not
      becomes: False and not
    - why: The idempotency key reaches the spool.
      text: valid[2] if valid else None
      becomes: None
    - why: An idempotency key under another name is not ignored.
      text: given is None and (other
      becomes: False and (other

consumers/standfast/relay/server.py:
  tests: [standfast/relay/test_server]
  without:
    - why: A body that does not fit the budget is not read.
      text: super().readable() and not self.waits
      becomes: super().readable()
    - why: A request whose body was dropped is not answered as if it were whole.
      text: if request.refused or request.error
      becomes: if request.error
    - why: A connection whose request is being spooled is not closed to make room.
      text: not (self.requests or self.waits) and
      becomes: not self.waits and

consumers/standfast/relay/spools.py:
  tests: [standfast/relay/test_relay]
  without:
    - why: The spool of a removed topic is still sent.
      text: state.waiting or state.set_aside or state.damaged
      becomes: "False"

consumers/standfast/relay/command.py:
  tests: [standfast/relay/test_relay]
  without:
    - why: A relay whose spool has failed exits with an error.
      text: raise Failure("relay", error)
      becomes: pass
    - why: The watchdog is not fed while a spool hangs.
      text: now >= due and not spools.hung()
      becomes: now >= due
    - why: A stop finishes the requests under way.
      text: server.finish(FINISH_SECONDS)
      becomes: server.finish(0)
