"""The commands of `standfastctl`: their options, and their texts, which are the help. Each imports
its implementation only when it runs.

Over 300 lines: it is the list of all commands, and holds no logic.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from standfastctl import project
from standfastctl.cli import frame
from standfastctl.cli.frame import DRY, YES, Group, argument, command, flag, operation, option, wait

if TYPE_CHECKING:
    from standfastctl.tasks.runner import Operation

SHELLS = ("bash", "zsh", "fish")
SINCE = "start time: 2026-11-24T02:00, Unix time, or an age such as 30m, 2h, 3d"
JSON = flag("--json", "print JSON", name="as_json")
WITHOUT = option(
    "--without MACHINES",
    "skip machines that are down for days, or any producer: --without=kafka2,app1",
)
RATE = option("--rate RATE", "replication throttle for each broker, in bytes per second", "32MB")
BOOT_WAIT = wait(600, "how long a machine and its services may take to come back")
RECORDS = (
    option("--collector COLLECTOR", "only this collector"),
    option("--topic TOPIC", "only this topic"),
    option("--since TIME", f"{SINCE}; a minute before it is included"),
    option("--until TIME", "end time, in the same form"),
)


@command(
    Group.SET_UP,
    argument("folder", "the project folder; it is created if it does not exist", "DIR"),
    option(
        "--hosts HOSTS", "three or more: kafka1=10.0.0.11,kafka2=10.0.0.12,… or addresses alone"
    ),
    option("--witnesses WITNESSES", "none or two, in the same form"),
    option(
        "--user USER",
        "the SSH user, who needs sudo without a password (default: as ssh would choose)",
    ),
    option("--ssh-config FILE", "an SSH client configuration to use instead of ~/.ssh/config"),
    option("--metadata METADATA", "zookeeper, with Kafka 3.9 (default), or kraft, with Kafka 4"),
    option("--environment NAME", "the inventory's name (default: production)"),
    flag("--adopt", "draft the inventory from the Kafka that runs on these hosts"),
    needs_inventory=False,
)
def init(folder: str, **given: Any) -> int:
    """Create a project folder with an inventory, or add an environment to one.

    Writes `inventory/production.yml`, a `.gitignore`, an example handler with its test, and an
    example check. With `--hosts` the inventory needs no editing. It overwrites nothing, and
    contacts no machine.

    In an existing project, `--environment staging --hosts …` writes only `inventory/staging.yml`,
    which extends what is there.

    With `--adopt` it looks at the hosts over SSH, and changes nothing there. It reports how their
    cluster can lose records, and which of its settings `standfastctl adopt` would not keep.
    """
    from standfastctl import init

    return init.main(Path(folder), **given)


@operation(
    Group.SET_UP,
    flag("--back", "go back to the old installation; impossible after --finalize"),
    flag("--finalize", "give the way back up, then deploy and roll"),
    RATE,
    wait(180),
    flag("--accept-differences", "continue although a topic or a group's position is gone"),
)
def adopt(**given: Any) -> Operation:
    """Take over the Kafka and ZooKeeper that run on the hosts, one host at a time.

    `init --adopt` drafts the inventory. The ids, the offsets and the addresses stay, and the
    clients keep running. Run it again to resume.
    """
    from standfastctl.tasks.adoption.adopt import Adopt

    return Adopt(**given)


@command(Group.SET_UP, JSON, exits={0: "it is valid", 2: "it is invalid"})
def inventory(**given: Any) -> int:
    """Check the inventory, and print it merged with what it extends.

    It contacts no machine, and reads no secret. The alarms' addresses, the arguments of commands
    and the values that look like secrets are printed as `[removed]`.
    """
    from standfastctl.tasks.monitoring import inventory

    return inventory.main(**given)


@command(
    Group.SET_UP,
    argument("consumer", "the name of a consumer that has a handler"),
    option(
        "--csv FILE", "call the handler for each row of this file, instead of running its tests"
    ),
    option("--json FILE", "the same for a file of JSON lines"),
    option("--key COLUMN", "the column that is the record's key"),
    option("--sql FILE", "a file that creates the handler's tables"),
    option("--query QUERY", "SQL whose rows are printed at the end"),
    option(
        "--dsn DSN",
        "a database to use instead of a throw-away one; changes to its existing tables stay",
    ),
    option("--event-time COLUMN", "the column that is the record's event time"),
    option(
        "--time-format FORMAT",
        "its format: s, ms, us, ns, excel, excel1904, iso, or a strptime pattern",
    ),
    option(
        "--timezone ZONE", "the zone of event times without an offset: UTC, Europe/Berlin or +01:00"
    ),
    option(
        "--encoding ENCODING", "the file's encoding, such as cp1252 (default: by its BOM, or UTF-8)"
    ),
    option(
        "--delimiter CHARACTER", "the character between the columns, or tab (default: detected)"
    ),
    option("--header-line N", "the number of the header's line (default: detected)"),
    option(
        "--columns NAMES",
        "the columns' names, for a file without a header or in place of --header-line's",
    ),
    option("--last-line N", "the number of the table's last line, or end if all lines are rows"),
    exits={0: "it passed", 1: "a test or its import failed, or it would hold a partition"},
)
def try_(consumer: str, **given: Any) -> int:
    """Test a handler on this machine, without a cluster.

    Runs the `test_*.py` among its files, or calls it for each row of a file, by the collector's
    rules. As on a host, it has only its `files`, its `requirements` and the hosts' libraries. A
    handler with a sink gets a throw-away PostgreSQL.
    """
    from standfastctl.tasks.trial import trial

    return trial.main(consumer, given)


@command(
    Group.SET_UP,
    option("--to FILE", "the file to write, or its folder (default: standfast-VERSION.run here)"),
    option(
        "--python VERSIONS",
        "the hosts' Python versions: --python=3.11,3.12 (default: all that Standfast supports)",
    ),
    option(
        "--requirements FILES", "requirements files of your own consumers, besides the inventory's"
    ),
    option(
        "--processor NAMES", "their processors: x86_64, aarch64 or both (default: this machine's)"
    ),
    needs_inventory=False,
)
def bundle(**given: Any) -> int:
    """Write one file that installs Standfast on a control node without a network.

    It holds the wheels, the hosts' archives and their checksums, and no inventory or secret. In a
    project folder, or with `--inventory`, it adds the libraries that your own consumers require.
    There, `sh FILE` installs it. The hosts must have their packages.
    """
    inventory = project.choose_if_any()
    from standfastctl import bundle

    return bundle.main(inventory=inventory, **given)


@command(
    Group.SET_UP,
    flag("--down", "remove the lab and all its data"),
    exits={0: "no record is missing", 1: "a record is missing, or the demo failed"},
    needs_inventory=False,
)
def demo(down: bool) -> int:
    """Run a cluster on this machine, break it, and show that no record is lost.

    Builds a lab, deploys to it, and kills processes and hosts under a stream of records. It needs
    root. The lab stays up afterwards.
    """
    from standfastctl.demo import demo

    return demo.main(["--down"] if down else [])


@command(Group.SET_UP, JSON, WITHOUT, exits={0: "the machines are ready", 1: "a check failed"})
def preflight(as_json: bool) -> int:
    """Check that the machines are ready for a deploy.

    Checks SSH, sudo, the operating system, disks, clocks, ports and the sinks' databases.
    It changes nothing, and is safe on a running cluster.
    """
    from standfastctl.verify import preflight

    return preflight.run(as_json)


@command(
    Group.SET_UP,
    DRY,
    YES,
    flag("-v --verbose", "print pyinfra's whole output"),
    WITHOUT,
    option(
        "--allow CHANGES",
        "permit changes that delete records or lock out a live peer, by the names that the "
        "refusal gives: --allow=retention:trades; surplus:NAME removes the ACLs and the password "
        "of NAME that the inventory lacks",
    ),
    exits={0: "deployed, or nothing to change", 1: "refused, declined or failed"},
)
def deploy(dry: bool, yes: bool, verbose: bool, allow: str) -> int:
    """Install and configure the cluster; never restarts a broker or voter.

    Starts what is not running. A change to a running broker, voter or consumer is only staged:
    `standfastctl roll` applies it. Relays and monitors restart at once if their files change.
    The inventory's own roles run last.
    Unless the cluster is a lab, it shows what it would change and asks first. It is safe to run
    again.
    """
    from standfastctl import deployer

    deployer.become(yes, verbose, allow, dry)


@command(
    Group.SET_UP,
    option("-k WORDS", "run only the checks that match, as pytest's -k"),
    JSON,
    WITHOUT,
    exits={0: "every check passed", 1: "a check failed, or could not be run"},
)
def verify(k: str, as_json: bool) -> int:
    """Check that the cluster is healthy and matches the inventory.

    Runs Standfast's checks and your own, from `checks/` beside the inventory. It writes only to the
    canary topic, and is safe on production at any time.
    """
    from standfastctl.verify import __main__ as verify

    return verify.run(k, as_json)


@command(
    Group.SET_UP,
    click.Argument(["shell"], type=click.Choice(SHELLS), metavar="SHELL", help="bash, zsh or fish"),
    needs_inventory=False,
)
def completion(shell: str) -> int:
    """Print the tab completion script for a shell.

    For bash or zsh, add `source <(standfastctl completion bash)` to its startup file, with the
    shell's name. For fish, save the output as `~/.config/fish/completions/standfastctl.fish`.
    """
    print(frame.completion_script(shell))
    return 0


@command(
    Group.EVERY_DAY,
    JSON,
    flag("--watch", "refresh every two seconds, until Ctrl-C"),
    option("--wait SECONDS", "how long to wait for slow responses", 120.0),
    exits={0: "the state is full", 1: "any other state, or not everything could be checked"},
)
def status(**given: Any) -> int:
    """Show the cluster's state, and what to do next.

    The state is full (healthy), degraded (another failure may stop writes, or a consumer is falling
    behind), last stand (one replica accepts writes alone), down (writes fail), or unknown (some
    checks could not run; `--json` then has the state degraded). It changes nothing.
    """
    from standfastctl.tasks.status import status

    return status.main(**given)


@command(
    Group.EVERY_DAY,
    flag("--diff", "also show each file's diff, and the reason for each setting"),
    JSON,
    WITHOUT,
    exits={
        0: "nothing to do",
        1: "a change is refused, the inventory is invalid, or not everything could be checked",
        2: "there are changes",
    },
)
def plan(**given: Any) -> int:
    """Show what a deploy and a roll would change.

    Compares the inventory with the running cluster, and prints a summary, then a line for each
    change. It changes nothing.
    """
    from standfastctl.tasks.plan import plan

    return plan.main(**given)


@operation(
    Group.EVERY_DAY,
    option("--only NAMES", "only these hosts or services: --only=kafka1 or --only=kafka,zookeeper"),
    wait(180),
    WITHOUT,
    exits={0: "every staged change is applied", 1: "the roll stopped"},
)
def roll(**given: Any) -> Operation:
    """Apply staged changes with a rolling restart.

    Takes one service at a time, and checks the cluster's health before and after each. It stops at
    the first failed check. Run it again to resume.
    """
    from standfastctl.tasks.roll.roll import RollOut

    return RollOut(**given)


@command(
    Group.EVERY_DAY,
    *RECORDS,
    option(
        "--ledger FILE", "a feed's ledger: every record that it acknowledged must be in the log"
    ),
    JSON,
    WITHOUT,
    option(
        "--spool FILE", "the output of `standfast spool DIR --json`: account for this spool too"
    ),
    flag(
        "--all", "read the whole log, also what the hosts' own audit has proven", name="everything"
    ),
    exits={
        0: "every record is in the sinks",
        1: "records are missing, or not everything could be read",
        3: "only dead letters or set-aside records are missing",
    },
)
def audit(**given: Any) -> int:
    """Check that every record in Kafka is in the sinks.

    It reads what the hosts have not proven yet, and accounts for every record of the producers'
    spools. With --collector or --topic it follows a handler's `writes` to the collectors that read
    them. It changes nothing. `standfastctl refill` copies what is missing.
    """
    from standfastctl.tasks.audit import audit

    return audit.main(**given)


@command(
    Group.EVERY_DAY,
    JSON,
    option("--seconds SECONDS", "how long to measure the rate", 2.0, least=1),
    exits={1: "something could not be read"},
    closed=0,
)
def topics(**given: Any) -> int:
    """List the topics: size, rate, oldest record, readers and their lag.

    The size is that of one replica. Records and lag count offsets, so they include transaction
    markers and what compaction has removed. It changes nothing.
    """
    from standfastctl.tasks.topics import listing

    return listing.main(**given)


@command(
    Group.EVERY_DAY,
    argument("topic", "a topic, a partition or an offset: trades, trades/5 or trades/5:6787"),
    option("--since TIME", SINCE),
    option("--until TIME", "end time, in the same form"),
    option(
        "--count COUNT", "how many (default: the last 10, one at an offset, or all with --since)", 0
    ),
    option("--key KEY", r"search for this key; \x00 is a byte"),
    option("--text TEXT", "search for keys and values that contain this"),
    flag("--all-partitions", "with --key: read on, even if the key's usual partitions have it"),
    option("--offset OFFSETS", "search only from these offsets: --offset=trades/3:1040,trades/5:9"),
    option("--wait SECONDS", "how long to search", 120.0),
    flag("--json", "print one JSON object for each record, with its exact bytes", name="as_json"),
    exits={1: "something could not be read, or a search ran out of time"},
    closed=0,
)
def records(**given: Any) -> int:
    """Print a topic's records: the last ones, from an offset or a time, or those that match.

    It shows keys and headers too, and escapes what is not printable. A search prints the newest 10
    matches, or --count. For those, and for one record at an offset, it says which consumers have
    stored, handled or rejected it. It joins no group, and changes nothing.
    """
    from standfastctl.tasks.topics import records

    return records.main(**given)


@operation(
    Group.EVERY_DAY,
    argument("name", "a consumer of the inventory, or an application's group"),
    option("--since TIME", "rewind to this time: 2026-11-24T02:00, or an age such as 30m, 2h, 3d"),
    option("--offset OFFSETS", "rewind to these offsets: --offset=trades/3:1040,trades/5:977"),
    option(
        "--skip OFFSET",
        "save the group's next record in a partition, and pass it: --skip=trades/5:6787",
    ),
    flag("--undo", "go back to the offsets before the last move"),
    option("--topic TOPIC", "with --since: only this topic"),
    flag("--discard", "let --since or --offset move forward: the group never gets those records"),
    WITHOUT,
)
def move_consumer(**given: Any) -> Operation:
    """Rewind a consumer group, or skip one record.

    It shows the move and asks first. It stops and starts a consumer of the inventory; an
    application must be stopped. A sink remembers every record, so a rewind reruns nothing there.
    Run it again to resume, or with the name alone.
    """
    from standfastctl.tasks.topics.move import MoveConsumer
    from standfastctl.tasks.topics.wanted import Wanted

    return MoveConsumer(given.pop("name"), Wanted(**given))


@operation(
    Group.EVERY_DAY,
    argument("action", "pause, resume or rollback"),
    argument("name", "a consumer of the inventory"),
    option("--to VERSION", "with rollback: the version, if the hosts have different ones"),
    flag("--undo", "with rollback: let the next roll start the rolled-back version again"),
    wait(60, "how long the consumer may take to stop, or to make progress"),
    WITHOUT,
)
def consumer(action: str, name: str, to: str, undo: bool) -> Operation:
    """Pause or resume a consumer, or roll it back to its previous version.

    Both hold on every host, through deploys, rolls and boots, and neither skips a record. A
    rollback uses the files that the hosts have kept, and lasts until another version is rolled.
    """
    from standfastctl.tasks.consumer.pause import Pause, Resume
    from standfastctl.tasks.consumer.rollback import RollBack, UndoRollback

    if action not in ("pause", "resume", "rollback"):
        raise click.UsageError(f"{action}: no such action; give pause, resume or rollback first.")
    if bool(to) + undo > (action == "rollback"):
        raise click.UsageError("Only rollback takes --to or --undo, and only one of them.")
    if action == "rollback":
        return UndoRollback(name) if undo else RollBack(name, to)
    return Pause(name) if action == "pause" else Resume(name)


@operation(
    Group.EVERY_DAY,
    argument("name", "an application's group, or a consumer that the inventory no longer names"),
    option("--topic TOPIC", "only in this topic"),
    WITHOUT,
)
def release(**given: Any) -> Operation:
    """Let retention delete the records that wait for a reader that is gone for good.

    It shows what the reader never read, asks, and deletes its offsets. Topics that it is reading
    are left alone.
    """
    from standfastctl.tasks.topics.release import Release

    return Release(**given)


@operation(
    Group.EVERY_DAY,
    argument("topic", "a topic that the inventory no longer names"),
    flag("--discard", "accept the loss of records that a group has not read, or that none has"),
    wait(180),
    option("--without MACHINES", "witnesses that are down for days, or producers: --without=app1"),
)
def delete_topic(**given: Any) -> Operation:
    """Delete a topic and its records, for good.

    It refuses while the topic is written or read, or a broker is down, and asks for the topic's
    name. Two rolls enable Kafka's topic deletion and disable it again. Run it again to resume.
    """
    from standfastctl.tasks.topics.delete import DeleteTopic

    return DeleteTopic(**given)


@command(
    Group.EVERY_DAY,
    option("--since TIME", SINCE, "2h"),
    JSON,
    exits={0: "every machine was read", 1: "a machine could not be read"},
    closed=0,
)
def timeline(**given: Any) -> int:
    """List recent events from all machines, in order."""
    from standfastctl.tasks.monitoring import timeline

    return timeline.main(**given)


@command(
    Group.EVERY_DAY,
    argument("name", "a consumer, or another service such as kafka, probe or relay"),
    option("--since TIME", f"{SINCE} (default: 2h; with --follow 1m)"),
    flag("--follow", "keep printing new lines, until Ctrl-C"),
    flag("--json", "print one JSON object for each entry", name="as_json"),
    exits={0: "every machine was read", 1: "a machine could not be read"},
    closed=0,
)
def logs(**given: Any) -> int:
    """Show a consumer's or a service's log from all machines, in order.

    It includes what systemd says about the process, such as its exit code. With `--follow`, a
    machine that is unreachable is tried again, and its log resumes where it broke off.
    """
    from standfastctl.tasks.monitoring import logs

    return logs.main(**given)


@command(
    Group.EVERY_DAY,
    option("--since TIME", SINCE, "1d"),
    option("--into FILE", "the file to write (default: build/CLUSTER.html)"),
    flag("--serve", "serve a live page to this machine's browser instead, until Ctrl-C"),
    closed=0,
)
def page(since: str, into: str, serve: bool) -> int:
    """Write the cluster's status page as one HTML file."""
    from standfastctl.tasks.monitoring import page

    return page.serve() if serve else page.main(since, into)


