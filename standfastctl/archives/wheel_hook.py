"""Hatchling's build hook: adds the root's files that pyproject.toml lists under `home`.

A plain `force-include` would copy them into an editable install as well.
"""

from __future__ import annotations

from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class Home(BuildHookInterface[Any]):
    """Puts them below standfastctl/home/ in a wheel, and in their own place in an sdist."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version != "editable":
            below = "standfastctl/home/" if self.target_name == "wheel" else ""
            build_data["force_include"] |= {path: below + path for path in self.config["home"]}
