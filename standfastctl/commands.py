"""The tasks of every day: `fab --list`. INVENTORY names the cluster (default: the lab).

Over 300 lines: fab reads all tasks from this one file. It holds their options, and no logic.
"""

from __future__ import annotations

import sys

from fabric import Connection, task

from standfastctl.tasks import interruptible

# Help for --without. tasks/arguments.py reads the option, and puts it in the environment.
WITHOUT = {"without": "machines that are down for days, and left out: --without=kafka2,kafka3"}


@task(help={"json": "print one JSON object in place of the table", **WITHOUT})
def plan(_: Connection, json: bool = False, without: str = "") -> None:
    """What a deploy and a roll would do. Ends with 0: nothing, 2: something, 1: an error."""
    from standfastctl.tasks.plan import plan

    sys.exit(plan.main(as_json=json))


@task(
    help={
        "only": "hosts and services, with commas between: kafka1 or kafka,zookeeper",
        "yes": "do not ask",
        "wait": "seconds that a process may take to be healthy again (default: 180)",
        **WITHOUT,
    }
)
def roll(
    _: Connection, only: str = "", yes: bool = False, wait: int = 180, without: str = ""
) -> None:
    """Make live what is staged, a host at a time. Any doubt stops it; run again, it goes on."""
    from standfastctl.tasks.roll import roll

    sys.exit(roll.main(only=only, yes=yes, wait=wait))


@task(help={"yes": "do not ask before what was put aside is removed", **WITHOUT})
def prune(_: Connection, yes: bool = False, without: str = "") -> None:
    """Remove what piles up on the machines: old sets and archives, damaged data, copies."""
    from standfastctl.tasks.roll import prune

    sys.exit(prune.main(yes))


MACHINES = {
    "host": "a host or a witness, or all",
    "yes": "do not ask",
    "wait": "seconds until a machine is back, and each of its processes well (default: 600)",
    **WITHOUT,
}


@task(positional=["host"], help=MACHINES)
def reboot(_: Connection, host: str, yes: bool = False, wait: int = 600, without: str = "") -> None:
    """Reboot machines, one at a time. Any doubt stops it; run again, it goes on."""
    from standfastctl.tasks.maintenance import machines

    sys.exit(machines.reboot(host, yes, wait))


@task(positional=["host"], help=MACHINES)
def patch(_: Connection, host: str, yes: bool = False, wait: int = 600, without: str = "") -> None:
    """Install Debian's packages, and reboot or restart what uses old ones, a machine at a time."""
    from standfastctl.tasks.maintenance import machines

    sys.exit(machines.patch(host, yes, wait))


@task(
    help={
        "json": "print one JSON object in place of the screen",
        "watch": "look again every two seconds, until Ctrl-C",
        "wait": "seconds at most to wait for slow answers (default: 120)",
    }
)
def status(_: Connection, json: bool = False, watch: bool = False, wait: float = 120.0) -> None:
    """How the cluster is, and what to do next. Ends with 0: full, 1: anything else."""
    from standfastctl.tasks.status import status

    sys.exit(status.main(as_json=json, watch=watch, wait=wait))


SINCE = "from when on: 2026-11-24T02:00, or 30m, 2h, 3d ago"


@task(
    help={
        "since": f"{SINCE} (default: 1d)",
        "into": "the file (default: build/CLUSTER.html)",
        "serve": "write no file: serve it live to this machine's browser, until Ctrl-C",
    }
)
def page(_: Connection, since: str = "1d", into: str = "", serve: bool = False) -> None:
    """The ladder, the machines, the stream and what happened, as one HTML file."""
    from standfastctl.tasks.monitoring import page

    with interruptible("page"):
        sys.exit(page.serve() if serve else page.main(since, into))


@task(help={"since": f"{SINCE} (default: 2h)", "json": "print one JSON object"})
def timeline(_: Connection, since: str = "2h", json: bool = False) -> None:
    """What happened, on all machines in one list. Ends with 1 where one could not be read."""
    from standfastctl.tasks.monitoring import timeline

    with interruptible("timeline"):
        sys.exit(timeline.main(since, json))


@task(help={"since": f"{SINCE} (default: 1d)", "into": "the file (default: in build/)"})
def support(_: Connection, since: str = "1d", into: str = "") -> None:
    """One archive of status, timeline, journals and settings, with the secrets taken out."""
    from standfastctl.tasks.monitoring import support

    with interruptible("support"):
        sys.exit(support.main(since, into))


@task(name="test-alarm")
def test_alarm(_: Connection) -> None:
    """Send a test alarm from every machine, and show whether each was delivered."""
    from standfastctl.tasks.monitoring import send_test

    with interruptible("test-alarm"):
        sys.exit(send_test.main())