@command(
    Group.EVERY_DAY,
    exits={0: "every alarm was delivered", 1: "an alarm was not delivered"},
    closed=0,
)
def test_alarm() -> int:
    """Send a test alarm from every machine, and check its delivery."""
    from standfastctl.tasks.monitoring import send_test

    return send_test.main()


@command(
    Group.EVERY_DAY, flag("--rules", "print the alert rules instead", name="only_rules"), closed=0
)
def scrape_config(**given: Any) -> int:
    """Print the scrape configuration for your own Prometheus."""
    from standfastctl.tasks.monitoring import scrape_config

    return scrape_config.main(**given)


@command(
    Group.EVERY_DAY,
    option("--since TIME", SINCE, "1d"),
    option("--into FILE", "the file to write (default: in build/)"),
    closed=0,
)
def support(**given: Any) -> int:
    """Write a support bundle: status, timeline, journals and settings.

    Secrets are removed, and it contains no Kafka records.
    """
    from standfastctl.tasks.monitoring import support

    return support.main(**given)


@operation(Group.MACHINES, argument("host", "a host, a witness, or all"), BOOT_WAIT, WITHOUT)
def reboot(**given: Any) -> Operation:
    """Reboot machines, one at a time.

    It runs the health checks of a roll, and stops at the first that fails. Run it again to resume.
    """
    from standfastctl.tasks.maintenance.machines import Reboot

    return Reboot(**given)


