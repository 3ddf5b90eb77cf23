"""Where everything lies on a host.

Templates have it as `layout`. Some files cannot import it: standfast/on_disk/layout.py; the scripts
that are sent to a host alone (asking/look.py, asking/shown.py, tasks/roll/left.py,
tasks/maintenance/needs.py); and cluster/settings/values.py. test_layout.py holds them against this.
"""

SETS = "/etc/standfast"  # a folder for each service: its sets, and the links staged, current, good
RUN = "/run/standfast"  # a folder for each service: what its process started with
STATE = "/var/lib/standfast"  # a folder for each service of ours: what it must not forget
PROGRAMS = "/opt/standfast"  # the archives, unpacked
OURS = f"{PROGRAMS}/host/current"  # a link to the newest version of our own programs
BIN = f"{PROGRAMS}/bin"  # links to the machine's own Python, Java, nft and so on
STANDFAST = f"{OURS}/bin/standfast"
IDENTITIES = f"{SETS}/identity"  # a folder for each identity, in a cluster with TLS
MEMBERSHIP = f"{SETS}/membership.json"  # which cluster the machine belongs to

KAFKA = "/var/lib/kafka"  # the disk of a broker
DATA = f"{KAFKA}/data"  # its log
META = f"{DATA}/meta.properties"  # names the broker and cluster; written at the first start
RESERVE = f"{DATA}/.standfast-reserve"  # takes up room, which `prune` can give up
TRUNCATIONS = f"{KAFKA}/truncations.log"  # its lines about committed records that it discarded
ZOOKEEPER = "/var/lib/zookeeper"
SNAPSHOTS = f"{ZOOKEEPER}/data"
TRANSACTIONS = f"{ZOOKEEPER}/log"
MYID = f"{SNAPSHOTS}/myid"  # the voter's number
# Lets a voter begin empty. ZooKeeper looks for it beside its transaction log, where that has a
# directory of its own (FileTxnSnapLog).
INITIALIZE = f"{TRANSACTIONS}/initialize"
CONTROLLER = "/var/lib/kafka-controller"
METADATA = f"{CONTROLLER}/data"  # a KRaft controller's log directory

PROFILE = "/etc/profile.d/standfast.sh"
USERS = "/etc/sysusers.d/standfast.conf"
SYSCTL = "/etc/sysctl.d/60-standfast.conf"
# Linked only on a machine that has /etc/apt.
APT_CONF = "/etc/apt/apt.conf.d/99standfast"
NEEDRESTART = "/etc/needrestart/conf.d/standfast.conf"
UNITS = "/etc/systemd/system"
FIREWALL = "standfast-firewall.service"
PROBE = f"{SETS}/probe/staged/probe.toml"
TOPICS = f"{SETS}/topics/staged/topics.toml"
COLLECTOR = f"{SETS}/{{}}/current/collector.toml"  # {}: its name
SHIPPER = f"{SETS}/offsite/current/offsite.toml"
SHIPPED_PROJECT = f"{STATE}/offsite.d/project"  # the project folder, encrypted for the copy
PAGE = f"{SETS}/page/current/page.toml"
REPLACEMENT = f"{STATE}/replacement.json"  # on the new machine while `replace` is under way
ADOPTION = f"{STATE}/adoption.d"  # `adopt`: the stage, the old servers, and the cluster before
GROWTH = f"{RUN}/probe/growth.json"  # the probe's forecast for the broker's disk
ROLLS = f"{STATE}/roll.jsonl"  # the journal of rolls
MOVES = f"{STATE}/moves.d"  # each group's last move, and skipped records; no consumer has this name
GUARDED = f"{STATE}/guardian/journal.jsonl"  # what the guardian did
LOCK = f"{RUN}/roll.lock"
SEGMENTS = "/var/lib/standfast/segments.json"
STAMPS_SEEN = f"{STATE}/stamps-seen.json"  # the probe's: what the quorum has known of the disks
ROLLBACK = f"{STATE}/rollback"  # is there once the quorum has gone back in time
METRICS = f"{STATE}/metrics"  # metrics that outlive a boot, and the site's own: *.prom
ALERTS = f"{STATE}/alert/state.json"  # what the alert service knows
LAST_STAND = f"{RUN}/guardian/last-stand.json"  # exists during a last stand
TOKENS = "tokens"  # in the relay's set: what its clients may send
SPOOLS = f"{STATE}/relay"  # on a producer: a spool for each topic, in a folder of the topic's name
RELAY_RUN = f"{RUN}/relay"  # has the relay's metrics, and its Unix socket
NARROWED = f"{SETS}/ensemble"  # has files while ZooKeeper's ensemble is narrowed
SECURING = "securing.toml"  # is among the files of "base" while `secure` moves the cluster
MIGRATING = "migrating.toml"  # likewise for `standfastctl migrate`
BEFORE = f"{STATE}/migration.json"  # on each host: the metadata before the controllers copied it
