"""The pages: each link to a file, or to a heading, leads somewhere."""

from __future__ import annotations

import re
from pathlib import Path

from standfastctl import connect

PAGES = [*connect.ROOT.glob("*.md"), *connect.ROOT.glob("docs/*.md")]


def headings(page: Path) -> set[str]:
    """The anchors of a page's headings, as a forge makes them."""
    text = re.sub(r"```.*?```", "", page.read_text(), flags=re.DOTALL)
    found = re.findall(r"^#+ (.+)$", text, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.strip().lower()).replace(" ", "-") for heading in found}


def test_every_link_leads_somewhere() -> None:
    dead = []
    for page in PAGES:
        for link in re.findall(r"\]\(([^)\s]+)\)", page.read_text()):
            name, _, anchor = link.partition("#")
            at = page.parent / name if name else page
            if "://" not in link and (
                not at.exists() or (anchor and at.suffix == ".md" and anchor not in headings(at))
            ):
                dead.append(f"{page.name}: {link}")
    assert not dead