@operation(Group.MACHINES, argument("host", "a host, a witness, or all"), BOOT_WAIT, WITHOUT)
def patch(**given: Any) -> Operation:
    """Install apt's updates, one machine at a time.

    Reboots a machine, or restarts its services, if an update requires it. It runs the health
    checks of a roll. Run it again to resume. It is for Debian and Ubuntu LTS: other machines are
    listed and skipped, and if none remains it exits with 2.
    """
    from standfastctl.tasks.maintenance.machines import Patch

    return Patch(**given)


@operation(
    Group.MACHINES,
    argument("host", "the new host's name in the inventory"),
    RATE,
    wait(60, "how long a restarted guardian may take to become healthy"),
    WITHOUT,
)
def add(**given: Any) -> Operation:
    """Add a broker, and move an even share of the replicas to it.

    Add the host to the inventory first. Run it again to resume.
    """
    from standfastctl.tasks.reassignment.add import Add

    return Add(**given)


@operation(
    Group.MACHINES,
    argument("host", "the host to remove"),
    flag("--clean", "also delete Standfast's files and the broker's data"),
    RATE,
    WITHOUT,
)
def remove(**given: Any) -> Operation:
    """Move a broker's replicas to the others, then stop it.

    Run it again to resume.
    """
    from standfastctl.tasks.reassignment.remove import Remove

    return Remove(**given)


