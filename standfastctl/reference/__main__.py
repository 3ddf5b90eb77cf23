"""Regenerate every generated file of a checkout: `python -m standfastctl.reference`."""

from __future__ import annotations

import json
import sys
from pathlib import Path

from standfastctl.cluster.monitoring import pages as monitoring
from standfastctl.cluster.settings import pages as settings
from standfastctl.paths import HOME, INSTALLED
from standfastctl.reference import commands_page, inventory_page
from standfastctl.reference.schema import for_editors, schema


def files() -> dict[Path, str]:
    """Return the text that each generated file should have."""
    inventory = schema()
    return {
        HOME / "inventory/schema.json": json.dumps(for_editors(inventory), indent=1) + "\n",
        HOME / "docs/reference/inventory.md": inventory_page.text(inventory),
        HOME / "docs/reference/commands.md": commands_page.text(),
        settings.TARGET: settings.text(),
        **monitoring.files(),
    }


if __name__ == "__main__":
    if INSTALLED:
        sys.exit("standfast: this regenerates a checkout's docs; run it in a clone")
    for path, text in files().items():
        if not path.exists() or path.read_text("utf-8") != text:
            path.write_text(text, "utf-8")
            print(f"wrote {path.relative_to(HOME)}")
