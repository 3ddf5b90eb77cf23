"""Grafana's dashboards, from dashboards.yml."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import yaml

from standfastctl.cluster.monitoring.rules import STREAM, selector

SOURCE = {"type": "prometheus", "uid": "${source}"}
WIDTH, LOW, HIGH = 24, 4, 8  # in Grafana's grid: the page, a figure, a plot
RUNGS = {"full": "green", "degraded": "yellow", "last stand": "orange", "down": "red"}
EVENTS = 'standfast_event_timestamp_seconds{@, kind=~"deploy|change|fault|alarm"} * 1000'


def dashboards() -> dict[str, dict[str, Any]]:
    """Return each dashboard as Grafana imports it, by name."""
    described = yaml.load(Path(__file__).with_suffix(".yml").read_bytes(), yaml.CSafeLoader)
    return {name: _dashboard(name, panels) for name, panels in described.items()}


def _dashboard(name: str, panels: dict[str, list[str]]) -> dict[str, Any]:
    figures = [title for title, (_, legend, _) in panels.items() if not legend]
    plots = [title for title in panels if title not in figures]
    wide, half, top = WIDTH // max(1, len(figures)), WIDTH // 2, LOW if figures else 0
    places = {title: (n * wide, 0, wide, LOW) for n, title in enumerate(figures)}
    places |= {t: (n % 2 * half, top + n // 2 * HIGH, half, HIGH) for n, t in enumerate(plots)}
    source = {"name": "source", "type": "datasource", "query": "prometheus"}
    names = 'label_values(up{job="standfast"}, cluster)'
    cluster = {"name": "cluster", "type": "query", "query": names, "refresh": 1}
    events = {
        "name": "events", "enable": True, "iconColor": "purple", "expr": _expression(EVENTS),
        "useValueForTime": True, "titleFormat": "{{kind}} on {{host}}",
        "textFormat": "{{sentence}}",
    }  # fmt: skip
    return {
        "uid": f"standfast-{name}",
        "title": f"Standfast: {name}",
        "tags": ["standfast"],
        "schemaVersion": 36,
        "refresh": "30s",
        "graphTooltip": 1,
        "time": {"from": "now-6h", "to": "now"},
        "links": [{"type": "dashboards", "tags": ["standfast"], "includeVars": True}],
        "templating": {"list": [source, {**cluster, "datasource": SOURCE}]},
        "annotations": {"list": [{**events, "datasource": SOURCE}]},
        "panels": [
            {"id": n, "title": title, "gridPos": dict(zip("xywh", at, strict=True))}
            | _panel(*panels[title])
            for n, (title, at) in enumerate(places.items(), 1)
        ],
    }


def _panel(unit: str, legend: str, expression: str) -> dict[str, Any]:
    """Build a panel. Two units are ours: "rung" is the cluster's state, "wrong" counts faults."""
    steps: list[dict[str, Any]] = [{"color": "text", "value": None}]
    steps += [{"color": "red", "value": 1}] if unit == "wrong" else []
    shown: dict[str, Any] = {"thresholds": {"mode": "absolute", "steps": steps}}
    if unit == "rung":
        words = {str(n): {"text": word, "color": RUNGS[word]} for n, word in enumerate(RUNGS)}
        shown["mappings"] = [{"type": "value", "options": words}]
    elif unit != "wrong":
        shown["unit"] = unit
    # A figure is an instant query: an old value must not stand in for a missing one.
    asked = {"expr": _expression(expression), "legendFormat": legend, "instant": not legend}
    return {
        "type": "timeseries" if legend else "stat",
        "datasource": SOURCE,
        "fieldConfig": {"defaults": shown, "overrides": []},
        "targets": [{"refId": "A", **asked}],
    }


def _expression(short: str) -> str:
    whole = short.replace("[@]", "[$__rate_interval]").replace("$stream", STREAM)
    return whole.replace("@", selector("$cluster"))
