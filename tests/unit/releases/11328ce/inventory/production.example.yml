# The inventory, explained: copy this file to inventory/production.yml, edit it, and run
#   make deploy INVENTORY=inventory/production.yml
# It is read whole and checked before a host is touched; every mistake is told at once, with its place.
# Paths are relative to the repository. Sizes are 20MB (10^6), 2TB or 500GiB (2^30).

# The cluster's name: lower-case letters, digits, hyphens. It stands in every rendered file.
name: production

# lab: standfast
# Only a lab has this key: its hosts live on this machine and may be harmed. Without it, whatever
# changes the hosts asks first, or wants --yes.

# How to reach the machines. The user needs sudo without a password. Host keys are checked strictly:
# `ssh-keyscan` them once, compare the fingerprints, and keep them.
ssh:
  user: ops
  # port: 22                              # the default
  # config: ~/.ssh/config                 # an ssh_config, if you need one (jump hosts, keys)
  # known_hosts: inventory/known_hosts    # by default ~/.ssh/known_hosts

# What Standfast promises, and what the disks must hold for it. A deploy is refused where
#   bytes_per_day x (retention_days + outage_days + 1) x replication / hosts
# is more than four fifths of the disk. (The one more day: whole segments are deleted, and a segment
# grows for up to a day.)
promise:
  retention_days: 7       # so long a record can be read again: 7 at least
  outage_days: 7          # the clock runs on while the cluster is down: so long it may be
  bytes_per_day: 20GB     # what comes in on all topics together, as it lies on one disk
  disk: 500GB             # the size of the file system under /var/lib/kafka, on each host

# The three hosts: each runs a broker, a ZooKeeper voter and its share of the consumers.
# Three at least. Addresses, not names: a name that resolves differently somewhere is an outage.
# The numbers are chosen once and never change, not even when a machine is replaced.
hosts:
  kafka1:
    address: 10.0.0.11
    broker_id: 1          # 0 to 1000, each once
    zookeeper_id: 1       # 1 to 255, each once, counted with the witnesses'
    # disk: 400GB         # where this host's is smaller or larger than promise.disk
    # A command that switches the machine off and ends with 0 only when it is off; this controller
    # runs it, for `fab last-stand` alone. Without one the operator vouches for it by typing its name.
    # fence: [fence_ipmilan, --ip=10.0.1.11, --username=fence, --password-script=/etc/fence/kafka1, --action=off]
  kafka2: {address: 10.0.0.12, broker_id: 2, zookeeper_id: 2}
  kafka3: {address: 10.0.0.13, broker_id: 3, zookeeper_id: 3}

# Two small machines (128 MB of memory will do) that only vote. With them any two of the five may
# die, and the rest goes on by itself; without them, one. Leave the section out, or name two.
witnesses:
  witness1: {address: 10.0.0.14, zookeeper_id: 4}
  witness2: {address: 10.0.0.15, zookeeper_id: 5}

# TCP ports, the same on every machine, 1024 at least. These are the defaults.
ports:
  kafka: 9092
  zookeeper: 2181           # for the brokers
  zookeeper_peer: 2888      # between voters: the leader's
  zookeeper_election: 3888  # between voters: elections

# The two servers. docs/settings.md lists what Standfast sets, and why. `settings` changes it or adds
# to it, under Kafka's own names, written whole: a name that this version does not know is refused,
# and so is a value that could lose data (see accept_risk below).
kafka:
  heap: 4G                                  # the JVM's; leave most memory to the page cache
  archive: build/dist/kafka-3.9.2.tar       # what `make dist` builds, or an official tarball
  settings:
    num.recovery.threads.per.data.dir: 8    # the number of cores
zookeeper:
  heap: 512M
  archive: build/dist/zookeeper-3.9.5.tar
  settings: {}

# The topics. Standfast creates them, and never shrinks or deletes one. Names: letters, digits, dots,
# hyphens, underscores.
topics:
  trades:
    partitions: 12
    # replication: 3       # the default; on how many hosts each record lies
    settings:
      max.message.bytes: 2097152
  trades.dead-letter: {partitions: 3}

# Where collectors write. A PostgreSQL of yours; the password stands in a file that is not committed.
# kind: sqlite, a file on each host, is for a lab (elsewhere it needs accept_risk).
sinks:
  warehouse:
    kind: postgresql
    host: 10.0.0.21
    # port: 5432           # the default
    database: trades
    user: standfast
    password_file: inventory/secrets/warehouse.password

# Changes to the producer's settings (librdkafka's names): of `standfast feed`, and of the collectors
# where they write dead letters.
feed:
  settings:
    linger.ms: 10

# What runs on all three hosts, supervised; a name is a systemd unit's and a Kafka group's.
consumers:
  # A collector is Standfast's own: each batch goes into the sink in one transaction, each record
  # once, and only then is the position committed.
  collector:
    topics: [trades]
    sink: warehouse
    dead_letter: trades.dead-letter     # for records that the sink cannot take, with the reason
    settings:                           # changes to the consumer's settings (librdkafka's names)
      fetch.wait.max.ms: 50
  # A script of your own gets the same user, limits and supervision.
  large-trades:
    command: [python3, large_trades.py]           # run in the folder with its files
    files: [inventory/scripts/large_trades.py]    # laid side by side, so each name once
    topics: [trades]
    # requirements: inventory/scripts/requirements.txt  # packages, each with its --hash
    watchdog: true     # it says `progress` through standfast.supervision, and is killed when it stops
    # settings: {}     # as above; the script finds the file's path in STANDFAST_CONSUMER

# Who is told of an alarm (docs/operations.md, "Alarms"), once an hour and cause, by each machine itself.
# Either a program that lies on all of them: it is run as the user standfast-alert, with one line as its
# last argument; or an address that a JSON with `text` is posted to. It is a secret where it has a token:
# it lies on the machines in a file that others cannot read. Without this key alarms reach the system log
# and `fab status` alone.
alert:
  command: [/usr/local/bin/page-somebody, --urgent]
  # webhook: https://hooks.example.com/services/T000/B000/secret

# A value that could lose data is refused, unless it is named here with the reason. The reason then
# stands above the setting in the rendered file. An entry that is not needed is refused too.
# accept_risk:
#   - setting: kafka.settings.log.flush.interval.messages
#     reason: three feeds on three power lines, and the throughput is needed
accept_risk: []
