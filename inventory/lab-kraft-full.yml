# lab.yml on KRaft: lab-kraft.yml with the database, the monitor and the producer.
#   INVENTORY=inventory/lab-kraft-full.yml make test-long ONLY=test_monitoring   (take the other lab down before)
name: lab-kraft-full
lab: kraftfull
metadata: kraft
hardened: kafka2

ssh: {user: ops, config: build/lab-kraft-full/ssh_config, known_hosts: build/lab-kraft-full/known_hosts}
security: {authority: build/lab-kraft-full/authority}
firewall:
  controllers: [198.18.0.1]
  clients: [198.18.0.2]
  ssh_ports: [22, 2222]

promise: {retention_days: 7, outage_days: 7, bytes_per_day: 50MB, disk: 4GB}

hosts:
  kafka1: {address: 198.18.0.11, broker_id: 1, voter_id: 1}
  kafka2: {address: 198.18.0.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 198.18.0.13, broker_id: 3, voter_id: 3}

witnesses:
  witness1: {address: 198.18.0.14, voter_id: 4}
  witness2: {address: 198.18.0.15, voter_id: 5}

databases:
  db1: {address: 198.18.0.21}

monitors:
  db1: {address: 198.18.0.21}

producers:
  app1: {address: 198.18.0.31, topics: [trades], spool: 1GB}

kafka: {heap: 384M, archive: build/dist/kafka-4.4.0.tar, settings: {delete.topic.enable: true}}
controller: {heap: 128M, settings: {}}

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
    password_file: build/lab-kraft-full/postgresql.password
    authority: build/lab-kraft-full/postgresql.pem

feed: {settings: {linger.ms: 200}}

consumers:
  collector: {topics: [trades], sink: local, dead_letter: trades.dead-letter}
  archive: {topics: [trades], sink: warehouse, dead_letter: trades.dead-letter}
  large-trades:
    command: [python3, large_trades.py]
    files: [inventory/scripts/large_trades.py]
    topics: [trades]
    watchdog: true

alert: {command: [/bin/sh, -c, "cat >> told && echo >> told"]}

accept_risk:
  - {setting: kafka.settings.delete.topic.enable, reason: tests make topics and take them away}
