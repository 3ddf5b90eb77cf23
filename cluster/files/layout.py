"""Where everything lies on a host.

Templates have it as `layout`. Three others cannot import it: standfast/on_disk/layout.py, and
asking/look.py and tasks/roll/left.py, which are sent to a host alone. test_layout.py holds them
against this.
"""

SETS = "/etc/standfast"  # a folder for each service: its sets, and the links staged, current, good
RUN = "/run/standfast"  # a folder for each service: what its process started with
STATE = "/var/lib/standfast"  # a folder for each service of ours: what it must not forget
PROGRAMS = "/opt/standfast"  # the archives, unpacked
IDENTITIES = f"{SETS}/identity"  # a folder for each identity, in a cluster with TLS

KAFKA = "/var/lib/kafka"  # the disk of a broker
DATA = f"{KAFKA}/data"  # its log
META = f"{DATA}/meta.properties"  # whose it is: a broker that ever started has it
ZOOKEEPER = "/var/lib/zookeeper"
SNAPSHOTS = f"{ZOOKEEPER}/data"
TRANSACTIONS = f"{ZOOKEEPER}/log"

PROFILE = "/etc/profile.d/standfast.sh"
USERS = "/etc/sysusers.d/standfast.conf"
SYSCTL = "/etc/sysctl.d/60-standfast.conf"
UNITS = "/etc/systemd/system"
FIREWALL = "standfast-firewall.service"
PROBE = f"{SETS}/probe/staged/probe.toml"
TOPICS = f"{SETS}/topics/staged/topics.toml"
COLLECTOR = f"{SETS}/{{}}/current/collector.toml"  # {}: its name
ROLLS = f"{STATE}/roll.jsonl"  # the journal of rolls
GUARDED = f"{STATE}/guardian/journal.jsonl"  # what the guardian did
METRICS = f"{STATE}/metrics"  # metrics that outlive a boot, and the site's own: *.prom
ALERTS = f"{STATE}/alert/state.json"  # what the alert service knows
LAST_STAND = f"{RUN}/guardian/last-stand.json"  # is there while one lasts
NARROWED = f"{SETS}/ensemble"  # has files while ZooKeeper's ensemble is narrowed
SECURING = "securing.toml"  # is among the files of "base" while `fab secure` moves the cluster
