# The inventory, explained: copy this file to inventory/production.yml, edit it, and run
#   make preflight deploy INVENTORY=inventory/production.yml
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
  # port: 2222                            # by default what ssh_config has, or 22
  # An ssh_config in place of ~/.ssh/config: other names, ports, keys, jump hosts. What `Host kafka1` has
  # counts, then what `Host 10.0.0.*` has. Without a HostName there the address below is taken.
  # config: inventory/ssh_config
  # known_hosts: inventory/known_hosts    # by default ~/.ssh/known_hosts; @cert-authority is fine

# What Standfast promises, and what the disks must hold for it. A deploy is refused where
#   bytes_per_day x (retention_days + outage_days + 1) x replication / hosts
# is more than four fifths of the disk. (The one more day: whole segments are deleted, and a segment
# grows for up to a day.)
promise:
  retention_days: 7       # so long a record can be read again: 7 at least
  outage_days: 7          # the clock runs on while the cluster is down: so long it may be
  bytes_per_day: 20GB     # what comes in on all topics together, as it lies on one disk
  disk: 500GB             # the size of the file system under /var/lib/kafka, on each host

# The hosts: each runs a broker, a ZooKeeper voter and its share of the consumers.
# Three at least. More brokers need no more voters: a host without zookeeper_id is a broker alone. Addresses, not names: a name that resolves differently somewhere is an outage.
# The numbers are chosen once and never change, not even when a machine is replaced.
hosts:
  kafka1:
    address: 10.0.0.11
    broker_id: 1          # 0 to 1000, each once
    zookeeper_id: 1       # 1 to 255, each once, counted with the witnesses'
    # What dies together has one name: a power line, a switch, a room. Kafka puts the copies of a new
    # partition on different racks. Every host has one, or none has.
    # rack: room-a
    # disk: 400GB         # where this host's is smaller or larger than promise.disk
    # A command that switches the machine off and ends with 0 only when it is off; this controller
    # runs it, for `fab last-stand` alone. Without one the operator vouches for it by typing its name.
    # fence: [fence_ipmilan, --ip=10.0.1.11, --username=fence, --password-script=/etc/fence/kafka1, --action=off]
  kafka2: {address: 10.0.0.12, broker_id: 2, zookeeper_id: 2}
  kafka3: {address: 10.0.0.13, broker_id: 3, zookeeper_id: 3}
  # kafka4: {address: 10.0.0.16, broker_id: 4}    # a broker alone: the voters stay five

# Two small machines (128 MB of memory will do) that only vote. With them any two of the five may
# die, and the rest goes on by itself; without them, one. Leave the section out, or name two. They
# may come later, and go: `fab move-voter`.
witnesses:
  witness1: {address: 10.0.0.14, zookeeper_id: 4}
  witness2: {address: 10.0.0.15, zookeeper_id: 5}

# A machine for Prometheus, Alertmanager and the cluster's page, if you have no Prometheus of your own
# (docs/monitoring.md). With one of your own leave it out: `fab scrape-config` prints what that needs.
# monitors:
#   monitor1:
#     address: 10.0.0.31
#     days: 30                                            # so long it keeps metrics
#     alertmanager: inventory/secrets/alertmanager.yml    # routes of your own; by default `alert:` below is told

# Every machine has metrics. These are the defaults.
metrics:
  jmx: true     # Kafka's and ZooKeeper's own, by Prometheus' JMX agent
  # runbook: https://git.example.com/ops/standfast/docs/runbook.md    # what alerts link to; by default the monitor

# TCP ports, the same on every machine, 1024 at least. These are the defaults.
ports:
  kafka: 9092
  zookeeper: 2181           # for the brokers
  zookeeper_peer: 2888      # between voters: the leader's
  zookeeper_election: 3888  # between voters: elections
  kafka_passwords: 9094     # for applications that show a password; closed where there is none
  metrics: 9140             # all metrics of a machine
  kafka_agent: 9141         # the JMX agents, on loopback alone
  zookeeper_agent: 9142

# Who may reach the machines: networks, or addresses. With this section each of them lets in what is named
# here, and nothing else (docs/security.md, "Firewall"). The machines reach each other in any case.
# A deploy that would lock this controller out is refused.
firewall:
  controllers: [10.0.9.0/24]      # SSH, Kafka and ZooKeeper. Where `make` and `fab` run; a jump host, if there is one
  clients: [10.0.1.0/24]          # Kafka
  # monitoring: [10.0.8.0/24]     # metrics, and a monitor's page and Prometheus: your Prometheus, Grafana, the wall
  # ssh_ports: [22, 2222]         # where sshd listens; by default ssh.port, or 22
  # also:                         # what else listens there, by port (UDP: 161/udp), and who may reach it
  #   9100: [10.0.8.5]

