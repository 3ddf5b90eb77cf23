# A lab on KRaft in which a fourth broker joins three, and goes again:
#   INVENTORY=inventory/lab-kraft-four.yml make test-long ONLY=test_reassign   (take the other lab down before)
name: lab-kraft-four
lab: kraftfour
metadata: kraft

ssh: {user: ops, config: build/lab-kraft-four/ssh_config, known_hosts: build/lab-kraft-four/known_hosts}
security: {authority: build/lab-kraft-four/authority}

promise: {retention_days: 7, outage_days: 7, bytes_per_day: 50MB, disk: 4GB}

hosts:
  kafka1: {address: 198.18.35.11, broker_id: 1, voter_id: 1}
  kafka2: {address: 198.18.35.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 198.18.35.13, broker_id: 3, voter_id: 3}
  kafka4: {address: 198.18.35.14, broker_id: 4}  # no vote

kafka: {heap: 256M, archive: build/dist/kafka-4.4.0.tar, settings: {delete.topic.enable: true}}

topics:
  trades: {partitions: 8}
  trades.dead-letter: {partitions: 3}
  ballast: {partitions: 8}  # what there is to move

sinks:
  local: {kind: sqlite}

feed: {settings: {linger.ms: 200}}

consumers:
  collector: {topics: [trades], sink: local, dead_letter: trades.dead-letter}

accept_risk:
  - {setting: kafka.settings.delete.topic.enable, reason: tests make topics and take them away}
