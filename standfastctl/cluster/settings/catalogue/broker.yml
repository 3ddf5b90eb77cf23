# What Standfast sets in Kafka's server.properties, in the order of the file, each with its reason.
# {names in braces} are computed from the inventory. How to read the fields: cluster/settings/catalogue.py.
# After a change: python -m standfastctl.reference, which writes docs/reference/settings.md.
file: server.properties
version: {zookeeper: Kafka 3.9.2, kraft: Kafka 4.4.0}
sections:
  - title: Who this broker is
    settings:
      - name: broker.id
        only: zookeeper
        value: "{broker_id}"
        owned: hosts.NAME.broker_id
        reason: >-
          The number under which this broker's replicas are known. It is written down for each host
          and never follows from a position in a list: positions shift, and a broker under another's
          number would be taken for an empty one.
      - name: process.roles
        only: kraft
        value: broker
        owned: metadata
        reason: >-
          The controller is a process of its own, so that a broker's crash or restart costs the quorum
          no vote.
      - name: node.id
        only: kraft
        value: "{broker_id}"
        owned: hosts.NAME.broker_id
        reason: >-
          The number under which this broker's replicas are known. The inventory states it for each
          host: a broker under another's number would be taken for an empty one.
      - name: broker.rack
        value: "{rack}"
        owned: hosts.NAME.rack
        reason: >-
          What dies together: a power line, a switch, a room. Kafka spreads the copies of each new
          partition over as many racks as there are. Left out where the inventory names none.
      - name: listeners
        value: "{listeners}"
        owned: hosts.NAME.address and ports.kafka
        reason: >-
          Where the broker listens: the inventory's address, no name. A name that resolves
          differently somewhere is an outage.
      - name: advertised.listeners
        value: "{advertised}"
        owned: hosts.NAME.address and ports.kafka
        reason: >-
          What the broker tells clients and the other brokers to connect to. The same address, so
          that it means the same machine wherever it is read.
      - name: log.dirs
        value: /var/lib/kafka/data
        owned: the layout of the hosts
        reason: >-
          Where the records lie. The file that Kafka ships says /tmp, which a reboot may empty.
      - name: inter.broker.protocol.version
        only: zookeeper
        value: "{protocol}"
        reason: >-
          What the brokers speak among themselves. Once it is raised, no older Kafka may come back: it
          may not be able to read what was written since. So an upgrade has two rolls: the first brings
          the new Kafka with the old protocol, the second raises that.

  - title: Where the controllers are
    settings:
      - name: controller.quorum.voters
        only: kraft
        shared: true
        value: "{controllers}"
        owned: hosts, witnesses and ports.controller
        reason: >-
          All controllers, by address. The quorum is static: the voters are named here and not in the
          metadata log, so an operator can narrow it after a majority is lost.
      - name: controller.listener.names
        only: kraft
        shared: true
        value: CONTROLLER
        owned: metadata
        reason: The name of the controllers' listener.
      - name: listener.security.protocol.map
        only: kraft
        value: CONTROLLER:{controller_protocol},PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,EXTERNAL:SSL
        owned: security
        reason: >-
          The protocol of each listener that may exist. EXTERNAL, for a second network, has the
          certificate, the client authentication and the ACLs of the SSL listener.

  - title: What is acknowledged survives
    settings:
      - name: default.replication.factor
        shared: true
        value: "{replication}"
        reason: Every record lies on three machines.
        limit: {at_least: 2, why: "while its machine is down nothing could be written, and its disk has the only copy"}
        safe: {at_least: 3, why: "one or two machines' death would take the last copy"}
      - name: min.insync.replicas
        value: 2
        reason: >-
          An acknowledged record lies on two machines at least. While fewer are in sync nothing is
          acknowledged, and reading stops short too: the high watermark does not advance.
        safe: {at_least: 2, why: "the only copy of an acknowledged record could lie on one machine"}
      - name: unclean.leader.election.enable
        value: "false"
        reason: >-
          Only a replica that has every acknowledged record may lead. Another one would make the
          rest truncate to what it knows.
        safe: {equals: "false", why: "a replica that lacks acknowledged records could lead, and the others would delete theirs to follow it"}
      - name: log.flush.interval.messages
        value: 1
        reason: >-
          By itself Kafka does not wait for the disk before it acknowledges. With 1, leader and
          followers flush first, so the power may go on all three machines at once
          (log.flush.interval.ms does not do this). It costs throughput; `make bench-intake` says how
          much on the disk of the machine that runs it.
        safe: {equals: 1, why: "what was acknowledged but not yet on disk is gone when the power goes on all machines at once"}
      - name: replica.high.watermark.checkpoint.interval.ms
        value: 1000
        reason: >-
          By this checkpoint the start gate tells acknowledged records from an unfinished write. With
          Kafka's 5 s, a loss of the last five seconds would raise no alarm.
        safe: {between: [1000, 60000], why: "after a crash a broker would not know how far its copies were acknowledged"}
      - name: offsets.topic.replication.factor
        value: "{replication}"
        reason: >-
          How far each group has read lies on three machines too. The file that Kafka ships says 1:
          one machine's death would lose positions. Kafka applies it when it creates the topic.
        limit: {at_least: 2, why: "while its machine is down nothing could be written, and its disk has the only copy"}
        safe: {at_least: 3, why: "a machine's death could lose the groups' positions"}
      - name: offsets.topic.num.partitions
        value: 12
        reason: >-
          The groups' positions are spread over 12 partitions, as many led by each broker. The default,
          50, is made for hundreds of groups; each one is a leader to elect when a broker dies, and a
          log to recover. Kafka applies it when it creates the topic: never change it later, a group
          would be looked for in another partition.
        safe: {between: [3, 200], why: "fewer than the brokers leave some without a share; each one more is a leader to elect when a broker dies"}
      - name: transaction.state.log.replication.factor
        value: "{replication}"
        reason: >-
          The same for the state of transactions. Standfast's own clients use none, others may.
        limit: {at_least: 2, why: "while its machine is down nothing could be written, and its disk has the only copy"}
        safe: {at_least: 3, why: "a machine's death could lose the state of open transactions"}
      - name: transaction.state.log.min.isr
        value: 2
        reason: A transaction's outcome lies on two machines before it counts.
        safe: {at_least: 2, why: "a transaction's outcome could lie on one machine only"}
      - name: auto.create.topics.enable
        value: "false"
        reason: >-
          A topic comes from the inventory alone. A misspelt name would otherwise become a topic,
          and its records would be read by nobody.
        safe: {equals: "false", why: "a misspelt topic name would become a topic that nobody reads"}

  - title: What is kept, and how long
    settings:
      - name: delete.topic.enable
        shared: true
        value: "false"
        reason: >-
          Nobody deletes a topic by a mistyped command, or by a client that nobody knows.
          `standfastctl delete-topic` enables it for as long as it needs.
        safe: {equals: "false", why: "one command of any client would take a topic's records away on all machines"}
      - name: log.retention.ms
        value: "{promised_ms}"
        aliases: {log.retention.minutes: 60000, log.retention.hours: 3600000}
        reason: >-
          {retention_days} days promised and {outage_days} days for an outage. Kafka gets this plus
          10^17, so its clock deletes nothing. The probe subtracts that, and deletes a record when it
          is so old by counted time and every reader has it.
        safe: {at_least: "{promised_ms}", why: "the inventory promises {retention_days} days and an outage of {outage_days} (promise.retention_days, promise.outage_days)"}
      - name: log.retention.bytes
        value: -1
        reason: >-
          No limit by size: it is counted per partition, and a busy one would lose its records
          early. The disk is guarded by arithmetic before the deploy and by an alarm after it.
        safe: {equals: -1, why: "a busy partition would delete records before their time"}
      - name: log.cleanup.policy
        value: delete
        reason: >-
          Records go by age alone. Compaction would drop every record but the last of each key.
        safe: {equals: delete, why: "compaction drops every record but the last of each key"}
      - name: log.message.timestamp.type
        value: LogAppendTime
        reason: >-
          Replays and audits by time go by the time stamp, and so does a retention that an application
          sets on its own topic. So the broker stamps the records, and the event's own time travels in
          a header.
        safe: {equals: LogAppendTime, why: "a producer's clock would decide what a replay finds, and when an application's own topic deletes"}
      - name: log.roll.ms
        value: 86400000
        aliases: {log.roll.hours: 3600000}
        reason: >-
          A new segment each day at the latest. Only whole segments expire, so smaller ones are
          deleted closer to their time, and less is recovered after a power cut.
        safe: {between: [3600000, 604800000], why: "smaller segments are thousands of open files, larger ones are kept long past their time and take long to recover"}
      - name: log.retention.check.interval.ms
        value: 30000
        reason: >-
          Segments leave the disk only at this check, also after `standfastctl prune --records`. The
          default would keep producers waiting for up to five minutes.
        safe: {between: [10000, 3600000], why: "old records would stay until the disk is full"}
      - name: offsets.retention.minutes
        value: 52560000
        reason: >-
          How long a group's position outlives its last member: 100 years, because Kafka goes by its
          clock. A position holds records until `standfastctl release` deletes it.
        safe: {at_least: "{promised_minutes}", why: "a group's position would be forgotten while its records are still kept"}

      - name: producer.id.expiration.ms
        value: "{producer_id_int}"
        reason: >-
          So long a broker knows what an idempotent producer sent last. By default it forgets after a
          day: a feed that was blocked through a longer outage would be refused, and its records
          stored twice when they are sent anew. Kafka takes at most 2147483647 ms, 24.8 days: after a
          longer outage the records that were in flight may be stored twice, and none is lost.
        safe: {at_least: "{producer_id_ms}", why: "a feed that waited through an outage of {outage_days} days would have records stored twice"}

  - title: How fast a death is noticed
    settings:
      - name: zookeeper.connect
        only: zookeeper
        value: "{zookeeper_connect}"
        owned: hosts, witnesses and ports.zookeeper
        reason: All voters of the ensemble, by address, so that any of them may be down.
      - name: zookeeper.session.timeout.ms
        only: zookeeper
        value: 6000
        reason: >-
          How long a dead broker still leads, and a dead follower still counts as in sync: both stop
          acknowledgements. By default 18000.
      - name: zookeeper.connection.timeout.ms
        only: zookeeper
        value: 60000
        reason: >-
          A broker that starts while the ensemble is still forming waits for it a minute instead of
          giving up.
        safe: {between: [10000, 600000], why: "a broker that starts with all others would give up before the ensemble has formed"}
      - name: broker.session.timeout.ms
        only: kraft
        shared: true
        value: 7000
        reason: >-
          How long a hung broker still leads, or counts as in sync: both stop acknowledgements. A new
          active controller gives every broker a whole new session. On saturated cores a live broker's
          heartbeats can fail for 6 s. Unless the inventory sets this, the guardians fence the broker
          of a silent machine sooner. By default 9000.
        safe: {at_most: 60000, why: "a dead machine would stop acknowledgements for so long"}
      - name: broker.heartbeat.interval.ms
        only: kraft
        shared: true
        value: 500
        reason: >-
          Also how long a heartbeat waits for its response, and the pause after a failed one. A broker
          reaches a new active controller up to three intervals after it has heard of it. By default 2000.
        limit: {at_least: 100, why: "a broker's registration must be committed within one interval"}
      - name: controller.quorum.request.timeout.ms
        only: kraft
        value: 800
        reason: >-
          A broker hears of a new active controller only after its fetch from the silent one has timed
          out, and it has asked a random voter. With the default, 2000, two such rounds outlast the
          session, and a live broker is fenced.
        limit: {at_least: 600, why: "the active controller holds an idle fetch for 500 ms"}
      - name: socket.connection.setup.timeout.ms
        only: kraft
        value: 800
        reason: >-
          The random voter may be the dead one again, and a failed connection excludes it from the
          next choice. It covers the TLS handshake too, which follows each late heartbeat: with 250 a
          busy broker gives up several in a row, and is fenced. By default 10000.
        safe: {at_most: 1000, why: "a broker could wait for a dead controller until it is fenced"}
      - name: socket.connection.setup.timeout.max.ms
        only: kraft
        value: 5000
        reason: >-
          That timeout doubles with each failure, up to this. A broker never reaches a server whose
          handshake takes longer, as on a busy machine. By default 30000.
        limit: {at_least: 100, why: "no connection to another machine could be relied on"}
      - name: controller.socket.timeout.ms
        only: kraft
        value: 3000
        reason: >-
          How long a change of the ISR, or a forwarded admin request, waits for a silent controller
          before it goes to the new one. By default 30000.
        safe: {between: [1000, 30000], why: "requests would be repeated at each short pause, or wait for a dead controller for so long"}
      - name: replica.lag.time.max.ms
        value: 10000
        reason: >-
          A follower that is alive but does not keep up leaves the in-sync set after 10 s, 30 s by
          default. A dead one leaves it earlier, with its session.
        safe: {between: [5000, 60000], why: "a follower would leave the in-sync set at each short pause, or hold up every acknowledgement for as long"}
      - name: replica.fetch.backoff.ms
        value: 100
        reason: >-
          A follower that asks the old leader, or the new one too early, asks again after 100 ms. By
          default it waits 1000, and with two copies asked for, each record waits with it.
        safe: {between: [10, 1000], why: "followers would ask without a pause, or hold up acknowledgements after each change of leader"}
      - name: group.initial.rebalance.delay.ms
        value: 3000
        reason: >-
          A new group waits 3 s for more members before it shares out the partitions. The file that
          Kafka ships says 0, made for a laptop: each member that starts would cause another
          rebalance.
        safe: {between: [0, 10000], why: "a new group would read nothing for so long"}

  - title: Coming back
    settings:
      - name: num.recovery.threads.per.data.dir
        value: 2
        reason: >-
          After a power cut, segments that were not closed are checked by so many threads at once.
          Set it to the number of cores of your hosts.
        safe: {between: [1, 64], why: "more threads than cores take longer"}
      - name: metadata.max.retention.bytes
        only: kraft
        value: 8388608
        reason: >-
          Every start reads the broker's own copy of the metadata log, of which it needs only what
          follows the newest snapshot. Kafka never deletes that. By default 100 MiB.
        safe: {between: [1048576, 1073741824], why: "the copy would be cut at each snapshot, or make each start slow"}
      - name: metadata.log.segment.bytes
        only: kraft
        value: 8388608
        reason: Only whole segments of that copy are deleted. This is the least; by default 1 GiB.
        safe: {at_most: 134217728, why: "the copy would be kept long past its time, and every start reads it"}
      - name: leader.imbalance.check.interval.seconds
        shared: true
        value: 300
        reason: >-
          The probe elects a broker that came back within 15 s, once it has warmed up. Kafka's check
          covers for a probe that is down. It may elect a cold broker, whose writes then pause.
        safe: {between: [5, 300], why: "without its probe a broker that came back would not lead again for so long, or the controller would do little else"}
      - name: leader.imbalance.per.broker.percentage
        only: zookeeper
        value: 0
        reason: >-
          Every leadership goes back to its preferred replica. With the default, 10, a broker may go
          without up to a tenth of what it should lead, for ever.
        safe: {between: [0, 10], why: "so much of its share a broker would never lead again"}

  - title: What clients can make it allocate
    settings:
      - name: socket.request.max.bytes
        value: "{request_bytes}"
        owned: the largest max.message.bytes or message.max.bytes
        reason: >-
          The largest record and 1 MiB, and at least 4 MiB. A broker allocates a request's size as soon
          as a client announces it. By default 100 MiB.
      - name: queued.max.request.bytes
        value: "{queue_bytes}"
        owned: kafka.heap
        reason: >-
          An eighth of the heap, or up to a quarter to hold twelve requests; at least two. While
          unprocessed requests hold this much, the broker reads no more of them. By default there is no limit.
      - name: max.decompressed.message.bytes
        only: kraft
        value: "{request_bytes}"
        owned: the largest max.message.bytes or message.max.bytes
        reason: A compressed record may be no larger than a request once it is unpacked. By default 2 GiB.

  - title: Who may connect, and do what
    settings:
      - name: security.inter.broker.protocol
        value: SSL
        since: OWN_CLIENTS
        owned: security
        reason: The brokers are clients of each other, and show their certificates like all others.
      - name: ssl.client.auth
        value: required
        since: BROKERS_ACCEPT
        owned: security
        reason: >-
          Nobody connects without a certificate of one of the cluster's two authorities. By default
          anybody does who believes the broker's.
      - name: ssl.principal.mapping.rules
        value: "{principal_rule}"
        since: BROKERS_ACCEPT
        owned: security
        reason: >-
          Matches every certificate but the revoked ones, whose connections Kafka then closes
          unanswered. Left out while none is revoked.
      - name: ssl.keystore.type
        value: PEM
        since: BROKERS_ACCEPT
        owned: security
        reason: Key and certificate lie in one file, which is replaced whole. Kafka does not find out the kind by itself.
      - name: ssl.keystore.location
        value: /etc/standfast/identity/kafka/identity.pem
        since: BROKERS_ACCEPT
        owned: security
        reason: Who this broker is. All brokers have one subject, each its own key and address.
      - name: ssl.allow.san.changes
        value: "true"
        since: BROKERS_ACCEPT
        reason: >-
          The certificate's names follow the inventory. By default a running broker refuses a
          certificate that lacks a name of its present one, and so every later renewal too.
      - name: ssl.truststore.type
        value: PEM
        since: BROKERS_ACCEPT
        owned: security
        reason: As above.
      - name: ssl.truststore.location
        value: /etc/standfast/identity/kafka/clients.crt
        since: BROKERS_ACCEPT
        owned: security
        reason: Whose certificates count, those of the cluster and of the applications. The system's own authorities do not.
      - name: zookeeper.ssl.client.enable
        only: zookeeper
        value: "true"
        since: BROKERS_ACCEPT
        owned: security
        reason: ZooKeeper takes nothing else.
      - name: zookeeper.clientCnxnSocket
        only: zookeeper
        value: org.apache.zookeeper.ClientCnxnSocketNetty
        since: BROKERS_ACCEPT
        owned: security
        reason: ZooKeeper's default client cannot do TLS.
      - name: zookeeper.ssl.protocol
        only: zookeeper
        value: TLSv1.3
        since: BROKERS_ACCEPT
        owned: security
        reason: By default the client offers TLS 1.2 alone, and voters of ZooKeeper 3.9.5 take 1.3 alone.
      - name: zookeeper.ssl.keystore.type
        only: zookeeper
        value: PEM
        since: BROKERS_ACCEPT
        owned: security
        reason: As above.
      - name: zookeeper.ssl.keystore.location
        only: zookeeper
        value: /etc/standfast/identity/kafka/identity.pem
        since: BROKERS_ACCEPT
        owned: security
        reason: The same identity.
      - name: zookeeper.ssl.truststore.type
        only: zookeeper
        value: PEM
        since: BROKERS_ACCEPT
        owned: security
        reason: As above.
      - name: zookeeper.ssl.truststore.location
        only: zookeeper
        value: /etc/standfast/identity/kafka/ca.crt
        since: BROKERS_ACCEPT
        owned: security
        reason: A voter's certificate is the cluster's own. One of an application's could pass for a voter otherwise.
      - name: zookeeper.set.acl
        only: zookeeper
        value: "true"
        since: BROKERS_CLOSED
        owned: security
        reason: What a broker writes into ZooKeeper, the brokers alone may change.
      - name: authorizer.class.name
        only: zookeeper
        value: kafka.security.authorizer.AclAuthorizer
        since: BROKERS_ACCEPT
        owned: security
        reason: By default whoever connects may do everything.
      - name: listener.name.controller.ssl.truststore.location
        only: kraft
        value: /etc/standfast/identity/kafka/ca.crt
        since: BROKERS_ACCEPT
        owned: security
        reason: A controller's certificate is the cluster's own. An application's could pass for one otherwise.
      - name: authorizer.class.name
        only: kraft
        shared: true
        value: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        since: BROKERS_ACCEPT
        owned: security
        reason: By default whoever connects may do everything. The controllers check what brokers forward.
      - name: allow.everyone.if.no.acl.found
        shared: true
        value: "false"
        since: BROKERS_ACCEPT
        owned: security
        reason: What no rule allows is denied. This is the default, said aloud.
      - name: super.users
        only: zookeeper
        value: "User:CN=kafka,O={cluster};User:CN=operator,O={cluster}"
        since: BROKERS_CLOSED
        owned: security
        reason: >-
          The brokers and the operator may do everything. An application may do what follows from its
          entry in the inventory. Each name has the cluster's in it: a certificate of any other one
          is nobody's here.
      - name: super.users
        only: kraft
        shared: true
        value: "User:CN=kafka,O={cluster};User:CN=kafka-controller,O={cluster};User:CN=operator,O={cluster}"
        since: BROKERS_CLOSED
        owned: security
        reason: >-
          Brokers, controllers and the operator may do everything, even before the ACLs have been read
          from the metadata log. An application may do what follows from its entry in the inventory.

  - title: While `secure` moves the cluster to TLS
    settings:
      - name: super.users
        only: zookeeper
        value: "User:CN=kafka,O={cluster};User:CN=operator,O={cluster};User:ANONYMOUS"
        since: BROKERS_ACCEPT
        before: BROKERS_CLOSED
        owned: security
        reason: >-
          A client at the plaintext port is ANONYMOUS, and may do everything, as before. The access
          rules hold for each client from the moment that it moves to TLS.

  - title: The listener for a second network
    settings:
      - name: listener.security.protocol.map
        only: zookeeper
        value: PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,EXTERNAL:SSL
        when: external
        owned: hosts.NAME.address and ports.kafka
        reason: >-
          EXTERNAL is advertised under the host's `external` address. It has the certificate, the
          client authentication and the ACLs of the SSL listener.

  - title: Applications that show a password
    settings:
      - name: sasl.enabled.mechanisms
        value: SCRAM-SHA-512
        when: passwords
        owned: applications.NAME.password_file
        reason: >-
          They have a port of their own, with TLS as well. Neither they nor the brokers ever send the
          password itself.
      - name: listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config
        only: zookeeper
        value: org.apache.kafka.common.security.scram.ScramLoginModule required;
        when: passwords
        owned: applications.NAME.password_file
        reason: The brokers look each user up in ZooKeeper, where none but they and the operator may read it.
      - name: listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config
        only: kraft
        value: org.apache.kafka.common.security.scram.ScramLoginModule required;
        when: passwords
        owned: applications.NAME.password_file
        reason: The brokers look each user up in the metadata log, which none but the super users may read.
      - name: connections.max.reauth.ms
        value: "600000"
        when: passwords
        reason: >-
          An open session must show its password again every ten minutes, so a changed password
          ends it within that time. By default a session is never asked again.
        safe: {between: [1000, 9223372036854775807, 0], why: "a session would expire before its client has logged in again"}

