"""Generate docs/runbook.md, docs/metrics.md and dashboards/ from their tables."""

from __future__ import annotations

import json
import tomllib
from pathlib import Path

from standfastctl.cluster.monitoring.agent import beans
from standfastctl.cluster.monitoring.dashboards import dashboards
from standfastctl.cluster.monitoring.rules import alarms
from standfastctl.paths import HOME

CATALOGUE = HOME / "consumers/standfast/metrics/catalogue.toml"
RUNBOOK = """\
# Runbook: an alarm at a time

`python -m cluster.monitoring` writes this page from `cluster/alarms.yml`. Capitals in a cause stand
for a name. Whatever the alarm: `standfastctl status` says how the cluster is now, and
`standfastctl timeline` how it came to that. [Who is told, and how often](operations.md#alarms).
"""
METRICS = """\
# Metrics

`python -m cluster.monitoring` writes this page. Prometheus adds the labels `cluster` and `host`.
Beside these there are node_exporter's own (`node_*`), and heap, garbage collection, CPU, open files
and deadlocks of each JVM (`jvm_*`, by `server`). [How they get there](monitoring.md).
"""


def runbook() -> str:
    """A section for each alarm."""
    sections = (
        f"\n## {one.cause}\n\n"
        f"- **It means**: {one.means}.\n"
        f"- **What to do**: {one.do}\n"
        f"- **Raised** by: {one.by}. After: {one.after}. Rule: `{one.name}`, {one.severity}.\n"
        for one in alarms()
    )
    return RUNBOOK + "".join(sections)


def metrics() -> str:
    """A table for each program that has metrics."""
    own = tomllib.loads(CATALOGUE.read_text("utf-8"))
    tables = {who: {f"standfast_{n}": means for n, means in of.items()} for who, of in own.items()}
    tables |= {who: {f"{who}_{n}": row[3] for n, row in of.items()} for who, of in beans().items()}
    return METRICS + "".join(
        f"\n## {who}\n\n| Metric | Means |\n|---|---|\n"
        + "".join(f"| `{name}` | {means} |\n" for name, means in rows.items())
        for who, rows in tables.items()
    )


def files() -> dict[Path, str]:
    """The text of each file."""
    found = {HOME / "docs/runbook.md": runbook(), HOME / "docs/metrics.md": metrics()}
    for name, dashboard in dashboards().items():
        found[HOME / f"dashboards/{name}.json"] = json.dumps(dashboard, indent=1) + "\n"
    return found


if __name__ == "__main__":
    for path, text in files().items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, "utf-8")
