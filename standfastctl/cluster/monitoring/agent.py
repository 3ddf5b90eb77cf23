"""The configuration of a server's JMX agent, from the allow-list in beans.yml."""

from __future__ import annotations

from functools import cache
from itertools import product
from pathlib import Path
from typing import Any

import yaml

LABELS = ("topic", "request")  # the keys of a bean's name that tell series apart
Bean = tuple[str, str, float, str]  # its name, the attribute, a factor, and what the metric means


@cache
def beans() -> dict[str, dict[str, Bean]]:
    """The rows of beans.yml, by section and name."""
    text = Path(__file__).with_name("beans.yml").read_text("utf-8")
    return dict(yaml.load(text, yaml.CSafeLoader))


def metrics(section: str) -> dict[str, Bean]:
    """The beans of a section of beans.yml, by their metrics' full names."""
    return {f"{section.partition('-')[0]}_{name}": row for name, row in beans()[section].items()}


def exported(server: str) -> dict[str, Bean]:
    """The beans that a kind of server has, by their metrics' full names."""
    shared = metrics("kafka") if server == "kafka-kraft" else {}
    own = {name: row for name, row in shared.items() if not row[0].startswith("kafka.controller:")}
    return own | metrics(server)


def configuration(server: str) -> dict[str, Any]:
    """What the agent of a server reads, as a tree. `server` is a section of beans.yml."""
    allowed: list[str] = []
    rules = []
    for name, (bean, attribute, factor, means) in exported(server).items():
        domain, _, rest = bean.partition(":")
        keys = dict(part.split("=") for part in rest.split(","))
        choices = ([f"{key}={one}" for one in of.split("|")] for key, of in keys.items())
        allowed += [f"{domain}:{','.join(one)}" for one in product(*choices)]
        groups = ", ".join(f"{key}=({of.replace('*', '[^,>]+')})" for key, of in keys.items())
        rules.append(
            {
                "pattern": f"{domain}<{groups}><>{attribute}:",
                "name": name,
                "help": means,
                "type": "COUNTER" if name.endswith("_total") else "GAUGE",
                "labels": {key: f"${n}" for n, key in enumerate(keys, 1) if key in LABELS},
                "valueFactor": factor,
                "cache": True,  # a bean's name is matched once, not at each scrape
            }
        )
    return {"includeObjectNames": list(dict.fromkeys(allowed)), "rules": rules}
