# A lab whose voters change: from three to five, and back to three.
#   INVENTORY=inventory/lab-voters.yml make test-long ONLY=test_voters.py   (take the other lab down before)
name: lab-voters
lab: voters

ssh: {user: ops, config: build/lab-voters/ssh_config, known_hosts: build/lab-voters/known_hosts}
security: {authority: build/lab-voters/authority}

promise: {retention_days: 7, outage_days: 7, bytes_per_day: 50MB, disk: 4GB}

hosts:
  kafka1: {address: 198.18.44.11, broker_id: 1, voter_id: 1}
  kafka2: {address: 198.18.44.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 198.18.44.13, broker_id: 3, voter_id: 3}

witnesses:
  witness1: {address: 198.18.44.14, voter_id: 4}
  witness2: {address: 198.18.44.15, voter_id: 5}


ports: {kafka: 9092, zookeeper: 2181, zookeeper_peer: 2888, zookeeper_election: 3888}

kafka: {heap: 384M, archive: build/dist/kafka-3.9.2.tar, settings: {delete.topic.enable: true}}
zookeeper: {heap: 96M, archive: build/dist/zookeeper-3.9.7.tar, settings: {}}

topics:
  trades: {partitions: 6}
  trades.dead-letter: {partitions: 3}

sinks:
  local: {kind: sqlite}

feed: {settings: {linger.ms: 200}}

consumers:
  collector: {topics: [trades], sink: local, dead_letter: trades.dead-letter}

accept_risk:
  - {setting: kafka.settings.delete.topic.enable, reason: tests make topics and take them away}