@operation(
    Group.MACHINES,
    flag("--data", "also delete the log, its metadata, spools, SQLite sinks and metrics, for good"),
    flag("--discard", "with --data, accept the loss of records that are not delivered yet"),
    flag("--authority", "also delete the authority's folder on this control node"),
    option("--confirm NAME", "the cluster's name, instead of typing it"),
    flag("-y --yes", "do not ask for the cluster's name, unless --data or --authority is given"),
    wait(60, "how long the spools, and then the readers, may take to catch up"),
    WITHOUT,
)
def destroy(**given: Any) -> Operation:
    """Remove the whole cluster from its machines, and keep its data unless told otherwise.

    It shows what goes and what stays, and asks for the cluster's name. Without `--data`, a deploy
    brings the cluster back with every record. Run it again to resume.
    """
    from standfastctl.tasks.destroy.destroy import Destroy

    return Destroy(**given)


@operation(
    Group.MACHINES,
    argument("host", "its name in the inventory, or several with commas"),
    flag("--off", "confirm that the old machine is switched off, and will stay off"),
    option(
        "--key FINGERPRINTS",
        "the new machine's SSH host key, as its console shows it: --key=SHA256:…,SHA256:…",
    ),
    RATE,
    flag(
        "-y --yes", "do not ask before running the inventory's fence command, or before --discard"
    ),
    flag("--discard", "let partitions that had all their replicas on these machines start empty"),
    wait(180),
    WITHOUT,
)
def replace(**given: Any) -> Operation:
    """Replace dead machines with new ones.

    A new machine must be running, without Standfast on it. It takes the old one's name and ids. On
    KRaft this also formats and resyncs a machine whose data folder was emptied. Run it again to
    resume.
    """
    from standfastctl.tasks.replace.replace import Replace

    return Replace(**given)


