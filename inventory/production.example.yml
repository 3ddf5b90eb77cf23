# yaml-language-server: $schema=schema.json
#
# A full inventory, with comments. `standfastctl init` writes a short one; docs/reference/inventory.md lists every
# key's type and default. To start from this file, copy it to inventory/production.yml, edit it, and run
#   standfastctl --inventory inventory/production.yml preflight     (then deploy, then verify)
# Relative paths start at the project folder, the one above inventory/.
# Sizes are written 20MB or 2TB (powers of ten), or 500GiB (powers of two).

# Lower-case letters, digits and hyphens. A deployed cluster cannot be renamed.
name: production

# Where Kafka keeps its metadata: zookeeper (Kafka 3, the default) or kraft (Kafka 4). Only `migrate` changes
# it later. For a new kraft cluster, name build/dist/kafka-4.4.0.tar as kafka.archive, keep `security`, and take out the
# section `zookeeper` and the four ports.zookeeper*.
metadata: zookeeper

# Only for a lab, whose machines run on this computer and are changed without asking.
# lab: standfast

# The user needs sudo without a password. Unknown host keys are refused: fetch them once with
# `ssh-keyscan`, and compare the fingerprints.
ssh:
  user: ops                               # default: as each person's ssh chooses
  # port: 2222                            # default: ssh_config's, or 22
  # Replaces ~/.ssh/config, for other names, ports, keys or jump hosts. `Host kafka1` takes precedence
  # over `Host 10.0.0.*`. Without a HostName, the machine's address below is used.
  # config: inventory/ssh_config
  # known_hosts: inventory/known_hosts    # default: ~/.ssh/known_hosts; @cert-authority works

# Retention and volume. The inventory is refused if
#   bytes_per_day x (retention_days + outage_days + 1) x replication / hosts + every `size`
# exceeds 80% of the disk. The extra day is there because Kafka deletes whole segments, and a segment
# stays open for up to a day.
promise:
  retention_days: 7       # how long a record stays readable; at least 7
  outage_days: 7          # the longest outage to allow for: records age while the cluster is down
  bytes_per_day: 20GB     # all topics together, as one replica stores them
  disk: 500GB             # the file system under /var/lib/kafka on each host
  hold_producers: true    # refuse writes while the disks are nearly full, so that no server stops

# At least three hosts. Each runs a broker and the consumers, and a voter (a ZooKeeper server or a KRaft
# controller) if it has a voter_id. Use IPv4 addresses, so that nothing depends on DNS. The ids never
# change, not even when a machine is replaced.
hosts:
  kafka1:
    address: 10.0.0.11
    broker_id: 1          # 0 to 1000, unique
    voter_id: 1           # 1 to 255, unique among hosts and witnesses
    # The failure domain: a power line, a switch, a room. Kafka spreads a new partition's replicas over
    # racks. Set it on every host or on none.
    # rack: room-a
    # disk: 400GB         # if it differs from promise.disk
    # names: [kafka1.example.com]    # DNS names for its certificate; default: kafka1
    # Where clients in a second network reach its broker, as through a NAT that forwards to
    # ports.kafka_external (docs/start/networks.md). Set it on every host or on none.
    # external: kafka.example.net:19091
    # A command that powers the machine off, and exits 0 only once it is off. `standfastctl last-stand`
    # and `standfastctl replace` run it on the control node. Without one you confirm that the machine is
    # off by typing its name.
    # fence: [fence_ipmilan, --ip=10.0.1.11, --username=fence, --password-script=/etc/fence/kafka1, --action=off]
  kafka2: {address: 10.0.0.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 10.0.0.13, broker_id: 3, voter_id: 3}
  # kafka4: {address: 10.0.0.16, broker_id: 4}    # a broker without a voter

# Two small machines that run only a voter, with the heap of zookeeper.heap or controller.heap. With
# them the cluster survives the loss of any two machines by itself; without them, of one. The number of
# voters must be odd. `standfastctl move-voter` adds witnesses later; with ZooKeeper it also removes them.
witnesses:
  witness1: {address: 10.0.0.14, voter_id: 4}
  witness2: {address: 10.0.0.15, voter_id: 5}

# A machine for Prometheus, Alertmanager and the status page (docs/operate/monitoring.md). If you have your own
# Prometheus, leave this out and use `standfastctl scrape-config`.
# monitors:
#   monitor1:
#     address: 10.0.0.31
#     days: 30                                            # Prometheus' retention
#     alertmanager: inventory/secrets/alertmanager.yml    # your own routes; default: to `alert` below

metrics:
  jmx: true     # the default: export Kafka's and ZooKeeper's own metrics through Prometheus' JMX agent
  # runbook: https://git.example.com/ops/standfast/docs/runbook.md    # what alerts link to; default: the monitor