@task(name="scrape-config", help={"rules": "print the file of alert rules instead"})
def scrape_config(_: Connection, rules: bool = False) -> None:
    """Print what a Prometheus of your own needs for this cluster."""
    from standfastctl.tasks.monitoring import scrape_config

    with interruptible("scrape-config"):
        sys.exit(scrape_config.main(rules))


WHICH = {
    "collector": "this one alone",
    "topic": "this one alone",
    "since": "what the log stored since: 2026-11-24T02:00, or 2h, 3d ago (and a minute before)",
    "until": "and until then",
    **WITHOUT,
}


@task(
    help={
        **WHICH,
        "ledger": "a feed's ledger: each record it has acknowledged must be in the log",
        "json": "print one JSON object in place of the table",
    }
)
def audit(
    _: Connection,
    collector: str = "",
    topic: str = "",
    since: str = "",
    until: str = "",
    ledger: str = "",
    json: bool = False,
    without: str = "",
) -> None:
    """Is each record of the log in the sinks? Ends with 0: all, 3: all but dead letters, 1: not,
    or not everything could be read.
    """
    from standfastctl.tasks.audit import audit

    sys.exit(audit.main(collector, topic, since, until, ledger, json))


@task(
    help={
        **WHICH,
        "into": "replay that time of --topic, whatever the sinks hold: --into=FILE, or topic:NAME",
        "dead-letters": "bring back what the sinks would not take, once the cause is mended",
        "rate": "records a second at most: --rate=1000",
        "yes": "do not ask",
    }
)
def refill(
    _: Connection,
    collector: str = "",
    topic: str = "",
    since: str = "",
    until: str = "",
    into: str | None = None,
    dead_letters: bool = False,
    rate: float = 0.0,
    yes: bool = False,
    without: str = "",
) -> None:
    """Bring what the sinks lack from the log. Ends with 0: nothing is missing now."""
    from standfastctl.tasks.audit import refill, replay

    if dead_letters:
        sys.exit(refill.dead_letters(collector, topic, bool(since or until or into), rate, yes))
    if into is not None:
        sys.exit(replay.main(topic, since, until, into, rate, yes, collector))
    sys.exit(refill.main(collector, topic, since, until, rate, yes))


MOVING = {
    "dry": "show what would be moved, and change nothing",
    "rate": "bytes a second that each broker copies at most (default: 32MB)",
    "yes": "do not ask",
}


@task(positional=["host"], help={"host": "one that the inventory names", **MOVING, **WITHOUT})
def add(
    _: Connection,
    host: str,
    dry: bool = False,
    rate: str = "32MB",
    yes: bool = False,
    without: str = "",
) -> None:
    """Deploy on a new machine, and give its broker an even share. Run again, it goes on."""
    from standfastctl.tasks.reassignment import add

    sys.exit(add.main(host, dry, rate, yes))


@task(
    positional=["host"],
    help={
        "host": "the machine that goes",
        "clean": "delete there what Standfast put there, its copies too",
        **MOVING,
    },
)
def remove(
    _: Connection,
    host: str,
    clean: bool = False,
    dry: bool = False,
    rate: str = "32MB",
    yes: bool = False,
) -> None:
    """Let the other brokers take over a machine's copies, then stop it. Run again, it goes on."""
    from standfastctl.tasks.reassignment import remove

    sys.exit(remove.main(host, clean, dry, rate, yes))


@task(
    name="last-stand",
    positional=["host"],
    help={
        "host": "a host or a witness that is left, and whose data count",
        "off": "the machines that are switched off and will stay so: --off=kafka1,kafka2",
        "yes": "do not ask before the inventory's fence commands are run",
    },
)
def last_stand(_: Connection, host: str, off: str = "", yes: bool = False) -> None:
    """Without a ZooKeeper quorum: let the hosts that are left take writes. Asks before."""
    from standfastctl.tasks.recovery import last_stand

    sys.exit(last_stand.main(host, off, yes))


@task(
    positional=["host"],
    help={
        "host": "the machine that comes back; it is switched on",
        "discard": "what it holds that the last stand never had may be lost",
    },
)
def rejoin(_: Connection, host: str, discard: bool = False) -> None:
    """Bring a machine back after a last stand, one at a time; the last ends it."""
    from standfastctl.tasks.recovery import rejoin

    sys.exit(rejoin.main(host, discard))


@task(
    help={
        "elect": "let the most complete copy of these lead: --elect=trades/3,trades/5, or all",
        "gone": "hosts whose disks are destroyed as well: --gone=kafka2",
        "yes": "do not ask: what the others do not have is given up",
    }
)
def rescue(_: Connection, elect: str = "", gone: str = "", yes: bool = False) -> None:
    """Partitions whose in-sync copies are all gone. Changes nothing without --elect."""
    from standfastctl.tasks.recovery import rescue

    sys.exit(rescue.main(elect, gone, yes))