@operation(Group.MACHINES, wait(180))
def move_voter() -> Operation:
    """Change the voters to those of the inventory, one at a time.

    Each step is a deploy and a roll. Run it again to resume. On KRaft it only adds voters, which
    cannot be undone.
    """
    from standfastctl.tasks.voters.move import MoveVoter

    return MoveVoter()


@operation(
    Group.MACHINES,
    flag("-y --yes", "do not ask before deleting data that was put aside, or records"),
    WITHOUT,
    option(
        "--records TOPICS", "delete the oldest records instead: --records=trades,quotes, or all"
    ),
    option(
        "--before TIME", "those stored before this time or age (default: until a quarter is free)"
    ),
    flag("--unread", "also delete those that a group or a sink has not passed"),
    wait(180, "how long the brokers on full disks may take to serve again"),
)
def prune(**given: Any) -> Operation:
    """Free disk space: delete old configurations, data put aside, or old records.

    With `--records` it shows them by topic and time, and asks. It also works with brokers that
    crash on a full disk. Run it again to resume.
    """
    from standfastctl.tasks.space import records

    return records.form(**given)


@command(
    Group.SECURITY,
    JSON,
    WITHOUT,
    exits={
        0: "all are in use, and valid for more than 30 days",
        1: "one has expired, or could not be read",
        2: "one expires within 30 days, or a server presents an older one",
    },
)
def certs(**given: Any) -> int:
    """List every certificate, and when it expires."""
    from standfastctl.tasks.identity import certs

    return certs.main(**given)


