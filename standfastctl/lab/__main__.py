"""The lab's commands: `python -m standfastctl.lab COMMAND`, in the project folder."""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import asdict

from standfastctl.lab import nat
from standfastctl.lab.image import SUITES
from standfastctl.lab.machine import Lab, LabError
from standfastctl.lab.shell import Usage
from standfastctl.lab.status import table

COMMANDS = {
    "up": "bring every host up; those that run are left alone",
    "down": "end every host and remove all traces, disks included",
    "save": "keep the lab as it is now, under a name",
    "restore": "put a lab that was saved in the place of what there is",
    "status": "show what each host is like",
    "check": "say what this machine lacks for a lab",
    "boot": "switch hosts on",
    "power-off": "switch hosts off in order",
    "reboot": "switch hosts off in order and on again",
    "kill": "hosts die silently: link down, then every process at once",
    "cut": "cut the power: like kill, and what was not flushed is lost",
    "replace": "put a new, bare machine in a host's place, with another host key",
    "freeze": "stop every process of a host where it stands",
    "thaw": "let a frozen host go on",
    "link-down": "pull a host's cable",
    "link-up": "put a host's cable back",
    "delay": "lengthen the round trip between the control node and the hosts",
    "ssh": "log in to a host, or run a command there",
    "exec": "run a command in the controller's network namespace",
    "outside": "run a command behind a NAT that leads to the hosts' `external` addresses",
}
ON_HOSTS = ("boot", "power-off", "reboot", "kill", "cut", "replace", "freeze", "thaw", "link-down",
            "link-up")  # fmt: skip


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command; return its exit code."""
    parser = argparse.ArgumentParser(prog="python -m standfastctl.lab", description=__doc__)
    parser.add_argument(
        "--inventory",
        default=os.environ.get("INVENTORY", "inventory/lab.yml"),
        help="the inventory that names the lab (default: $INVENTORY, then inventory/lab.yml)",
    )
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    for name, text in COMMANDS.items():
        command = commands.add_parser(name, help=text, description=text)
        if name == "up":
            command.add_argument("--suite", help=f"{' or '.join(SUITES)} (default: $SUITE)")
            others = "only these hosts begin bare; the others have Java and Python (default: all)"
            command.add_argument("--bare", nargs="*", metavar="HOST", help=others)
        elif name in ("save", "restore"):
            command.add_argument("name", nargs="?", default="deployed", help="default: deployed")
        elif name == "status":
            command.add_argument("--json", action="store_true", help="for programs")
        elif name == "delay":
            command.add_argument("milliseconds", type=int, metavar="MS", help="0 ends the delay")
        elif name in ON_HOSTS:
            command.add_argument("hosts", nargs="+", metavar="HOST")
        elif name == "ssh":
            command.add_argument("host", metavar="HOST")
        if name in ("ssh", "exec", "outside"):
            command.add_argument("arguments", nargs=argparse.REMAINDER, metavar="CMD")
    options = parser.parse_args(arguments)
    try:
        return _run(options)
    except LabError as error:
        print(f"standfast: {error}", file=sys.stderr)
        return error.exit_code
    except OSError as error:
        print(f"standfast: lab: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print(
            "standfast: lab: interrupted; `up` goes on from here, `down` cleans up", file=sys.stderr
        )
        return 130


def _run(options: argparse.Namespace) -> int:
    lab = Lab.load(options.inventory, say=lambda line: print(f"  {line}", flush=True))
    match options.command:
        case "status":
            return _status(lab, options.json)
        case "ssh":
            return lab.ssh(options.host, options.arguments)
        case "exec" | "outside" as where:
            words = options.arguments[options.arguments[:1] == ["--"] :]
            if not words:
                raise Usage(where, f"needs a command: `{where} -- ping 198.18.0.11`")
            if where == "exec":
                return subprocess.run(lab.command(*words), check=False).returncode
            nat.build(lab.plan)
            return subprocess.run(nat.command(lab.plan, *words), check=False).returncode
    names = getattr(options, "hosts", [])
    for name in names:
        lab.plan.machine(name)
    print(
        f"lab {lab.plan.name} ({lab.plan.source}): {' '.join([options.command, *names])}",
        flush=True,
    )
    began = time.monotonic()
    if options.command == "up":
        lab.up(options.suite, options.bare)
    elif options.command in ("save", "restore"):
        getattr(lab, options.command)(options.name)
    elif options.command == "delay":
        lab.delay(options.milliseconds)
    elif options.command in ("kill", "cut"):
        getattr(lab, options.command)(*names)
    elif names:
        for name in names:
            getattr(lab, options.command.replace("-", "_"))(name)
    else:
        getattr(lab, options.command)()
    print(f"  done in {time.monotonic() - began:.1f} s")
    return 0


def _status(lab: Lab, as_json: bool) -> int:
    statuses = lab.status()
    if as_json:
        print(json.dumps([asdict(status) for status in statuses], indent=2))
        return 0
    print(f"lab {lab.plan.name} ({lab.plan.source})")
    print("\n".join(table(statuses)))
    return 0


if __name__ == "__main__":
    sys.exit(main())