# The two servers. docs/settings.md lists what Standfast sets, and why. `settings` changes it or adds
# to it, under Kafka's own names, written whole: a name that this version does not know is refused,
# and so is a value that could lose data (see accept_risk below).
kafka:
  heap: 4G                                  # the JVM's; leave most memory to the page cache
  archive: build/dist/kafka-3.9.2.tar       # what `make dist` builds, or an official tarball
  # checksum: 5f3c…                         # of a tarball: its SHA-512, or SHA-256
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

# Where collectors write. A PostgreSQL of yours, with a database that belongs to this user (docs/operations.md,
# "The database of a sink"); the password stands in a file that is not committed.
# kind: sqlite, a file on each host, is for a lab (elsewhere it needs accept_risk).
sinks:
  warehouse:
    kind: postgresql
    host: 10.0.0.21        # or several, of which one takes writes: 10.0.0.21,10.0.0.22
    # port: 5432           # the default
    database: trades
    user: standfast
    password_file: inventory/secrets/warehouse.password
    # decrypt: [sops, --decrypt]    # where that file is encrypted: it gets the path, and prints the password

# Changes to the producer's settings (librdkafka's names): of `standfast feed`, and of the collectors
# where they write dead letters.
feed:
  settings:
    linger.ms: 10

# What runs on every host, supervised; a name is a systemd unit's and a Kafka group's.
consumers:
  # A collector is Standfast's own: each batch goes into the sink in one transaction, each record
  # once, and only then is the position committed.
  collector:
    topics: [trades]
    sink: warehouse
    dead_letter: trades.dead-letter     # for records that the sink cannot take, with the reason
    settings:                           # changes to the consumer's settings (librdkafka's names)
      queued.max.messages.kbytes: 65536
  # A script of your own gets the same user, limits and supervision. One with a `group.instance.id`, as this one,
  # keeps its partitions over a restart: after a roll that changed its topics, stop it on one host for 15 s.
  large-trades:
    command: [python3, large_trades.py]           # run in the folder with its files
    files: [inventory/scripts/large_trades.py]    # laid side by side, so each name once
    topics: [trades]
    # requirements: inventory/scripts/requirements.txt  # packages, each with its --hash
    # writes: [trades.dead-letter]                    # topics that it may write to
    watchdog: true     # it says `progress` through standfast.supervision, and is killed when it stops
    # settings: {}     # as above; the script finds the file's path in STANDFAST_CONSUMER

# Programs of your own that run on other machines. Each may do what stands here, and nothing else;
# `fab identity billing` makes its key and certificate (docs/security.md).
applications:
  billing:
    reads: [trades]
    # group: billing           # the consumer group that it reads as; by default the application's name
    # writes: [trades]
    # transactional: billing-  # what its transactional ids begin with, if it writes in transactions
    # What each broker gives it at most: bytes a second, and the time of its threads in percent of one.
    # These are the defaults, for scripts as well. The feed and the collectors have no limit.
    # quota: {writes: 10MB, reads: 50MB, requests: 200}
  # One that cannot use certificates shows a password, at ports.kafka_passwords. It stands in a file that
  # is not committed.
  # legacy: {reads: [trades], password_file: inventory/secrets/legacy.password}

# Who is told of an alarm, and of its end (docs/operations.md, "Alarms"), by each machine itself.
# Either a program that lies on all of them: it is run as the user standfast-alert, with one line as its
# last argument; or an address that a JSON with `text` is posted to. It is a secret where it has a token:
# it lies on the machines in a file that others cannot read. Without this key alarms reach the system log
# and `fab status` alone.
alert:
  command: [/usr/local/bin/page-somebody, --urgent]
  # webhook: https://hooks.example.com/services/T000/B000/secret

# Every connection is TLS, and a certificate says who is who; what no entry of this inventory allows is
# denied (docs/security.md). `authority` is a folder on this controller, made at the first deploy: keep it
# as a secret, and keep a copy. A cluster without it needs `security` under accept_risk; `fab secure` moves
# such a one to TLS while it runs.
security:
  authority: inventory/secrets/authority
  # passphrase: [age, --decrypt, -i, /root/age.key, inventory/secrets/authority.age]   # by default a file in it
  # sign: [inventory/scripts/sign.sh]    # your company's authority signs: it reads a request, and prints the certificate
  # native_crypto: false # the servers encrypt with Java's own code, which takes more CPU, and load no library for it
  # revoked: [feed]      # an application whose key was lost: its certificate counts no more. Names stay here

# A value that could lose data is refused, unless it is named here with the reason. The reason then
# stands above the setting in the rendered file. An entry that is not needed is refused too.
# accept_risk:
#   - setting: kafka.settings.log.flush.interval.messages
#     reason: three feeds on three power lines, and the throughput is needed
accept_risk: []