@operation(
    Group.SECURITY,
    option("--identity IDENTITY", "only this one, as `standfastctl certs` names it", "all"),
    wait(180),
    WITHOUT,
    exits={0: "every server presents its new certificate", 1: "one does not, or is unreachable"},
)
def renew(**given: Any) -> Operation:
    """Issue new certificates, and make the servers load them.

    It needs only SSH, so it works after all certificates have expired. On KRaft the servers
    restart, one at a time.
    """
    from standfastctl.tasks.identity.renew import Renew

    return Renew(**given)


@operation(
    Group.SECURITY,
    argument("name", "feed, or one of the inventory's applications"),
    flag("--installed", "record that the application runs with its newest certificate"),
    flag("--pkcs12", "also write a PKCS12 key store and trust store, and renew them from now on"),
)
def identity(**given: Any) -> Operation:
    """Write an application's certificate and client settings.

    Prints the folder to copy to the application's machine. The certificate is renewed if it is due.
    """
    from standfastctl.tasks.identity.identity import HandOut

    return HandOut(**given)


@operation(
    Group.SECURITY,
    flag("--retire", "the second step: stop trusting the old authorities"),
    flag("--lost", "take the first step although no copy of the authority folder is left"),
    wait(180),
    WITHOUT,
)
def authority(**given: Any) -> Operation:
    """Rotate the certificate authorities, without downtime.

    The first step makes the cluster trust the old and the new ones. Copy the applications' new
    certificates to their machines, then run it with `--retire`. Run either step again to resume.
    On KRaft the servers restart, one at a time.
    """
    from standfastctl.tasks.identity.succession import Succession

    return Succession(**given)


