# A lab of five brokers, each with a voter: with three copies of each record any two machines may die.
#   INVENTORY=inventory/lab-five.yml make test-long ONLY=test_five_brokers   (take the other lab down before)
name: lab-five
lab: five

ssh: {user: ops, config: build/lab-five/ssh_config, known_hosts: build/lab-five/known_hosts}
security: {authority: build/lab-five/authority}

promise: {retention_days: 7, outage_days: 7, bytes_per_day: 50MB, disk: 4GB}

hosts:
  kafka1: {address: 198.18.5.11, broker_id: 1, voter_id: 1}
  kafka2: {address: 198.18.5.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 198.18.5.13, broker_id: 3, voter_id: 3}
  kafka4: {address: 198.18.5.14, broker_id: 4, voter_id: 4}
  kafka5: {address: 198.18.5.15, broker_id: 5, voter_id: 5}

ports: {kafka: 9092, zookeeper: 2181, zookeeper_peer: 2888, zookeeper_election: 3888}

kafka: {heap: 256M, archive: build/dist/kafka-3.9.2.tar, settings: {delete.topic.enable: true}}
zookeeper: {heap: 96M, archive: build/dist/zookeeper-3.9.7.tar, settings: {}}

# As many partitions as there are pairs of brokers: some of them lose two copies, whichever two die.
topics:
  trades: {partitions: 10}
  trades.dead-letter: {partitions: 5}

sinks:
  local: {kind: sqlite}

feed: {settings: {linger.ms: 200}}

consumers:
  collector: {topics: [trades], sink: local, dead_letter: trades.dead-letter}

accept_risk:
  - {setting: kafka.settings.delete.topic.enable, reason: tests make topics and take them away}