# Checked when an inventory sets them, though Standfast leaves them to Kafka's defaults.
also_checked:
  - name: node.id
    only: zookeeper
    owned: hosts.NAME.broker_id
  - name: log.dir
    owned: the layout of the hosts
  - name: inter.broker.listener.name
    owned: hosts.NAME.address and ports.kafka
  - name: process.roles
    only: zookeeper
    owned: "Standfast itself: these brokers run on ZooKeeper"
  - name: controller.quorum.voters
    only: zookeeper
    owned: "Standfast itself: these brokers run on ZooKeeper"
  - name: controller.quorum.bootstrap.servers
    only: zookeeper
    owned: "Standfast itself: these brokers run on ZooKeeper"
  - name: controller.listener.names
    only: zookeeper
    owned: "Standfast itself: these brokers run on ZooKeeper"
  - name: zookeeper.metadata.migration.enable
    only: zookeeper
    owned: "Standfast itself: these brokers run on ZooKeeper"
  - {name: broker.id, only: kraft, owned: hosts.NAME.broker_id}
  - {name: metadata.log.dir, only: kraft, owned: the layout of the hosts}
  - {name: cordoned.log.dirs, only: kraft, owned: the layout of the hosts}
  - {name: early.start.listeners, only: kraft, owned: security}
  - {name: controller.quorum.bootstrap.servers, only: kraft, owned: "Standfast itself: the quorum is static"}
  - {name: controller.quorum.auto.join.enable, only: kraft, owned: "Standfast itself: the quorum is static"}
  - {name: num.partitions, only: kraft, shared: true}
  - {name: create.topic.policy.class.name, only: kraft, shared: true}
  - {name: alter.config.policy.class.name, only: kraft, shared: true}
  - name: share.coordinator.state.topic.replication.factor
    only: kraft
    safe: {at_least: 3, why: "a machine's death could lose what share groups have acknowledged"}
  - name: share.coordinator.state.topic.min.isr
    only: kraft
    safe: {at_least: 2, why: "what a share group has acknowledged could lie on one machine only"}
  - name: controlled.shutdown.enable
    safe: {equals: "true", why: "a broker that stops without handing over its leaders makes producers wait for its session to end"}
  - name: offsets.commit.required.acks
    only: zookeeper
    safe: {equals: -1, why: "a group's position could be acknowledged before its replicas have it"}
  - name: group.min.session.timeout.ms
    safe: {at_most: 6000, why: "Standfast's consumers join with a session of 6000 ms and would be refused"}
  - name: group.max.session.timeout.ms
    safe: {at_least: 6000, why: "Standfast's consumers join with a session of 6000 ms and would be refused"}
  - name: group.max.size
    safe: {at_least: 100, why: "a consumer that comes back could find its group full"}
  - name: log.cleaner.enable
    safe: {equals: "true", why: "the groups' positions would grow for ever, and be read whole at each change of their leader"}
  - name: log.segment.bytes
    safe: {at_least: 10485760, why: "thousands of open files, and a start that reads them all"}
  - name: message.max.bytes
    safe: {between: [10240, 104857600], why: "a broker holds several such records in its memory for each connection"}
  - name: num.replica.fetchers
    safe: {between: [1, 16], why: "each one is a thread and a connection to every other broker"}
  - name: remote.log.storage.system.enable
    shared: true
    safe: {equals: "false", why: "records that were moved to a remote store are outside of what Standfast guards"}
  - name: auto.leader.rebalance.enable
    shared: true
    safe: {equals: "true", why: "a broker that came back would lead nothing until somebody sees to it"}
  - name: log.cleaner.threads
    safe: {between: [1, 16], why: "without one the groups' positions would grow for ever"}
  - name: log.flush.offset.checkpoint.interval.ms
    safe: {between: [1000, 60000], why: "after a crash a broker reads again what came since; its start gate tells by it when it last ran"}
  - name: log.index.size.max.bytes
    safe: {at_least: 1048576, why: "a full index ends its segment: thousands of open files"}
  - name: offsets.topic.segment.bytes
    safe: {at_least: 1048576, why: "thousands of open files"}
  - name: request.timeout.ms
    safe: {between: [5000, 120000], why: "brokers would give up on each other at each short pause, or wait for a dead one for so long"}
  - name: replica.socket.timeout.ms
    safe: {between: [5000, 60000], why: "a follower would give up at each short pause, or wait for a dead leader for so long"}
  - name: replica.fetch.wait.max.ms
    safe: {between: [10, 5000], why: "followers would ask without a pause, or leave the in-sync set while they wait"}
  - name: replica.fetch.min.bytes
    safe: {equals: 1, why: "each acknowledgement would wait until followers have so much to fetch"}
  - name: offsets.commit.timeout.ms
    safe: {at_least: 1000, why: "a group's position could not be committed"}
  - name: max.connections
    safe: {at_least: 1000, why: "the other brokers, consumers and probes could find no room"}
  - name: max.connections.per.ip
    safe: {at_least: 100, why: "so many connections one address may have: a host's broker, consumers and probes share one"}
  - name: connections.max.idle.ms
    safe: {at_least: 60000, why: "connections would end between two requests"}
  - name: offset.metadata.max.bytes
    limit: {at_least: 4096, why: "the records' ages, the audit's proofs and the sinks' positions are kept in commit metadata"}
  - name: group.coordinator.rebalance.protocols
    limit: {with: classic, why: "Standfast's consumers could not join their groups"}
  - name: eligible.leader.replicas.enable
    only: zookeeper
    limit: {equals: "false", why: "a replica outside the ISR could be elected, which the start gate does not expect"}
  - name: transaction.partition.verification.enable
    safe: {equals: "true", why: "a transaction could stay open for ever, and hold back every reader of its partition"}

# Legal, though Kafka's own list of settings does not know them: they belong to its plugins.
plugins:
  names: [super.users, allow.everyone.if.no.acl.found, config.providers]
  prefixes: [listener.name., rsm.config., rlmm.config., config.providers., client.quota.callback.static.]
