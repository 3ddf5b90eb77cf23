"""What is said of the packages' known holes, and the list of all parts."""

from __future__ import annotations

from typing import Any

import pytest

from standfastctl.archives.audit import holes
from standfastctl.archives.errors import BuildError
from standfastctl.archives.jars import read_lock
from standfastctl.archives.parts import component

GOOD = {"name": "kazoo", "version": "2.11.0", "vulns": []}
HOLE = {"id": "PYSEC-2026-1", "fix_versions": ["2.11.1"], "aliases": [], "description": "…"}
UNTOLD = {"name": "rich", "skip_reason": "Dependency not found on PyPI and could not be audited"}


def answer(*packages: Any) -> dict[str, Any]:
    return {"dependencies": list(packages), "fixes": []}


def test_each_hole_is_told_with_what_mends_it() -> None:
    assert holes(answer(GOOD)) == []
    found = holes(answer(GOOD, {**GOOD, "vulns": [HOLE, {**HOLE, "fix_versions": []}]}))
    assert found == [
        "kazoo 2.11.0: PYSEC-2026-1 (mended in 2.11.1)",
        "kazoo 2.11.0: PYSEC-2026-1 (mended in no version yet)",
    ]


def test_a_database_that_was_not_reached_finds_no_hole_and_is_no_good_news() -> None:
    """As pip-audit answers it, ending with 0."""
    with pytest.raises(BuildError, match="told nothing of 1 of 2 packages"):
        holes(answer(GOOD, UNTOLD))


def test_every_jar_is_a_part_with_its_checksum() -> None:
    jars = [jar for of in read_lock().values() for jar in of.values()]
    found = [component(jar) for jar in jars]
    assert all(
        one["hashes"][0]["content"] == jar.sha256 for one, jar in zip(found, jars, strict=True)
    )
    assert "pkg:maven/org.apache.zookeeper/zookeeper@3.9.7" in {one["purl"] for one in found}
