# The lab: three hosts, two witnesses and a database on this machine. `make lab-up` builds them.
# What each key means stands in inventory/production.example.yml.
name: lab
lab: standfast

ssh: {user: ops, config: build/lab/ssh_config, known_hosts: build/lab/known_hosts}

promise: {retention_days: 7, outage_days: 7, bytes_per_day: 50MB, disk: 4GB}

hosts:
  kafka1: {address: 198.18.0.11, broker_id: 1, zookeeper_id: 1}
  kafka2: {address: 198.18.0.12, broker_id: 2, zookeeper_id: 2}
  kafka3: {address: 198.18.0.13, broker_id: 3, zookeeper_id: 3}

witnesses:
  witness1: {address: 198.18.0.14, zookeeper_id: 4}
  witness2: {address: 198.18.0.15, zookeeper_id: 5}

databases:
  db1: {address: 198.18.0.21}

ports: {kafka: 9092, zookeeper: 2181, zookeeper_peer: 2888, zookeeper_election: 3888}

kafka: {heap: 384M, archive: build/dist/kafka-3.9.2.tar, settings: {}}
zookeeper: {heap: 96M, archive: build/dist/zookeeper-3.9.5.tar, settings: {}}

topics:
  trades: {partitions: 6}
  trades.dead-letter: {partitions: 3}

sinks:
  local: {kind: sqlite}
  warehouse:
    kind: postgresql
    host: 198.18.0.21
    port: 5432
    database: standfast
    user: standfast
    password_file: build/lab/postgresql.password

# Two cores and one disk serve all six machines: longer batches leave the brokers time to restart.
feed: {settings: {linger.ms: 50}}

consumers:
  collector: {topics: [trades], sink: local, dead_letter: trades.dead-letter}
  archive: {topics: [trades], sink: warehouse, dead_letter: trades.dead-letter}
  large-trades:
    command: [python3, large_trades.py]
    files: [inventory/scripts/large_trades.py]
    topics: [trades]
    watchdog: true

accept_risk: []
