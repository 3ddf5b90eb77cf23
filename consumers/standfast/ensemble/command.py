"""A ZooKeeper ensemble narrowed to the voters that are left, on one of their machines.

  standfast ensemble look                what this voter is, holds and runs with, as JSON
  standfast ensemble narrow --record …   copy its data, and run with the record's voters alone
  standfast ensemble leave-out           let its voter not start, until it is brought back
  standfast ensemble wipe                put its data aside: it starts empty, gets its leader's
  standfast ensemble whole               run with the inventory's voters again from its next start

Root runs it, for `fab last-stand` and `fab rejoin`.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import syslog
import time
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.clients import read_properties
from standfast.ensemble import ensemble
from standfast.ensemble.ensemble import PROPERTIES, RECORD, Places, Record, voter
from standfast.errors import Failure, UserError
from standfast.on_disk.aside import STAMP, put_aside

if TYPE_CHECKING:
    import argparse

UNIT = "zookeeper.service"
STOPPED = 90.0  # seconds for systemd to stop a voter


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast ensemble`."""
    kinds = parser.add_subparsers(
        dest="what", required=True, metavar="look|narrow|leave-out|wipe|whole"
    )
    look = kinds.add_parser("look", help="print what this voter holds and runs with")
    after = "name the changes that it holds after this transaction"
    look.add_argument("--after", type=int, metavar="ZXID", help=after)
    at = "print the checksum of this transaction"
    look.add_argument("--at", type=int, metavar="ZXID", help=at)
    others = "ask these addresses whether anybody is there"
    look.add_argument("--others", default="", metavar="HOST:PORT,…", help=others)
    narrow = kinds.add_parser("narrow", help="run with some of the voters alone")
    narrow.add_argument("--record", required=True, metavar="JSON")
    kinds.add_parser("leave-out", help="let its voter not start, until it is brought back")
    wipe_ = kinds.add_parser("wipe", help="put its data aside")
    begin = "let it vote though it is empty: its only partner has the tree, and cannot elect alone"
    wipe_.add_argument("--vote", action="store_true", help=begin)
    kinds.add_parser("whole", help="run with all voters again, from the next start on")


def run(args: argparse.Namespace) -> int:
    """Do what was asked; returns 0. Raises UserError, Failure."""
    os.umask(0o022)  # the voter and the guardian are not root, and must read these files
    try:
        return _run(args, ensemble.Places())
    except OSError as error:  # a full disk, say
        raise Failure("ensemble", str(error)) from error


def _run(args: argparse.Namespace, places: Places) -> int:
    if args.what == "look":
        others = [other for other in args.others.split(",") if other]
        print(json.dumps(ensemble.look(places, args.after, args.at, others)))
    elif args.what == "narrow":
        try:
            record = Record.load(args.record)
        except ValueError as error:
            raise UserError("--record", str(error)) from error
        narrow(places, record)
    elif args.what == "leave-out":
        ensemble.leave_out(places)
    elif args.what == "wipe":
        print(json.dumps({"aside": str(wipe(places, args.vote) or "")}))
    else:
        whole(places)
    return 0


def narrow(places: Places, record: Record) -> None:
    """Start the voter anew, with the record's voters alone. Raises UserError, Failure."""
    settings = places.settings()
    number, known = voter(settings), _numbers(settings)
    if number not in record.voters:
        raise UserError("--record", f"this is voter {number}, and not one of {record.voters}")
    if unknown := set(record.voters) - known:
        raise UserError("--record", f"no such voter: {', '.join(map(str, sorted(unknown)))}")
    there = places.record()
    if there is None or there.since != record.since:
        _systemctl("stop", UNIT)
        _say(f"ensemble: its data were copied to {_copy(places) or 'nowhere: there are none'}")
    properties = places.narrowed / PROPERTIES
    textfile.write(properties, narrowed(places, record))
    textfile.write(places.narrowed / RECORD, record.dump())
    textfile.write(
        places.dropin,
        "# Put here by `standfastctl last-stand`, taken away by `standfastctl rejoin`: "
        f"{places.narrowed / RECORD}\n"
        f"[Service]\nEnvironment=PROPERTIES={properties}\n",
    )
    places.left_out.unlink(missing_ok=True)
    _systemctl("daemon-reload")
    _systemctl("restart", "--no-block", UNIT)
    voters = " ".join(map(str, record.voters))
    _say(f"alarm ensemble: ZooKeeper's ensemble is narrowed to the voters {voters}", crit=True)


