# The description of every inventory key, by its class in the model, in the order of docs/reference/inventory.md.
# Types, ranges and literal defaults come from the model. End with "Default: …" for one that it cannot state.
# After a change: python -m standfastctl.reference

Inventory:
  extends: The file from which it [inherits](../operate/environments.md), relative to this one. Required keys may then be there.
  name: "The cluster's name: up to 31 lower-case letters, digits and hyphens. It cannot be changed later."
  ssh: How the control node logs in to the machines.
  promise: Retention and data volume, from which the brokers' retention and the disk check follow.
  hosts: The machines that run a broker and the consumers, by host name; at least three.
  witnesses: Machines that run only a voter, by host name. The number of all voters must be odd.
  kafka: The brokers' heap, release and settings.
  metadata: Where Kafka keeps its metadata. `zookeeper` needs Kafka 3; `kraft` needs Kafka 4 and `security`. `kraft` beside the section `zookeeper` asks for a [migration](../operate/migration.md), the only way to change it.
  zookeeper: "With ZooKeeper, which requires it: the voters' heap, release and settings."
  controller: "With KRaft: the controllers' heap and settings."
  ports: TCP ports, the same on every machine.
  topics: The topics, by name. A deploy creates them, and never shrinks or deletes one.
  sinks: The databases that collectors write to, by name.
  consumers: The supervised consumers on every host, by name, which is also their consumer group. An entry with `command` is a script. `{}` is none.
  feed: The producer of `standfast feed`, which collectors also use for dead letters.
  security: Turns on mutual TLS and ACLs. KRaft requires it. With ZooKeeper and outside a lab, a new cluster without it needs an entry under `accept_risk`.
  applications: Your clients on other machines, by name. Needs `security`.
  producers: Machines of your applications on which Standfast runs the relay, by host name, which also names its certificate.
  firewall: Who may connect to the machines. Without it Standfast changes no firewall rule.
  alert: Where the machines send alarms. Without it they reach only the journal and `standfastctl status`.
  offsite: Turns on [the off-site copy](../operate/offsite.md) of every topic.
  roles: Your own [pyinfra roles](../develop/roles.md), by name, in the order in which they run.
  hooks: Commands on the control node [before and after each step](../develop/roles.md#hooks) of a roll, a reboot or a patch.
  metrics: Options of the metrics that every machine exports.
  monitors: Machines on which Standfast installs Prometheus, Alertmanager and the status page, by host name.
  accept_risk: The unsafe values that you accept, each with a reason. An entry that is not needed is an error.
  lab: "Lab only: the lab's name. Its machines run on this computer, and commands change them without asking."
  hardened: "Lab only: the host that gets a restrictive umask, a noexec /tmp and sshd on another port."
  foreign: "Lab only: the machines that have no apt and no dpkg, another `os-release`, and Python and Java from conda-forge. Needs micromamba."
  guest: "Lab only: one machine that runs a kernel of its own under QEMU, as `NAME: apparmor` or `NAME: selinux`."
  databases: "Lab only: machines on which Standfast installs PostgreSQL, by host name."

Ssh:
  user: "One login for everybody, which needs sudo without a password. Default: as each person's `ssh` chooses."
  port: "The port of sshd. Default: ssh_config's, or 22."
  config: "An ssh_config for other names, keys or jump hosts. Default: `~/.ssh/config`."
  known_hosts: "The machines' host keys; an unknown key is refused. Default: `~/.ssh/known_hosts`."

Promise:
  retention_days: How long a record stays readable. Less than 7 needs `accept_risk`.
  outage_days: The longest outage to allow for; it is added to the retention. 0 needs `accept_risk`.
  bytes_per_day: The daily volume of all topics together, as one replica stores it.
  disk: The size of the file system under `/var/lib/kafka` on each host; the promised data must fit into 80% of it.
  hold_producers: Whether [writes are refused](../operate/full-disks.md) while the disks are nearly full. It needs `security`.

Host:
  address: The address at which the other machines and clients reach it.
  broker_id: Kafka's `broker.id` or `node.id`; unique, and kept when the machine is replaced.
  voter_id: The voter's number, unique among hosts and witnesses. It is ZooKeeper's `myid`; a controller's `node.id` is 1000 more. Without it the host runs no voter.
  rack: Kafka's `broker.rack`; set it on every host or on none.
  disk: "The size of this host's Kafka file system. Default: `promise.disk`."
  fence: &fence A command that powers the machine off and exits 0 only once it is off. `last-stand` and `replace` run it on the control node.
  names: "DNS names or further addresses for its broker's certificate, besides the one in `external`. Default: its name in the inventory."
  external: The `NAME:PORT` or `ADDRESS:PORT` at which clients in a second network reach its broker; set it on every host or on none.

Witness:
  address: &address The address at which the other machines reach it.
  voter_id: "The voter's number, unique among hosts and witnesses. Default: required."
  disk: &disk "Lab only: the size of its disk image."
  fence: *fence

Database:
  address: *address
  disk: *disk

Server:
  heap: The JVM's heap, such as `512M` or `4G`.
  archive: An archive under `build/dist/`, which Standfast builds from pinned jars, or an Apache tarball.
  checksum: The archive's SHA-512 or SHA-256; required for one outside `build/dist/`.
  settings: Overrides of the server's properties, under their full names.

Controller:
  heap: The JVM's heap.
  settings: Overrides of the controllers' properties, under their full names. Those that they share with the brokers belong under `kafka.settings`.
  metadata_version: 'The release, in quotes, to which a roll raises the metadata version: `"4.3"` or `"4.4"`. No older Kafka starts afterwards. Default: it stays as it is; a new cluster has 4.3.'

Ports:
  kafka: The brokers' listener for clients and replication.
  kafka_passwords: The brokers' SASL_SSL listener, open only if an application has a password.
  kafka_external: The brokers' listener for a second network, open only if the hosts have `external`.
  zookeeper: ZooKeeper's client port.
  zookeeper_peer: ZooKeeper's quorum port.
  zookeeper_election: ZooKeeper's leader election port.
  metrics: All metrics of a machine, for Prometheus.
  kafka_agent: The broker's JMX agent, on loopback.
  zookeeper_agent: The voter's JMX agent, on loopback.
  controller: The listener of KRaft's controllers.
  controller_agent: A controller's JMX agent, on loopback.

Topic:
  partitions: The number of partitions.
  replication: The replication factor, at most the number of hosts. 2 needs `accept_risk`, and 1 is refused.
  settings: Overrides of Kafka's topic configuration.
  size: The most that one replica of a small topic holds, all partitions together. The disk check counts this in place of its retention; Kafka does not enforce it. It allows compaction and endless retention.
  wait_for_readers: With `false` its records are deleted by [their age alone](../operate/retention.md#opt-out), read or not.

SqliteSink:
  kind: A file on each host, each with every record. Without `retention` it grows until you delete rows.
  retention: &retention A plain collector deletes a row once it is this old and the log no longer has its record. At least the retention of each topic stored here. Without it, rows stay.

PostgresqlSink:
  kind: A PostgreSQL that you run.
  host: The server's name or address, or several separated by commas, of which one accepts writes.
  port: The server's port.
  database: The database's name.
  user: The login role, which owns the database.
  password_file: A file on the control node that holds only the password.
  decrypt: &decrypt A command that gets the path of an encrypted `password_file` as its last argument, and prints the password.
  sslmode: "libpq's `sslmode`; the two `verify-` modes need `authority`, and the others refuse it. Any but `verify-full` needs `accept_risk`. Default: `verify-full`."
  authority: A PEM file with the CA that signed the server's certificate. A deploy needs it, unless `sslmode` verifies nothing.
  retention: *retention

Collector:
  topics: &topics The topics that it reads.
  sink: The entry of `sinks` that it writes to.
  dead_letter: The topic for records that the sink rejects.
  settings: &consumer_settings Overrides of the consumer's librdkafka settings.

Handler:
  handler: The function to call, as `MODULE:FUNCTION`. The module is in `files`, or in a folder named there.
  files: &files Files and folders inside the project folder, copied into one folder on each host. A folder keeps its tree.
  topics: *topics
  sink: A PostgreSQL entry of `sinks`, in which the function's SQL takes effect exactly once. Without it the function is called at least once.
  dead_letter: The topic for records that the function rejects.
  requirements: &requirements A pip requirements file inside the project folder, with every package that it needs, each with a hash.
  env: &env Environment variables, by name.
  secrets: &secrets Secret environment variables. Each names the file on the control node that holds its value. Or the path of one `.env` file with all of them.
  decrypt: &decrypt_secrets A command that gets the path of each encrypted file of `secrets` as its last argument, and prints the value.
  memory: &memory "The most memory that it may use on each host. Default: `1GiB`."
  timeout: The seconds that one call may take.
  writes: The topics that it may publish to with `record.publish`. Not its own `dead_letter`.
  workers: The partitions that each host handles side by side, each in a thread. With a `sink`, each thread has its own database connection.
  attempts: A record that has failed this many times becomes a dead letter. Without a limit it holds its partition.
  retry_for: A record that has failed for this long becomes a dead letter.
  migrations: SQL files inside the project folder, which a deploy runs in the `sink`, once each and in this order. A folder stands for its `*.sql`, with 2 before 10. Each is known by its file name, and must not change once it has run.
  settings: *consumer_settings

Script:
  command: The command, run in the folder that holds its `files`.
  topics: *topics
  writes: The topics that it may write to.
  files: *files
  requirements: *requirements
  env: *env
  secrets: *secrets
  decrypt: *decrypt_secrets
  memory: *memory
  watchdog: Restart it when it stops reporting progress through `standfast.supervision`.
  settings: Overrides of the librdkafka settings in the file that `STANDFAST_CONSUMER` names.
  quota: &quota Its limits on each broker, in a cluster with `security`.

Quota:
  writes: "Bytes per second that it may produce; at least 1MB. Default: `10MB`."
  reads: "Bytes per second that it may fetch; at least 1MB. Default: `50MB`."
  requests: "Kafka's `request_percentage`: percent of one broker thread's time. Default: `200`."

Feed:
  settings: Overrides of the producer's librdkafka settings.

Security:
  authority: The folder on the control node that holds the cluster's CAs. The first deploy creates it; keep a secret copy.
  passphrase: "A command that prints the passphrase of the CAs' keys. Default: the file `passphrase` in that folder."
  sign: A command that reads a certificate request and prints the certificate, for a CA whose key you do not hold.
  revoked: Names of applications, or of their certificates, that are denied everything, such as `feed` or `feed.2`. A password of that name is deleted.
  native_crypto: Let the servers encrypt with the Amazon Corretto Crypto Provider, which takes less CPU than Java's own code.

Application:
  reads: The topics that it may read. Here and below, a final `*` makes a prefix, such as `agg-*`.
  writes: The topics that it may write to.
  creates: Prefixes of its own topics, which it creates, reads, writes and purges itself, as Kafka Streams does.
  size: The most that one replica of its own topics holds, all together. The disk check adds it; Kafka does not enforce it.
  observes: The topics whose metadata and consumer lag it may see, without their records; `*` for all.
  group: "The consumer group that it may join. Default: its name."
  groups: Further groups that it may join.
  external: It connects from the second network, so its settings name the hosts' `external` addresses.
  transactional: The prefix of its transactional ids, if it uses transactions.
  quota: *quota
  password_file: A file with its password, if it logs in by SCRAM instead of a certificate.
  decrypt: *decrypt

Producer:
  address: The address from which it reaches the brokers, and at which the monitors scrape it.
  topics: The topics that its relay takes records for, and may write to.
  spool: The most that each topic's spool may hold; at least 16MB.
  listen: "Where the relay listens: `unix:/run/standfast/relay/NAME.sock`, or with a `token_file` also `127.0.0.1:PORT` or `[::1]:PORT`. Default: `unix:/run/standfast/relay/relay.sock`."
  token_file: A file on the control node with the tokens that clients may send, one on each line.
  decrypt: A command that gets the path of an encrypted `token_file` as its last argument, and prints the tokens.

Firewall:
  controllers: The networks or addresses of control nodes and jump hosts, which may reach SSH, Kafka, the voters and the metrics.
  clients: The networks or addresses that may reach Kafka.
  external: The networks or addresses that may reach the brokers' external listener, as the hosts see them.
  monitoring: The networks or addresses that may reach the metrics, and a monitor's page and Prometheus.
  ssh_ports: "The ports on which sshd listens. Default: `ssh.port`, or 22."
  also: Other ports, ranges and protocols to open, such as `9100`, `161/udp`, `8000-8010`, `vrrp` or `112/ip`, each with its list of networks.

Alert:
  command: A command with an absolute path, present on every machine, that gets each alarm. Set this or `webhook`.
  webhook: The URL to which each alarm is posted as JSON; it may contain `USER:PASSWORD@`.
  proxy: An `http://` proxy for the webhook; a command gets it as `http_proxy` and `https_proxy`.

Offsite:
  url: A folder that every host has mounted, or a bucket as `https://SERVER/BUCKET/PREFIX?region=REGION`. Each cluster needs its own.
  recipients: The age public keys for which the copy is encrypted. Any one of their private keys restores it.
  days: For how long the store keeps an object, at least. What a restore needs is copied again before that.
  access_key: "For a bucket: the id of the hosts' access key."
  secret_file: "For a bucket: the file on the control node with its secret."
  decrypt: A command that gets `secret_file` as its last argument, and prints the secret.

Role:
  machines: "Where it runs: machines' names, and the groups `hosts`, `witnesses`, `monitors`, `producers` and `all`. Default: `[hosts]`."
  path: "Its folder, which holds `deploy.py`. Default: `roles/NAME`."
  vars: Values of any type, which it reads as `host.data.NAME`.
  secrets: Further values, each from a file on the control node; or one `.env` file.
  decrypt: A command that gets the path of each encrypted file as its last argument, and prints the content.
  timeout: How long it may take, on all its machines together.

Hooks:
  before: The command before each step. If it fails, the step is not taken.
  after: The command after each step, also after one that failed or was interrupted.
  timeout: How long each may take.

Metrics:
  jmx: Export Kafka's and ZooKeeper's own metrics through Prometheus' JMX agent.
  runbook: "The URL of runbook.md that Prometheus' alerts link to. Default: the first monitor's copy."

Monitor:
  address: *address
  days: How many days Prometheus keeps metrics.
  alertmanager: Your own alertmanager.yml, in place of the one that routes to `alert`.

AcceptRisk:
  setting: The value's path in the inventory, such as `promise.retention_days`.
  reason: Why you accept the risk, in at least 10 characters.
