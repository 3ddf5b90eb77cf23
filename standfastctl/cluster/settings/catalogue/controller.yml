# What Standfast sets in a KRaft controller's file, in its order, each with its reason. The lines that
# the controllers share with the brokers follow, from broker.yml. How to read the fields:
# cluster/settings/catalogue.py.
file: controller.properties
version: Kafka 4.4.0
sections:
  - title: Who this controller is
    settings:
      - name: process.roles
        value: controller
        owned: metadata
        reason: It holds the metadata, and no records.
      - name: node.id
        value: "{node_id}"
        owned: hosts.NAME.voter_id
        reason: 1000 above the machine's `voter_id`, because brokers and controllers share one range of ids.
      - name: listeners
        value: "CONTROLLER://{address}:{controller_port}"
        owned: hosts.NAME.address and ports.controller
        reason: The inventory's address, no name. A name that resolves differently somewhere is an outage.
      - name: listener.security.protocol.map
        value: "CONTROLLER:{controller_protocol}"
        owned: security
        reason: Kafka would take a listener of this name for plaintext.
      - name: log.dirs
        value: /var/lib/kafka-controller/data
        owned: the layout of the hosts
        reason: Where the metadata log lies. Kafka flushes each append and each vote there by itself.

  - title: How fast a new controller takes over
    settings:
      - name: controller.quorum.fetch.timeout.ms
        value: 1500
        reason: >-
          So long the others wait for a silent active controller before they elect. An idle fetch takes
          500 ms, so it may pause for a second. By default 2000.
        limit: {at_least: 1000, why: "an idle fetch takes 500 ms, so each short pause would cause an election"}
        safe: {at_most: 30000, why: "for so long no dead broker would be replaced"}
      - name: controller.quorum.election.timeout.ms
        value: 1000
        reason: >-
          The voters time out together, and may split the vote. They try again after one to two times
          this. With less, controllers that are short of CPU start the next election before one has ended.
        limit: {at_least: 200, why: "a vote is flushed on two disks, and no election might end in time"}
        safe: {at_most: 10000, why: "after a split vote no dead broker would be replaced for so long"}

  - title: What is kept of the metadata log
    settings:
      - name: metadata.max.retention.ms
        value: "{metadata_ms}"
        reason: >-
          After a power cut the guardians read from the log which replicas hold every acknowledged
          record; a snapshot does not say. So the log outlasts an outage of {outage_days} days, and the
          day between two snapshots. No longer, because every start reads it. By default 7 days.
        safe: {between: ["{metadata_ms}", 9223372036854775807, -1], why: "after an outage of {outage_days} days a partition could need a rescue although two replicas are intact"}
      - name: metadata.max.retention.bytes
        value: "{metadata_bytes}"
        reason: >-
          Log and snapshots together, with room for all those days. A cluster that changes leaders
          without end must not fill a witness's disk. By default 100 MiB.
        safe: {between: ["{metadata_bytes}", 9223372036854775807, -1], why: "the log could be deleted before its time, and a partition need a rescue after a power cut"}
      - name: metadata.log.segment.bytes
        value: 16777216
        reason: Only whole segments are deleted. The default, 1 GiB, is more than the whole log.
        safe: {at_most: 134217728, why: "the log would be kept long past its time, and every start reads it"}
      - name: metadata.log.max.snapshot.interval.ms
        value: 86400000
        reason: >-
          Snapshots are kept as long as the log, and count towards its size: one a day, not one an hour.
          Kafka still writes one after each 20 MiB of log.
        safe: {between: [60000, 86400000], why: "snapshots would crowd out the log, or it would be deleted too far at once"}
      - name: metadata.max.idle.interval.ms
        value: 1000
        reason: >-
          An idle controller appends an empty record this often. Its commit proves to a client that
          reaches no other voter that this one still leads. With the default, 500, the log is twice as
          long, and every voter flushes twice as often.
        safe: {between: [100, 1000], why: "empty records would fill the log, or a guardian that reaches only the active controller could not act"}

  - title: Who may connect
    settings:
      - name: ssl.client.auth
        value: required
        since: VOTERS_ACCEPT
        owned: security
        reason: Nobody connects without a certificate.
      - name: ssl.keystore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: Key and certificate lie in one file, which is replaced whole.
      - name: ssl.keystore.location
        value: /etc/standfast/identity/kafka-controller/identity.pem
        since: VOTERS_ACCEPT
        owned: security
        reason: Who this controller is. All controllers have one subject, each its own key and address.
      - name: ssl.truststore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: As above.
      - name: ssl.truststore.location
        value: /etc/standfast/identity/kafka-controller/ca.crt
        since: VOTERS_ACCEPT
        owned: security
        reason: The cluster's authority alone. Applications reach a controller only through a broker.

# Checked when an inventory sets them, though Standfast leaves them to Kafka's defaults.
also_checked:
  - {name: broker.id, owned: hosts.NAME.voter_id}
  - {name: advertised.listeners, owned: hosts.NAME.address and ports.controller}
  - {name: inter.broker.listener.name, owned: hosts.NAME.address and ports.controller}
  - {name: log.dir, owned: the layout of the hosts}
  - {name: metadata.log.dir, owned: the layout of the hosts}
  - {name: early.start.listeners, owned: security}
  - {name: controller.quorum.bootstrap.servers, owned: "Standfast itself: the quorum is static"}
  - {name: controller.quorum.auto.join.enable, owned: "Standfast itself: the quorum is static"}
  - name: controller.quorum.request.timeout.ms
    limit: {at_least: 600, why: "the active controller holds an idle fetch for 500 ms"}
  - name: controller.quorum.append.linger.ms
    limit: {at_most: 100, why: "a broker's registration must be committed within one heartbeat interval"}
  - name: max.connections
    safe: {at_least: 1000, why: "the other controllers, brokers and guardians could find no room"}
  - name: max.connections.per.ip
    safe: {at_least: 100, why: "a host's controller, broker, guardian and probe share one address"}
  - name: connections.max.idle.ms
    safe: {at_least: 60000, why: "connections would end between two requests"}

plugins:
  names: [config.providers]
  prefixes: [listener.name., config.providers.]
