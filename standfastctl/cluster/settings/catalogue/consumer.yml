# What is checked of a consumer's settings. The settings themselves, each with its reason, stand in
# consumers/standfast/settings/consumer.properties: they belong to the package that runs on the hosts.
file: consumer.properties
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
  - name: group.id
    owned: the consumer's name
  - name: group.instance.id
    owned: the consumer's name and the host's
  - name: enable.auto.commit
    aliases: {auto.commit.enable: 1}
    safe: {equals: "false", why: "a record's position would be committed before the sink has it"}
  - name: enable.auto.offset.store
    safe: {equals: "false", why: "a record would count as done because it was handed out"}
  - name: auto.offset.reset
    safe: {one_of: [earliest, beginning, smallest, error], why: "a group without a position would skip every record that is already there"}
  - name: check.crcs
    safe: {equals: "true", why: "a damaged record would pass for data"}
  - name: isolation.level
    safe: {equals: read_committed, why: "records of a transaction that was taken back would be stored"}
  - name: partition.assignment.strategy
    safe: {one_of: [range, roundrobin, "range,roundrobin"], why: "a collector takes and gives back whole assignments; with cooperative-sticky it ends at the first change"}
  - name: topic.blacklist
    owned: the topics that the consumer names
  - name: max.poll.interval.ms
    safe: {between: [30000, 3600000], why: "a consumer that waits for its sink would leave the group, or one that hangs keep its partitions"}
  - name: coordinator.query.interval.ms
    safe: {between: [1000, 60000], why: "of two machines that die at once, the third's consumers would stand still for so long"}
  - name: fetch.wait.max.ms
    safe: {between: [0, 1000], why: "a partition that a consumer was just given would wait so long for its first fetch"}
  - name: queued.max.messages.kbytes
    safe: {between: [1024, 1048576], why: "so much memory each consumer may take for what it reads ahead"}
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
  - name: retry.backoff.ms
    safe: {between: [10, 1000], why: "each retry would wait so long"}
  - name: retry.backoff.max.ms
    safe: {between: [10, 5000], why: "each retry would wait so long"}
  - name: session.timeout.ms
    limit: {at_least: 6000, why: "the brokers accept no shorter session (group.min.session.timeout.ms)"}
  - name: group.protocol
    limit: {equals: classic, why: "every consumer gets Standfast's session.timeout.ms and heartbeat.interval.ms, which librdkafka refuses with the new protocol; on KRaft, a program under `applications` may use it"}
  - name: broker.address.family
    limit: {one_of: [any, v4], why: "the machines have IPv4 addresses"}
  - name: api.version.request
    limit: {equals: "true", why: "without it the library speaks as to brokers of ten years ago"}
  - name: enabled_events
    owned: "Standfast itself: its programs wait for the library's answers in one way"
  - name: internal.termination.signal
    owned: "Standfast itself: the library would send that signal to its own program"
  - name: offset.store.method
    limit: {equals: broker, why: "nobody else would know the group's position"}
  - name: fetch.error.backoff.ms
    safe: {between: [10, 10000], why: "after an error a partition would not be read for so long"}
  - name: fetch.queue.backoff.ms
    safe: {between: [10, 10000], why: "a partition would not be read for so long"}
plugins:
  names: []
  prefixes: []
