"""promtool on the rules, on the monitor's configuration, and on the names of our metrics."""

from __future__ import annotations

import math
import re
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from standfast import textfile
from standfast.common.metrics.text import CATALOGUE, Sample, parsed, sample, text
from standfastctl import connect
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.files.templating import as_yaml
from standfastctl.cluster.monitoring.agent import beans, metrics
from standfastctl.cluster.monitoring.dashboards import dashboards
from standfastctl.cluster.monitoring.rules import RAISED, Alarm, alarms, rules
from standfastctl.tasks.monitoring import scrape_config
from standfastd.page import history
from tests.unit.verify_base import ARTIFACTS, lab

PROMTOOL = connect.ROOT / "build/promtool"
# Every value as a text: to YAML 0x9 is a number.
CASES = yaml.load(Path(__file__).with_name("rules.yml").read_text(), yaml.BaseLoader)
MINUTES = 10


def promtool(*words: object, given: str = "") -> str:
    """What it complains of; "" where it ends well."""
    if not PROMTOOL.exists():
        pytest.skip("needs build/promtool: sh setup.sh servers")
    command = [str(word) for word in (PROMTOOL, *words)]
    done = subprocess.run(command, input=given, capture_output=True, text=True, timeout=300)
    return done.stdout + done.stderr if done.returncode else ""


def case(alarm: Alarm) -> dict[str, Any]:
    """An alarm of the machines' own fires its rule; no other does, nor one that is long over."""
    if alarm.rule != RAISED:
        return CASES[alarm.cause]

    def series(of: Alarm, metric: str = "active") -> str:
        return f'standfast_alarm_{metric}{{cause="{re.sub("[A-Z]+", "a.b-c", of.cause)}"}}'

    others = {series(other): "1x9" for other in alarms() if other != alarm}
    ended = {series(alarm): "0x9", series(alarm, "timestamp_seconds"): "-60+0x9"}
    return {"from": 2, "fires": {series(alarm): "0 0 1x7"}, "silent": others | ended}


def trial(alarm: Alarm, series: dict[str, str], firing: range) -> dict[str, Any]:
    """For promtool: with these series the rule fires in these minutes, and in no other."""

    def labelled(short: str) -> str:
        (one,) = parsed(f"{short} 0")
        labels = {"job": "standfast", "cluster": "lab", "host": "kafka1", **one.labels}
        labels |= {"collector": "archive"} if re.search("audit|collector", one.name) else {}
        return one.name + "{" + ",".join(f'{k}="{v}"' for k, v in labels.items()) + "}"

    count = f'count(ALERTS{{alertname="{alarm.name}", alertstate="firing"}}) or vector(0)'
    return {
        "interval": "1m",
        "input_series": [{"series": labelled(name), "values": of} for name, of in series.items()],
        "promql_expr_test": [
            {"expr": count, "eval_time": f"{n}m", "exp_samples": [{"value": int(n in firing)}]}
            for n in range(MINUTES)
        ],
    }


def tried(folder: Path, tree: dict[str, Any], *trials: dict[str, Any]) -> str:
    (folder / "rules.yml").write_text(as_yaml(tree))
    (folder / "test.yml").write_text(as_yaml({"rule_files": ["rules.yml"], "tests": [*trials]}))
    return promtool("test", "rules", folder / "test.yml")


@pytest.mark.parametrize("alarm", alarms(), ids=lambda alarm: alarm.cause)
def test_a_rule_fires_at_its_delay_and_not_at_a_near_miss(alarm: Alarm, tmp_path: Path) -> None:
    of, tree = case(alarm), rules(replace(lab(), metadata=alarm.only or "zookeeper"))
    (group,) = tree["groups"]
    group["rules"] = [rule for rule in group["rules"] if rule["alert"] == alarm.name]
    fires = trial(
        alarm, of["fires"], range(int(of.get("from", 0)) + math.ceil(alarm.holds / 60), MINUTES)
    )
    assert not tried(tmp_path, tree, fires, trial(alarm, of["silent"], range(0)))


def test_an_alarm_that_came_and_went_between_two_scrapes_fires(tmp_path: Path) -> None:
    series = {
        'standfast_alarm_active{cause="last-stand"}': "0x9",
        'standfast_alarm_timestamp_seconds{cause="last-stand"}': "_ _ 110x7",
    }
    assert tried(tmp_path, rules(lab()), trial(alarms()[0], series, range(2, 3))) == ""


def test_one_hosts_stuck_follower_is_down_in_grafana_and_in_the_history(tmp_path: Path) -> None:
    series = {
        "standfast_cluster_state": "0 0 3 0",
        'standfast_cluster_state{host="kafka2"}': "0 3 0 0",
        "standfast_probe_timestamp_seconds": "0+60x3",
        'standfast_broker_unfetched{replica="trades-0"}': "_ _ 1 stale",
    }
    panels = [panel for one in dashboards().values() for panel in one["panels"]]
    asked = [target["expr"] for panel in panels for target in panel["targets"]]
    states = [one.replace("$cluster", "lab") for one in asked if "cluster_state" in one]
    assert states
    expected = [
        {"expr": one, "eval_time": f"{minute}m", "exp_samples": [{"value": rung}]}
        for one in (history.STATE, *states)
        for minute, rung in enumerate((0, 0, 3, 0))
    ]
    test = trial(alarms()[0], series, range(0)) | {"promql_expr_test": expected}
    assert tried(tmp_path, rules(lab()), test) == ""


def test_braces_in_the_runbooks_address_stay_text(tmp_path: Path) -> None:
    url = "https://wiki.example.com/{{x}}/{{{$value}}}"
    tree = rules(replace(lab(), metrics=replace(lab().metrics, runbook=url)))
    (group,) = tree["groups"]
    rule = {**group["rules"][0], "expr": "vector(1)", "for": "0s"}
    group["rules"] = [rule]
    said = {**rule["annotations"], "runbook_url": f"{url}#{alarms()[0].cause}"}
    fired = {"exp_labels": rule["labels"], "exp_annotations": said}
    test = {"eval_time": "1m", "alertname": rule["alert"], "exp_alerts": [fired]}
    assert tried(tmp_path, tree, {"interval": "1m", "alert_rule_test": [test]}) == ""


def test_a_threshold_follows_the_inventory_and_promtool_notices(tmp_path: Path) -> None:
    (alarm,) = (one for one in alarms() if one.cause == "above-promise")
    larger = replace(lab(), promise=replace(lab().promise, bytes_per_day=10**10))
    said = tried(tmp_path, rules(larger), trial(alarm, case(alarm)["fires"], range(4, MINUTES)))
    assert alarm.name in said


def test_prometheus_takes_the_monitors_files_and_those_for_the_sites_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, content in file_sets(lab(), lab().monitors["db1"], ARTIFACTS)[-1].files.items():
        (tmp_path / name).write_text(content)
    monkeypatch.setattr(connect, "cluster", lab)
    for name in ("own.yml", "standfast-lab.rules.yml"):
        scrape_config.main(only_rules="rules" in name)
        (tmp_path / name).write_text(capsys.readouterr().out)
    assert promtool("check", "config", tmp_path / "prometheus.yml", tmp_path / "own.yml") == ""


def test_every_name_follows_prometheus_conventions() -> None:
    own = [sample(name, 1) for of in textfile.toml(CATALOGUE).values() for name in of]
    means = {name: row[3] for who in beans() for name, row in metrics(who).items()}
    given = text(own) + text((Sample(name, 1, {}) for name in means), means)
    assert promtool("check", "metrics", given=given) == ""
    assert promtool("check", "metrics", given=given.replace("_seconds", "_ms"))
