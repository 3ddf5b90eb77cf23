"""`standfastctl support`: one archive for whoever is asked for help, with the secrets taken out.

It has no record of the stream, no key, and no file that only its service may read.
"""

from __future__ import annotations

import json
import os
import sys
import tarfile
import time
from dataclasses import asdict
from pathlib import Path

from standfastctl import connect
from standfastctl.cluster.files.layout import ALERTS, GUARDED, ROLLS, SETS
from standfastctl.cluster.files.program import GONE
from standfastctl.cluster.files.templating import as_yaml
from standfastctl.cluster.inventory import extend
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.errors import CommandError, UsageError
from standfastctl.paths import PROJECT
from standfastctl.tasks import lock
from standfastctl.tasks.backup.archive import MODE, tar_of
from standfastctl.tasks.monitoring import gather, redact, timeline
from standfastctl.tasks.status import status
from standfastd.page import draw
from standfastd.page.sight import Sight
from standfastd.timeline.events import merged

SECONDS = 180.0  # for one command on a machine
LINES = 200_000  # of a machine's journal: the latest
UNITS = "-u 'kafka*' -u zookeeper -u 'standfast-*' -u 'consumer-*'"
JOURNAL = "journalctl --quiet --no-pager --utc --output=short-iso-precise"
# Print the files that Standfast rendered. Those of a script may have any name but these four, so a
# consumer's set, which the inventory may have dropped since, is told by its unit.
FILES = r"""
for set in {sets}/*/current; do
  unit="consumer-$(basename "${{set%/*}}").service"
  names='(consumer|producer)\.properties|collector\.toml'
  if [ -e "$set/$unit" ]; then names="$names|$unit"; else
    names="$names|[^/]*\.(service|nft)|(server|zookeeper|controller)\.properties"
    names="$names|(probe|guardian|topics)\.toml"
  fi
  find "$set/" -maxdepth 1 -regextype egrep -regex ".*/($names)" -perm -o=r \
    -exec tail -v -n +1 {{}} +
done"""
ABOUT = f"""
Begin with page.html, or with timeline.txt. status.json is from `standfastctl status --json`.
Each machine's folder has the last {LINES:,} lines of its services (journal.log), the kernel's
warnings, its settings (files.txt), the notes of rolls, guardian and alarms, and its metrics.
{GONE} stands where a secret was.
"""


def commands(since: float) -> dict[str, str]:
    """Return the commands to run on each machine, by the archive's file for their output."""
    journal = f"{JOURNAL} --since=@{since:.0f}"
    return {
        "journal.log": f"{journal} {UNITS} | tail -n {LINES}",
        "kernel.log": f"{journal} --priority=warning _TRANSPORT=kernel | tail -n {LINES}",
        "files.txt": FILES.format(sets=SETS),
        "notes.txt": f"tail -v -n 1000 {ROLLS} {GUARDED} {ALERTS} 2>/dev/null; true",
        "metrics.prom": gather.METRICS,
        "machine.txt": "exec 2>&1; set -x; cat /etc/os-release /proc/loadavg /proc/meminfo;"
        " uname -a; df -h; timedatectl; ss -ltnp; systemctl list-units -t service; true",
    }


def main(since: str, into: str) -> int:
    """Write the archive, and print its path. Return 0 even if machines are dead: the archive names
    them. Raises CommandError if no archive can be made.
    """
    began = gather.moment(since)
    cluster = connect.begin("support archive of")
    name = f"support-{cluster.name}-{time.strftime('%Y%m%d-%H%M%S')}"
    path = Path(into) if into else PROJECT / "build" / f"{name}.tar.gz"
    if not _may_be_replaced(path):
        raise UsageError(f"{path} is no support archive, and stays; name another: --into")
    try:
        secrets = redact.known(cluster)
    except OSError as error:
        raise CommandError(f"{error}\na secret that is not known cannot be taken out") from None
    parts = {
        f"{name}/{file}": text.encode() for file, text in texts(cluster, began, secrets).items()
    }
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(path, "wb", opener=lambda at, how: os.open(at, how, MODE)) as file:
            if path.is_file():  # one that was there has kept its mode; not so /dev/stdout
                os.fchmod(file.fileno(), MODE)
            file.write(tar_of(parts, time.time()))
    except OSError as error:
        raise CommandError(f"{path}: {error.strerror}; name another: --into") from None
    print(path)
    look = "it has names, addresses and what your own scripts logged: read it before you send it"
    print(f"standfast: {look}", file=sys.stderr)
    return 0


def _may_be_replaced(path: Path) -> bool:
    """Whether there is no file, an empty one as mktemp makes, or an earlier support archive."""
    try:
        if not path.is_file() or not path.stat().st_size:
            return True
        with tarfile.open(path) as tar:
            return bool((first := tar.next()) and first.name.startswith("support-"))
    except OSError, EOFError, tarfile.TarError:
        return False


def texts(cluster: Cluster, since: float, secrets: set[str]) -> dict[str, str]:
    """The archive's files by name, without the secrets."""
    found: dict[str, str] = {}

    def ask(name: str) -> None:
        for file, command in commands(since).items():
            done = connect.ended(cluster, name, sh(command), SECONDS)
            found[f"{name}/{file}"] = redact.redacted(done.stdout + done.stderr, secrets)

    seen = status.as_object(status.look(cluster, *status.rendered(cluster)))
    sight = Sight.of(redact.in_tree(asdict(gather.sight(cluster, since)), secrets))
    failed = (str(why) for why in connect.each(cluster.managed, ask).values() if why)
    unread = [f"not read: {why}" for why in dict.fromkeys((*sight.complaints, *failed))]
    for line in unread:
        print(f"standfast: {line}", file=sys.stderr)
    about = [f"{cluster.name}, {lock.revision()}, by {lock.me()}", seen["headline"]]
    lines = timeline.lines(cluster, merged(sight.events))
    inventory = extend.merged(cluster.path).tree  # a comment may hold anything
    return {
        "README.txt": redact.redacted("\n".join([*about, *unread, ABOUT]), secrets),
        "page.html": draw.page(gather.config(cluster), sight),
        "timeline.txt": "".join(f"{line.plain}\n" for line in lines),
        "status.json": json.dumps(redact.in_tree(seen, secrets), indent=1),
        "inventory.yml": redact.redacted(as_yaml(redact.in_tree(inventory, secrets)), secrets),
        **dict(sorted(found.items())),
    }
