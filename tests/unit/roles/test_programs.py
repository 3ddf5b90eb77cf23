"""A deploy links a machine's programs, and fits its Python tree and apt's files to the machine."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import DeployError

import roles
from roles import base
from roles.archives.operations import is_there
from roles.base.operations import installing, linking
from roles.sets.operations import bring_up
from standfastctl.cluster.files import layout
from standfastctl.cluster.files.render import Artifact
from standfastctl.cluster.health.services import links
from standfastctl.paths import HOME
from tests.unit.system_base import bare, shell
from tests.unit.verify_base import lab, machine, sets


def test_a_machine_that_lacks_a_program_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(base, "host", SimpleNamespace(name="kafka1"))
    monkeypatch.setattr(base, "cluster", lab)
    monkeypatch.setattr(roles, "once", lambda *_: bare("debian", "bookworm"))
    base.refuse()
    monkeypatch.setattr(roles, "once", lambda *_: bare("rhel"))
    with pytest.raises(DeployError, match=r"(?s)no host was changed.*Java 17 or.*dnf install"):
        base.refuse()


def test_a_link_is_moved_only_to_a_program_that_is_there(tmp_path: Path) -> None:
    def link(to: str) -> int:
        command = linking({"java": to}).replace(layout.PROGRAMS, str(tmp_path))
        return shell(command, tmp_path).returncode

    assert (link("/bin/true"), link("/bin/sh"), link("/no/such java")) == (0, 0, 1)
    assert [(p.name, p.readlink()) for p in tmp_path.glob("bin/*")] == [("java", Path("/bin/sh"))]


def test_a_failed_installation_names_the_packages(tmp_path: Path) -> None:
    done = shell(installing(["nftables"]), tmp_path, **{"apt-get": "echo E: no mirror; exit 100"})
    assert done.returncode == 1
    assert "E: no mirror" in done.stderr and "apt could not install nftables" in done.stderr


def test_a_tree_for_another_python_is_unpacked_again() -> None:
    tree, jars = Artifact("/opt/standfast/host/a"), Artifact("/opt/standfast/kafka/b")
    there = {tree.path, f"{tree.path}/.cp311", jars.path}
    assert is_there(tree, there, "3.11") and is_there(jars, there, "3.13")
    assert not is_there(tree, there, "3.13")


def test_apts_files_are_linked_only_where_apt_is() -> None:
    files, seen = next(s for s in sets("kafka1") if s.service == "base"), machine()
    apts = (layout.APT_CONF, layout.NEEDRESTART)
    other = replace(seen, links={p: to for p, to in seen.links.items() if p not in apts})
    assert bring_up(files, other) == links([files], other) == []
    debian = replace(seen, links={**seen.links, layout.APT_CONF: None})
    assert layout.APT_CONF in " ".join(bring_up(files, debian))
    assert len(links([files], debian)) == 1


def test_no_unit_names_a_program_that_lies_elsewhere_on_other_systems() -> None:
    texts = "".join(path.read_text() for path in (HOME / "templates").rglob("*.j2"))
    for program in ("/usr/bin/java", "/usr/bin/python", "/usr/bin/prometheus", "/usr/sbin/nft"):
        assert program not in texts