# TCP ports from 1024 up, the same on every machine. These are the defaults.
ports:
  kafka: 9092
  zookeeper: 2181           # client port
  zookeeper_peer: 2888      # quorum port
  zookeeper_election: 3888  # leader election
  kafka_passwords: 9094     # SASL_SSL; open only if an application has a password
  kafka_external: 9095      # open only if the hosts have `external`
  metrics: 9140             # all metrics of a machine
  kafka_agent: 9141         # the JMX agents, on loopback
  zookeeper_agent: 9142
  # controller: 9093        # with KRaft: the controllers' listener
  # controller_agent: 9143

# The machines admit each other and these networks or addresses, and nothing else (docs/start/networks.md).
# A deploy that would lock out the control node is refused.
firewall:
  controllers: [10.0.9.0/24]      # where standfastctl runs, or its jump host: SSH, Kafka, voters, metrics
  clients: [10.0.1.0/24]          # Kafka
  # external: [192.0.2.0/24]      # the external listener alone; the addresses that the hosts see
  # monitoring: [10.0.8.0/24]     # metrics, and a monitor's page and Prometheus
  # ssh_ports: [22, 2222]         # where sshd listens; default: ssh.port, or 22
  # also:                         # your other services, by port, range or protocol
  #   9100: [10.0.8.5]
  #   8000-8010/udp: [10.0.8.0/24]
  #   vrrp: [10.0.0.0/24]

# `settings` overrides or adds to what Standfast sets (docs/reference/settings.md), under the full property names.
# Unknown names are refused, and so are values that could lose data (see accept_risk below).
kafka:
  heap: 4G                                  # leave most of the memory to the page cache
  archive: build/dist/kafka-3.9.2.tar       # built from pinned jars when needed; or an Apache tarball
  # checksum: 5f3c…                         # a tarball's SHA-512 or SHA-256
  settings:
    num.recovery.threads.per.data.dir: 8    # the number of cores
zookeeper:
  heap: 512M
  archive: build/dist/zookeeper-3.9.7.tar
  settings: {}
# With KRaft, in place of `zookeeper`; optional. The controllers run from kafka.archive, and get what
# they share with the brokers from kafka.settings.
# controller:
#   heap: 512M                              # default: 128M
#   settings: {}
#   metadata_version: "4.4"                 # ends an upgrade: no older Kafka starts after the next roll

# A deploy creates the topics, and never shrinks or deletes one. Names have letters, digits, dots,
# hyphens and underscores.
topics:
  trades:
    partitions: 12
    # replication: 3       # the default
    settings:
      max.message.bytes: 2097152
  trades.dead-letter: {partitions: 3}
  # clicks: {partitions: 6, wait_for_readers: false}   # deleted by its age alone, read or not
  # A small topic that is kept for long, or for ever: the disk check counts its size, not its days.
  # rates: {partitions: 1, size: 100MB, settings: {cleanup.policy: compact}}

# Where collectors write: your PostgreSQL, with a database that this user owns (docs/develop/sinks.md).
# `kind: sqlite` keeps every record in a file on each host, which grows unless it has a `retention`.
sinks:
  warehouse:
    kind: postgresql
    host: 10.0.0.21        # or several, of which one accepts writes: 10.0.0.21,10.0.0.22
    # port: 5432           # the default
    database: trades
    user: standfast
    password_file: inventory/secrets/warehouse.password    # do not commit it
    # sslmode: verify-full  # the default; any other needs accept_risk
    authority: inventory/warehouse-ca.crt   # the CA of the server's certificate, which must name `host`
    # decrypt: [sops, --decrypt]            # for an encrypted password_file: gets its path, prints the password
    # retention: 90d        # plain collectors delete rows of this age that the log no longer has

# librdkafka settings of the producer in `standfast feed`, and of the collectors' dead-letter producer.
feed:
  settings:
    linger.ms: 10

# Consumers run on every host under systemd. The name is also the consumer group.
consumers:
  # A collector is Standfast's own consumer. It writes each batch to the sink in one transaction, without
  # duplicates, and only then commits the offsets.
  collector:
    topics: [trades]
    sink: warehouse
    dead_letter: trades.dead-letter     # records that the sink rejects, with the reason
    settings:                           # librdkafka's consumer settings
      queued.max.messages.kbytes: 65536
  # Your own script gets the same user, limits and supervision. A static member (`group.instance.id`) such
  # as this one keeps its partitions across a restart: after a roll that changed its topics, stop it on
  # one host for 15 s.
  large-trades:
    command: [python3, large_trades.py]           # runs in the folder with its files
    files: [inventory/scripts/large_trades.py]    # copied into one folder; a folder keeps its tree
    topics: [trades]
    # requirements: inventory/scripts/requirements.txt  # every package with its --hash
    # writes: [trades.dead-letter]                      # topics that it may write to
    watchdog: true     # restarted when it stops reporting progress through standfast.supervision
    # settings: {}     # as above; STANDFAST_CONSUMER has the path of the resulting file
    # env: {MODE: live}
    # secrets: {API_KEY: inventory/secrets/api-key}  # variables whose values are in files
    # memory: 1GiB
  # A handler is your Python function, which a collector calls for each record. It takes `requirements`,
  # `env`, `secrets` and `memory` too.
  # balances:
  #   handler: "balances:handle"   # MODULE:FUNCTION
  #   files: [app]
  #   topics: [trades]
  #   sink: warehouse              # PostgreSQL, for exactly once; without a sink, at least once
  #   dead_letter: trades.dead-letter
  #   timeout: 30                  # seconds for one call
  #   writes: [positions]          # topics for record.publish
  #   workers: 8                   # partitions that each host handles side by side
  #   attempts: 10                 # a record that fails so often becomes a dead letter
  #   retry_for: 10m               # or one that fails for so long
  #   migrations: [sql]            # SQL files, or folders of them, that a deploy runs once in the sink