@task(
    help={
        "to": "the file, a new one (default: backup-CLUSTER-TIME.tar.gz, here)",
        "recipient": "encrypt it for this key: age1… or ssh-… by age, any other by gpg",
    }
)
def backup(_: Connection, to: str = "", recipient: str = "") -> None:
    """ZooKeeper's tree, the inventory and the sets' fingerprints, in one file. Changes nothing."""
    from standfastctl.tasks.backup import backup

    sys.exit(backup.main(to, recipient))


@task(
    positional=["file"],
    help={
        "file": "a backup, decrypted; none: there is no backup, and the disks say what they can",
        "yes": "do not ask, also where a copy is missing or damaged: what only it had is given up",
        "without": "witnesses that are destroyed: --without=witness1",
    },
)
def restore(_: Connection, file: str, yes: bool = False, without: str = "") -> None:
    """Every voter's data are gone, the brokers' disks are there. Run again, it goes on."""
    from standfastctl.tasks.backup import restore

    sys.exit(restore.main(file, yes))


@task(
    positional=["host"],
    help={
        "host": "its name in the inventory, or several with commas; each is on, and bare",
        "off": "the old machine is switched off, and will stay so",
        "key": "the new machine's host key, as its console shows it: --key=SHA256:…,SHA256:…",
        "discard": "partitions that had every replica on these machines begin empty",
        "rate": "bytes a second that each other broker copies to it at most (default: 32MB)",
        "yes": "do not ask before the inventory's fence command is run",
        **WITHOUT,
    },
)
def replace(
    _: Connection,
    host: str,
    off: bool = False,
    key: str = "",
    rate: str = "32MB",
    yes: bool = False,
    discard: bool = False,
    without: str = "",
) -> None:
    """Put new machines in the place of those that died for good; run again, it goes on."""
    from standfastctl.tasks.replace import replace

    sys.exit(replace.main(host, off, key, rate, yes, discard))


@task(
    positional=["name"],
    help={
        "name": "feed, or one of the inventory's applications",
        "installed": "note that the application runs with its newest folder",
    },
)
def identity(_: Connection, name: str, installed: bool = False) -> None:
    """Make or renew an application's key and certificate, for a machine that is none of these."""
    from standfastctl.tasks.identity import identity

    sys.exit(identity.main(name, installed))


@task(help={"json": "print one JSON object in place of the table", **WITHOUT})
def certs(_: Connection, json: bool = False, without: str = "") -> None:
    """Every certificate. Ends with 0: good for more than 30 days, 2: renew some, 1: one has ended,
    or not everything could be read.
    """
    from standfastctl.tasks.identity import certs

    sys.exit(certs.main(as_json=json))


@task(help={"identity": "one that standfastctl certs names, or all", **WITHOUT})
def renew(_: Connection, identity: str = "all", without: str = "") -> None:
    """Make certificates anew, and have each server show its own: also where all have ended."""
    from standfastctl.tasks.identity import renew

    sys.exit(renew.main(identity))


@task(
    help={
        "retire": "the second step: the old authorities count no more",
        "yes": "do not ask",
        "lost": "the first step, where no copy of the authority folder is left",
        **WITHOUT,
    }
)
def authority(
    _: Connection, retire: bool = False, yes: bool = False, lost: bool = False, without: str = ""
) -> None:
    """Let other authorities take over, in two steps. No server restarts. Run again, it goes on."""
    from standfastctl.tasks.identity import succession

    sys.exit(succession.main(retire, yes, lost))


@task(
    help={
        "close": "go on to the end: close the plaintext port, once no client uses it",
        "back": "go back to plaintext; not after --close",
        "dry": "show where the cluster stands, and change nothing",
        "yes": "do not ask",
        "wait": "seconds that a process may take to be healthy again (default: 180)",
    }
)
def secure(
    _: Connection,
    close: bool = False,
    back: bool = False,
    dry: bool = False,
    yes: bool = False,
    wait: int = 180,
) -> None:
    """Move a running cluster from plaintext to TLS, stage by stage. Run again, it goes on."""
    from standfastctl.tasks.secure import secure

    sys.exit(secure.main(close, back, dry, yes, wait))


@task(
    name="move-voter",
    help={"dry": "show the steps, and change nothing", "yes": "do not ask"},
)
def move_voter(_: Connection, dry: bool = False, yes: bool = False) -> None:
    """Give ZooKeeper's ensemble the inventory's voters, one at a time; run again, it goes on."""
    from standfastctl.tasks.voters import move

    sys.exit(move.main(dry, yes))
