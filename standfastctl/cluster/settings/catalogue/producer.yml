# What is checked of the feed's settings. The settings themselves, each with its reason, stand in
# consumers/standfast/settings/producer.properties: they belong to the package that runs on the hosts.
file: producer.properties
version: librdkafka
sections:
  - title: Who it is
    settings:
      - name: security.protocol
        value: ssl
        since: OWN_CLIENTS
        owned: security
        reason: The brokers speak nothing else.
      - name: ssl.ca.location
        value: "{identity}/ca.crt"
        since: OWN_CLIENTS
        owned: security
        reason: Whose certificates are a broker's.
      - name: ssl.certificate.location
        value: "{identity}/identity.pem"
        since: OWN_CLIENTS
        owned: security
        reason: The certificate says who it is, and the brokers what it may do.
      - name: ssl.key.location
        value: "{identity}/identity.pem"
        since: OWN_CLIENTS
        owned: security
        reason: The key lies in the same file, so that both are renewed at once.
also_checked:
  - name: bootstrap.servers
    owned: hosts.NAME.address and ports.kafka
  - name: transactional.id
    owned: "Standfast itself: the feed uses no transactions"
  - name: acks
    safe: {one_of: [all, "-1"], why: "a record would be acknowledged before two machines have it"}
  - name: enable.idempotence
    safe: {equals: "true", why: "a retry could store a record twice or out of order"}
  - name: message.timeout.ms
    safe: {equals: 0, why: "a record that waits longer than this is dropped"}
  - name: retries
    safe: {at_least: 2147483647, why: "a record is dropped after so many attempts"}
  - name: max.in.flight
    limit: {at_most: 5, why: "an idempotent producer keeps the order of five requests and no more"}
  - name: socket.timeout.ms
    safe: {between: [1000, 30000], why: "a request to a machine that died silently would hang for so long"}
  - name: socket.connection.setup.timeout.ms
    safe: {between: [1000, 10000], why: "a connection to a machine that is gone would hang for so long"}
  - name: reconnect.backoff.max.ms
    safe: {between: [100, 10000], why: "a machine that is back would not be found for so long"}
  - name: topic.metadata.refresh.fast.interval.ms
    safe: {between: [10, 1000], why: "a new leader would not be found for so long"}
  - name: topic.metadata.refresh.interval.ms
    safe: {between: [500, 60000], why: "a topic that a starting broker does not know yet would count as deleted for so long"}
  - name: topic.metadata.propagation.max.ms
    safe: {between: [500, 30000], why: "after all brokers have started anew nothing might be sent for so long"}
  - name: retry.backoff.ms
    safe: {between: [10, 1000], why: "each retry would wait so long"}
  - name: retry.backoff.max.ms
    safe: {between: [10, 5000], why: "each retry would wait so long"}
  - name: request.timeout.ms
    safe: {between: [1000, 30000], why: "a last broker that may write alone would go on only so much later"}
  - name: linger.ms
    safe: {between: [0, 1000], why: "each record would wait so long for company"}
  - name: partitioner
    safe: {one_of: [murmur2_random, murmur2], why: "a key's records would go to another partition than those of Java's producers, or to any, and lose their order"}
  - name: queuing.strategy
    limit: {equals: fifo, why: "an idempotent producer sends in order"}
  - name: broker.address.family
    limit: {one_of: [any, v4], why: "the machines have IPv4 addresses"}
  - name: api.version.request
    limit: {equals: "true", why: "without it the library speaks as to brokers of ten years ago"}
  - name: enabled_events
    owned: "Standfast itself: its programs wait for the library's answers in one way"
  - name: internal.termination.signal
    owned: "Standfast itself: the library would send that signal to its own program"
  - name: topic.blacklist
    owned: the topics that are written to
  - name: delivery.report.only.error
    limit: {equals: "false", why: "no acknowledgement would ever be told"}
  - name: message.max.bytes
    safe: {at_least: 1000000, why: "larger records would be refused before any broker sees them"}
  - name: queue.buffering.max.messages
    safe: {between: [1000, 10000000], why: "a feed waits while so many are under way, and holds them in its memory"}
plugins:
  names: []
  prefixes: []