# Your clients on other machines. Each may do only what its entry says. `standfastctl identity billing`
# issues the key and certificate (docs/operate/security.md).
applications:
  billing:
    reads: [trades]
    # group: billing           # its consumer group; default: the application's name
    # groups: [billing-*]      # further groups
    # writes: [trades]
    # transactional: billing-  # the prefix of its transactional ids
    # Limits on each broker: bytes per second, and percent of one thread's time. These are the defaults,
    # for scripts too. The feed and the collectors have no quota.
    # quota: {writes: 10MB, reads: 50MB, requests: 200}
  # Kafka Streams with application.id=counts. A final * makes a prefix (docs/develop/applications.md).
  # counts: {reads: [trades], writes: [agg-*], creates: [counts-*], transactional: counts-, size: 5GB}
  # Metadata and consumer lag, but no records.
  # dashboard: {observes: ["*"]}
  # A client that cannot use certificates logs in with a password, at ports.kafka_passwords.
  # legacy: {reads: [trades], password_file: inventory/secrets/legacy.password}

# Machines of your applications that get the relay: it takes records over HTTP, and spools them on the
# local disk while the cluster is down (docs/operate/producers.md). Their firewall and settings are left alone.
# producers:
#   app1:
#     address: 10.0.1.31
#     topics: [trades]          # it may write to these only
#     spool: 1GB                # the default, for each topic
#     listen: 127.0.0.1:8470    # the default is unix:/run/standfast/relay/relay.sock, for the group standfast-relay
#     token_file: inventory/secrets/app1.token   # TCP needs it

# Where each machine sends its alarms (docs/operate/monitoring.md#alarms): a command or a webhook. The command
# must exist on every machine, runs as standfast-alert, and gets the message as its last argument. The
# webhook gets JSON with a `text` field; on the machines its URL is not readable by other users. Without
# this key, alarms reach only the journal and `standfastctl status`.
alert:
  command: [/usr/local/bin/page-somebody, --urgent]
  # webhook: https://hooks.example.com/services/T000/B000/secret     # or https://USER:PASSWORD@…
  # proxy: http://proxy.example.com:3128      # for the webhook, or as the command's http_proxy and https_proxy

# Your own pyinfra code, from roles/NAME/deploy.py, and commands on the control node around each step of a
# roll, a reboot or a patch (docs/develop/roles.md).
# roles:
#   iostat: {machines: [hosts, witnesses], vars: {seconds: 30}}
#   agent: {path: vendor/agent, secrets: {token: inventory/secrets/agent}, timeout: 10m}
# hooks: {before: [hooks/pager.sh, silence], after: [hooks/pager.sh, resume]}

# A continuous, encrypted copy of every topic, from which a destroyed site is restored (docs/operate/offsite.md).
# offsite:
#   url: https://s3.example.com/bucket/production?region=eu-central-1    # or a mounted folder: /mnt/offsite
#   recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]    # age-keygen prints yours
#   days: 30                                   # the default: for how long the store keeps an object
#   access_key: AKIAEXAMPLE                    # only for a bucket
#   secret_file: inventory/secrets/offsite     # likewise; `decrypt` works as for a sink

# Mutual TLS on every connection, and ACLs that deny what this inventory does not allow (docs/operate/security.md).
# The first deploy creates the `authority` folder on the control node: keep it secret, and keep a copy
# (docs/operate/certificates.md). A cluster without TLS needs `security` under accept_risk; `standfastctl secure`
# moves it to TLS while it runs.
security:
  authority: inventory/secrets/authority
  # passphrase: [age, --decrypt, -i, /root/age.key, inventory/secrets/authority.age]   # default: a file in the folder
  # sign: [inventory/scripts/sign.sh]    # your company's CA: reads a request, prints the certificate
  # native_crypto: false                 # encrypt with Java's own code, which takes more CPU
  # revoked: [feed]                      # applications whose keys were stolen; keep the names listed

# A value that could lose data is refused unless it is listed here with a reason, which is copied above
# the setting in the rendered file. An entry that is not needed is refused too.
# accept_risk:
#   - setting: kafka.settings.log.flush.interval.messages
#     reason: the hosts have independent power, and we need the throughput
accept_risk: []
