"""Do the rules keep silent? A healthy stream on the lab, with deploys and rolls of all servers.

Exits with 0 where no rule fired and every record is there. It needs a lab that no drill has harmed.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from pathlib import Path

import yaml

from drills import monitor
from standfastctl import connect
from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.sizes import parse_heap
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import roll
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import Overdue
from standfastctl.errors import CommandError, UsageError, ending

RATE = 30.0  # records a second: within what the lab promises for a day


def main() -> int:
    """Run it; returns the exit code."""
    parser = argparse.ArgumentParser(prog="python -m drills.quiet", description=__doc__)
    parser.add_argument("--minutes", type=float, default=60, help="in all (default: 60)")
    parser.add_argument("--rest", type=float, default=2, help="minutes after a roll (default: 2)")
    args = parser.parse_args()
    cluster = connect.begin("a quiet hour on")
    if not (cluster.is_lab and cluster.monitors):
        raise UsageError(f"{cluster.path.name}: is no lab with a monitor")
    try:
        with tempfile.TemporaryDirectory() as folder:
            wrong = quiet(cluster, Path(folder), 60 * args.minutes, 60 * args.rest)
    except (OSError, Overdue) as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt as error:
        error.add_note("`standfastctl deploy` and `standfastctl roll` put the lab back")
        raise
    print("\n".join(wrong) or "no rule fired, and every record is there")
    return 1 if wrong else 0


def quiet(cluster: Cluster, folder: Path, seconds: float, rest: float) -> list[str]:
    """Deploy and roll other heap sizes in and out for `seconds`. Returns what was wrong."""
    tree = merged(cluster.path).tree
    tree["kafka"]["heap"] = "400M"
    section = cluster.quorum.service.removeprefix("kafka-")
    tree.setdefault(section, {})["heap"] = f"{parse_heap(cluster.quorum.heap) // 2**20 + 4}M"
    (changed := folder / "changed.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    began = time.time()
    with Stream(cluster, folder, rate=RATE, name="quiet") as stream:
        stream.start()
        while time.time() < began + seconds:
            for inventory in (changed, cluster.path):
                if (done := deploy(inventory)).code or (rolled := roll(inventory)).code:
                    raise OSError(done.last_words if done.code else rolled.text)
                print(f"{(time.time() - began) / 60:.0f} min: deployed and rolled", flush=True)
                time.sleep(max(0, min(rest, began + seconds - time.time())))
        monitor.shows(cluster, "full")  # proves that the monitor was watching
        stream.stop()
        fired = monitor.fired(cluster, began).items()
        wrong = [f"{cause} fired after {at - began:.0f} s" for cause, at in fired]
        return wrong + stream.result().problems()


if __name__ == "__main__":
    with ending(""):
        sys.exit(main())
