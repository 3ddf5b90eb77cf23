"""Deploying, against Ansible and the floor: onto bare hosts, once more, and with a change.

    python -m bench.deploy [--rounds 3] [--round-trip 0 20] [--change]

Each turn has three new hosts. It ends with 1 where Ansible leaves other files or services on them
than Standfast does, or where a second run changes something.
"""

from __future__ import annotations

import shlex
import sys
from collections import defaultdict
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial

from bench import ansible, contest
from bench.contest import Figures, Rounds
from bench.labs import Site
from bench.relay import far
from standfastctl.cluster.roll.commands import sh
from standfastctl.drills import deploys

OURS, PLAIN, FLOOR = (
    "Standfast",
    "Standfast without TLS and firewall",
    "floor: apt and tar over ssh",
)
ANSIBLE, MITOGEN = "Ansible with pipelining", "Ansible with Mitogen"
LABELS = {
    "deploy-cold": "first deploy",
    "deploy-again": "no change",
    "deploy-change": "one setting, rolled",
    "deploy-cold-20ms": "first deploy, 20 ms away",
    "deploy-again-20ms": "no change, 20 ms away",
}
AGAIN = 7  # second runs in a turn; of Ansible's, which take far longer, one


def main() -> int:
    """Measure, and publish after each round."""
    parser = contest.parser("deploy", __doc__, rounds=3)
    parser.add_argument("--round-trip", type=int, nargs="+", default=[0, 20], metavar="MS")
    parser.add_argument(
        "--change", action="store_true", help="only Standfast and Mitogen; publish only the change"
    )
    args = parser.parse_args()
    found: dict[str, Rounds] = defaultdict(dict)
    for number in range(args.rounds):
        for delay in [0] if args.change else args.round_trip:
            names = [OURS, ANSIBLE, MITOGEN, FLOOR, *([] if delay else [PLAIN])]
            names = [OURS, MITOGEN] if args.change else names
            left: list[set[str]] = []
            for name in names[:: -1 if number % 2 else 1]:
                site = Site(0, tls=name != PLAIN)
                with site.bare(), far(site, delay / 1000) if delay else nullcontext():
                    turn(site, name, f"-{delay}ms" if delay else "", found, left)
            for what, rounds in found.items():
                if what == "change" or not args.change:
                    contest.keep(f"deploy-{what}", rounds, against=OURS)
            contest.publish_summary("deploy", LABELS)
    return 0


def turn(site: Site, name: str, line: str, found: dict[str, Rounds], left: list[set[str]]) -> None:
    """One contestant on bare hosts. `line` names a long one; `left` has what others left on theirs,
    and gets this one's. Raises OSError.
    """

    def measure(what: str, run: Callable[[], float]) -> None:
        def timed() -> Figures:
            return {"seconds": run()}

        contest.turn(found[what + line], name, timed, what + line)

    def deploy(changes: bool = True) -> float:
        seconds, changed = ansible.play(site, name == MITOGEN) if theirs else _ours(site)
        if bool(changed) != changes:
            raise OSError(f"{name} made {changed} changes: see {site.folder}/said")
        return seconds

    theirs = name in (ANSIBLE, MITOGEN)
    site.make_no_archives()
    measure("cold", partial(_floor, site, bare=True) if name == FLOOR else deploy)
    if name == PLAIN:
        return
    for _ in range(1 if theirs else AGAIN):
        measure("again", partial(_floor, site) if name == FLOOR else partial(deploy, changes=False))
    if name == FLOOR:
        return
    left.append(ansible.outcome(site))
    if differs := left[0] ^ left[-1]:
        raise OSError("\n".join([f"{name} leaves something else:", *sorted(differs)[:20]]))
    if not line:  # a roll asks the servers themselves, and those are not far away
        site.change_a_setting()
        measure("change", lambda: deploy() + (0 if theirs else site.run("fab", "roll", "--yes")))


def _ours(site: Site) -> tuple[float, int]:
    done = deploys.deploy(site.cluster.path)
    (site.folder / "said").write_text(done.text)
    if done.code or done.changes is None:
        raise OSError(f"the deploy failed: {done.last_words}")
    return done.seconds, done.changes


def _floor(site: Site, bare: bool = False) -> float:
    """The packages and the bytes alone, over one connection to each host; nothing is started. Where
    they are there, a log-in.
    """
    jobs = []
    for name, of in ansible.variables(site).items():
        ssh = f"ssh -F {site.cluster.ssh.config} {name}"
        apt = "DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends"
        mask = "systemctl mask --no-reload prometheus-node-exporter"
        packages = sh(mask, "apt-get update", " ".join([apt, *of["packages"]]))
        steps = [
            f"{ssh} sudo {shlex.quote(packages)}",
            *(f"{ssh} sudo tar -xC /opt < {one['tar']}" for one in of["archives"]),
            f"tar -cC {of['files']} . | {ssh} sudo tar -xC /opt",
            f"{ssh} sync",
        ]
        jobs.append(" && ".join(steps) if bare else f"{ssh} -S none sudo true")
    begin = [f"({job}) & job{n}=$!" for n, job in enumerate(jobs)]
    script = site.folder / "floor.sh"
    script.write_text("\n".join([*begin, *(f"wait $job{n}" for n in range(len(jobs)))]))
    return site.run("/bin/sh", "-e", str(script))


if __name__ == "__main__":
    sys.exit(main())