@operation(
    Group.SECURITY,
    flag("--close", "finish: close the plaintext port, once no client uses it"),
    flag("--back", "go back to plaintext; impossible after --close"),
    flag("--dry", "show the current stage, and change nothing"),
    wait(180),
)
def secure(**given: Any) -> Operation:
    """Move a running cluster from plaintext to TLS.

    Each stage is a deploy and a roll. It pauses at the stage at which applications can move to TLS.
    Run it again to resume. It refuses on KRaft, which has TLS from the start.
    """
    from standfastctl.tasks.secure.secure import Secure

    return Secure(**given)


@operation(
    Group.MACHINES,
    flag("--finalize", "finish: stop ZooKeeper for good, and put its data aside"),
    flag("--back", "go back to ZooKeeper; impossible after --finalize"),
    flag("--dry", "show the current stage, run the checks, and change no machine"),
    wait(180),
    option("--recipient RECIPIENT", "encrypt the backup that it takes first, as `backup` does"),
    flag("--accept-differences", "continue although topics, ACLs or offsets changed meanwhile"),
)
def migrate(**given: Any) -> Operation:
    """Move a running cluster from ZooKeeper to KRaft.

    The inventory needs `metadata: kraft` beside its `zookeeper`. Each stage is a deploy and a roll.
    It pauses once the brokers run in KRaft mode, while a rollback is still possible. Run it again
    to resume.
    """
    from standfastctl.tasks.migration.migrate import Migrate

    return Migrate(**given)


@operation(
    Group.RECOVERY,
    *RECORDS,
    option("--into FILE", "replay the time range of --topic into a file, or into topic:NAME", None),
    flag("--dead-letters", "retry what a sink or a handler rejected, once the cause is fixed"),
    option("--rate RATE", "limit, in records per second", 0.0),
    WITHOUT,
    flag(
        "--conflicts",
        "also copy records whose offset has other content in the sink, as after a rescue",
    ),
    flag(
        "--mark-handled", "note the records as handled by --collector, without calling its handler"
    ),
    flag("--dismiss", "with --dead-letters: give them up instead, after a preview"),
    exits={
        0: "nothing is missing any more",
        1: "records are still missing, dead letters still wait, or a host is unreachable",
    },
)
def refill(**given: Any) -> Operation:
    """Copy missing records from Kafka into the sinks.

    A handler is called for them. Records that a sink has already are skipped. Dead letters go only
    to the consumer that rejected them, also to a handler without a sink. Run it again to resume.
    """
    from standfastctl.tasks.audit.refill import operation

    return operation(**given)


@command(
    Group.RECOVERY,
    option(
        "--to FILE",
        "a new file to write (default: backup-CLUSTER-TIME.tar.gz in the working directory)",
    ),
    option(
        "--recipient RECIPIENT", "encrypt for this key: with age for age1… or ssh-…, else with gpg"
    ),
)
def backup(**given: Any) -> int:
    """Back up Kafka's metadata and the inventory into one file.

    The backup holds no records of the topics, and passwords and private files only with
    `--recipient`. It changes nothing in the cluster.
    """
    from standfastctl.tasks.backup import backup

    return backup.main(**given)


@operation(
    Group.RECOVERY,
    argument("file", "a decrypted backup, or the word none to use only the brokers' disks"),
    flag("-y --yes", "do not ask; records held only by a missing or damaged replica are lost"),
    option("--without MACHINES", "witnesses that are destroyed: --without=witness1"),
    wait(1800, "how long the brokers may take to be in sync"),
)
def restore(**given: Any) -> Operation:
    """Rebuild Kafka's metadata after every voter has lost its data.

    It needs the brokers' disks. Run it again to resume.
    """
    from standfastctl.tasks.backup.restore import Restore

    return Restore(**given)


