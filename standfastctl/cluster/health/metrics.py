"""Whether every machine has its metrics, and a monitor has all of them."""

from __future__ import annotations

from collections.abc import Collection

from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import UNITS, Cluster

# For each service with metrics, one metric that it always exports.
SIGNS = {
    "probe": "standfast_probe_timestamp_seconds",
    "alert": "standfast_alarms_untold",
    "guardian": "standfast_guardian_informed",
    "offsite": "standfast_offsite_timestamp_seconds",
    "relay": "standfast_spool_waiting_records",
}


def served(cluster: Cluster, name: str, running: Collection[str], text: str) -> list[Finding]:
    """Return a finding for each `running` unit whose metrics node_exporter's `text` lacks."""
    agents = cluster.agents(name) if UNITS["probe"] in running else {}  # the probe reads them
    signs = SIGNS | {of: f'standfast_agent_up{{server="{of}"}} 1' for of in agents}
    if not cluster.offsite:  # a consumer may have that name
        del signs["offsite"]
    signs |= {c: f'standfast_collector_sink_up{{collector="{c}"}}' for c in cluster.with_sinks}
    signs["metrics"] = "node_textfile_scrape_error 0"
    return [
        Finding(
            f"metrics of {service}",
            signs[service],
            "none",
            f"journalctl -u {unit}; standfastctl plan",
        )
        for service, unit in cluster.units(name).items()
        if service in signs and unit in running and f"\n{signs[service]}" not in text
    ]


def scraped(cluster: Cluster, up: Collection[str]) -> list[Finding]:
    """Return a finding for each machine that is not in `up`, the machines a monitor scrapes."""
    look = f"journalctl -u {UNITS['metrics']} there; Prometheus' own page /classic/targets"
    return [
        Finding(name, "scraped", "not", look)
        for name in cluster.there(cluster.scraped)
        if name not in up
    ]