def narrowed(places: Places, record: Record) -> str:
    """The voter's settings file with the record's voters alone, at their staged addresses: a
    machine that replaces another may have a new one, and no roll runs while this lasts.
    """
    lines = (places.set / PROPERTIES).read_text(encoding="utf-8").splitlines()
    settings, staged = places.settings(), places.set.with_name("staged") / PROPERTIES
    settings |= read_properties(staged) if staged.exists() else {}
    kept = [line for line in lines if not line.startswith("server.")]
    kept += [f"server.{n}={settings[f'server.{n}']}" for n in record.voters]
    since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(record.since))
    head = [
        f"# A last stand since {since}, by {record.by}: the voters that are left, alone.",
        "# `standfastctl rejoin HOST` brings the others back, one at a time, "
        "and removes this file at last.",
        "# A quorum of one must begin an epoch of its own, as any other does.",
        "standaloneEnabled=false",
        "",
    ]
    return "\n".join([*head, *kept]) + "\n"


def wipe(places: Places, vote: bool = False) -> Path | None:
    """Stop the voter and move its data aside. Returns their new folder (the snapshots' folder, if
    snapshots and log are on different disks), or None if it had no data.

    An empty voter does not vote (db.autocreate=false): empty ones could elect an empty tree. With
    `vote` it votes once, which is safe only where every other voter of its ensemble has the tree.
    """
    _systemctl("stop", UNIT)
    # As the gate does: the snapshots first, and each on its own file system.
    to = f"before-rejoin-{time.strftime(STAMP)}"
    moved = [
        put_aside(place, places.home, f"{to}/{place.parent.name}")
        for place in (places.data, places.log)
        if place.exists()
    ]
    if moved:
        os.sync()
        where = " and ".join(map(str, moved))
        _say(f"ensemble: its data were moved to {where}; it gets its leader's")
    if vote:
        word = places.home / "log" / "initialize"  # ZooKeeper removes it as it starts
        word.touch()
        shutil.chown(word, "zookeeper", "zookeeper")
    return moved[0].parent if moved else None


def whole(places: Places) -> None:
    """Remove the record of the narrowing. No restart: the voter runs with all voters already."""
    there = places.record() is not None
    files = (places.dropin, places.narrowed / RECORD, places.narrowed / PROPERTIES)
    for path in (*files, places.left_out):
        path.unlink(missing_ok=True)
    _systemctl("daemon-reload")
    if there:
        _say("over ensemble: ZooKeeper's ensemble is the inventory's again", crit=True)


def _copy(places: Places) -> Path | None:
    """Copy the data (not myid) to a new folder beside them. Returns it; None without data."""
    to = places.home / f"before-last-stand-{time.strftime(STAMP)}"
    for place in (places.data, places.log):
        if place.exists():
            (to / place.parent.name).mkdir(parents=True, exist_ok=True, mode=0o750)
            shutil.copytree(place, to / place.parent.name / place.name)
    if not to.exists():
        return None
    os.sync()
    return to


def _numbers(settings: dict[str, str]) -> set[int]:
    names = (n.removeprefix("server.") for n in settings if n.startswith("server."))
    return {int(name) for name in names if name.isdigit()}


def _say(line: str, crit: bool = False) -> None:
    """Write to the system log: this runs as an operator's command, not as a unit."""
    syslog.openlog("standfast", facility=syslog.LOG_DAEMON)
    syslog.syslog(syslog.LOG_CRIT if crit else syslog.LOG_NOTICE, line)


def _systemctl(*words: str) -> None:
    try:
        subprocess.run(
            ["systemctl", *words], check=True, capture_output=True, text=True, timeout=STOPPED
        )
    except subprocess.CalledProcessError as error:
        raise Failure("systemctl", f"{' '.join(words)}: {error.stderr.strip()}") from error
    except subprocess.TimeoutExpired:
        raise Failure("systemctl", f"{' '.join(words)}: not done in {STOPPED:.0f} s") from None