@operation(
    Group.RECOVERY,
    flag("--all", "read every object, not only the needed ones' headers and a sample"),
    option("--key FILE", "the private key's file: decrypt too, on this machine and not on a host"),
    JSON,
    flag("--release", "after restore-site, give the applications' topics their own retention back"),
    WITHOUT,
    exits={0: "the copy is whole and current", 1: "it is not, or could not be read"},
)
def offsite(**given: Any) -> int | Operation:
    """Check the off-site copy, and say from when to when it is complete.

    Names each object that is missing, shortened or altered. Only `--release` changes anything.
    """
    from standfastctl.tasks.offsite import offsite

    return offsite.EndHold() if given.pop("release") else offsite.main(given.pop("all"), **given)


@operation(
    Group.RECOVERY,
    argument(
        "url",
        "the lost cluster's offsite.url; a bucket needs AWS_ACCESS_KEY_ID and "
        "AWS_SECRET_ACCESS_KEY",
    ),
    argument("key", "the file with the private key"),
    option(
        "--until TIME", "restore the copy as it was then: 2026-11-24T02:00, or an age such as 2h"
    ),
    flag("--discard", "go on without the objects that are missing or damaged"),
    wait(1800, "how long the brokers may take to be in sync, once they have read their logs"),
    needs_inventory=False,
)
def restore_site(**given: Any) -> int | Operation:
    """Build the cluster on bare machines from its off-site copy.

    In an empty folder it writes the project that the copy holds. Edit its inventory, and run the
    command again to restore. Run it again to resume.
    """
    if not project.choose_if_any():
        from standfastctl.tasks.offsite import fetch

        return fetch.main(given["url"], given["key"], given["until"])
    from standfastctl.tasks.offsite.restore import RestoreSite

    return RestoreSite(**given)


@operation(
    Group.RECOVERY,
    argument("host", "the surviving host or witness whose metadata is kept"),
    option(
        "--off MACHINES", "machines that are switched off, and will stay off: --off=kafka1,kafka2"
    ),
    flag("-y --yes", "do not ask before running the inventory's fence commands"),
    wait(60, "how long the surviving brokers may take to accept writes"),
    exits={0: "the survivors accept writes", 1: "writes still fail"},
)
def last_stand(**given: Any) -> Operation:
    """Let the surviving hosts accept writes without a quorum.

    It is safe only while the other machines stay off. Bring each of them back with
    `standfastctl rejoin`.
    """
    from standfastctl.tasks.recovery.last_stand import LastStand

    return LastStand(**given)


@operation(
    Group.RECOVERY,
    argument("host", "the machine to bring back; switch it on first"),
    flag("--discard", "accept the loss of records that it holds and the survivors never had"),
    flag("-y --yes", "do not ask before --discard"),
    wait(600, "how long its broker may take to be in sync"),
)
def rejoin(**given: Any) -> Operation:
    """Bring a machine back after a last stand.

    Rejoin one machine at a time. The last one ends the last stand.
    """
    from standfastctl.tasks.recovery.rejoin import Rejoin

    return Rejoin(**given)


@operation(
    Group.RECOVERY,
    option(
        "--elect PARTITIONS",
        "make the most complete replica the leader: --elect=trades/3,trades/5, or all",
    ),
    option("--gone HOSTS", "hosts whose disks are destroyed too: --gone=kafka2"),
    flag("-y --yes", "do not ask: records that the elected replica lacks are lost"),
    wait(120, "how long an elected replica may take to lead"),
    exits={0: "every partition has a leader", 1: "some partitions are still offline"},
)
def rescue(**given: Any) -> Operation:
    """Recover partitions that have lost every in-sync replica.

    Without `--elect` it only shows what each remaining replica holds.
    """
    from standfastctl.tasks.recovery.rescue import Rescue

    return Rescue(**given)


@operation(
    Group.RECOVERY,
    option(
        "--send PARTITIONS",
        "resend records: all that overwrite nothing, or every one of trades/3,trades/5",
    ),
    flag(
        "--dismiss", "accept the loss, and clear the alarms; the saved records are kept for 7 days"
    ),
    exits={
        0: "no acknowledged record is known to be missing",
        1: "some are, or a machine is unreachable",
    },
)
def salvage(**given: Any) -> Operation:
    """Recover records that a broker saved because its leader lacked them.

    Without `--send` or `--dismiss` it only shows which records are missing from the log.
    """
    from standfastctl.tasks.recovery.salvage import Salvage

    return Salvage(**given, dry=click.get_current_context().params["dry"])
