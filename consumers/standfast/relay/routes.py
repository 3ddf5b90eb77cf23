"""What the relay answers to each request."""

from __future__ import annotations

import re
from typing import Any

from standfast import __version__
from standfast.errors import StandfastError, UserError
from standfast.feed import KeyReused, RecordRefused, SpoolFull
from standfast.relay import body
from standfast.relay.listener import host_in, is_loopback
from standfast.relay.server import MAX_BODY, TOO_LARGE, Response, refusal, response
from standfast.relay.spools import Spools

RECORDS = re.compile(r"/topics/([^/]+)/records")
JSON = re.compile(r'application/json\s*(;\s*charset="?utf-?8"?\s*)?', re.IGNORECASE)
KEY = re.compile(r'("?)([!#-~]{1,255})\1')  # the IETF draft quotes it; most clients do not
RETRY = ("Retry-After", "1")


class Routes:
    """Answers WSGI requests, from several threads. `tcp`: whether a browser could connect."""

    def __init__(self, spools: Spools, tcp: bool) -> None:
        self._spools, self._tcp = spools, tcp

    def answer(self, request: dict[str, Any]) -> Response:
        """Return the response to a request. It spools nothing unless it is a valid POST."""
        if "HTTP_ORIGIN" in request:
            return refusal(403, "Origin", "web pages may not use the relay: send no Origin")
        if self._tcp and not is_loopback(host_in(request.get("HTTP_HOST"))):
            return refusal(403, "Host", "address the relay as 127.0.0.1, [::1] or localhost")
        path, method = request["PATH_INFO"], request["REQUEST_METHOD"]
        posted = RECORDS.fullmatch(path)
        if not posted and path != "/status":
            return refusal(404, "path", "unknown: use POST /topics/TOPIC/records or GET /status")
        allowed = ("POST",) if posted else ("GET", "HEAD")
        if method not in allowed:
            return refusal(405, "method", f"use {allowed[0]}", ("Allow", ", ".join(allowed)))
        if request["QUERY_STRING"]:
            return refusal(400, "path", "takes no parameters: remove what follows the ?")
        return self._post(posted[1], request) if posted else self._status()

    def _status(self) -> Response:
        error = self._spools.failed() or self._spools.hung()
        content = {
            "version": __version__,
            "topics": self._spools.topics,
            "error": error,
            "spools": [state.as_json() for state in self._spools.states()],
            "not_opened": self._spools.not_opened,
        }
        return response(503, content, RETRY) if error else response(200, content)

    def _post(self, topic: str, request: dict[str, Any]) -> Response:
        if topic not in self._spools.topics:
            served = ", ".join(self._spools.topics)
            return refusal(404, "topic", f"this relay serves {served}: add others with --topic")
        # Without a preflight request, which is refused, a page cannot send this type.
        if not JSON.fullmatch(request.get("CONTENT_TYPE", "")):
            return refusal(415, "Content-Type", "must be application/json, in UTF-8")
        if request.get("HTTP_CONTENT_ENCODING", "identity").lower() != "identity":
            return refusal(415, "Content-Encoding", "is not supported: send the body uncompressed")
        key = None
        if (given := request.get("HTTP_IDEMPOTENCY_KEY")) is not None:
            if not (valid := KEY.fullmatch(given)):
                what = "give one key of 1 to 255 ASCII characters without spaces, such as a UUID"
                return refusal(400, "Idempotency-Key", what)
            key = valid[2]
        content = request["wsgi.input"].read(MAX_BODY + 1)
        if len(content) > MAX_BODY:
            return refusal(413, "body", TOO_LARGE)
        try:
            records = body.records(content)
        except UserError as error:
            return refusal(
                413 if isinstance(error, body.TooLarge) else 400, error.place, error.what
            )
        return self._spool(topic, records, key)

    def _spool(self, topic: str, records: list[body.Record], key: str | None) -> Response:
        try:
            feed, (first, last, repeated) = self._spools.send(topic, records, key)
        except KeyReused:
            what = "was used for other records: retry with the same records, or use a new key"
            return refusal(422, "Idempotency-Key", what)
        except RecordRefused as error:
            return refusal(413, "body", str(error))
        except SpoolFull as error:
            return refusal(507, "spool", f"{error.what}; nothing was spooled: retry later", RETRY)
        except StandfastError as error:
            what = f"{error.what}; the relay is stopping: retry with the same Idempotency-Key"
            return refusal(503, "spool", what, RETRY)
        return response(200, {"feed": feed, "first": first, "last": last, "repeated": repeated})
