"""The inventory's `roles`."""

from dataclasses import replace

import pytest

from tests.unit.inventory_base import loaded, problems


def test_roles_load_without_their_files_and_find_their_machines(tmp_path):
    roles = "roles: {a: {secrets: {key: missing}}, b: {machines: [witnesses, kafka2, witness1]}}"
    cluster = replace(loaded(tmp_path, roles), without=frozenset({"kafka3"}))
    assert cluster.roles_on(cluster.machines) == {
        "a": ["kafka1", "kafka2"],
        "b": ["witness1", "witness2", "kafka2"],
    }
    assert cluster.roles_on(["kafka1"]) == {"a": ["kafka1"]}


@pytest.mark.parametrize(
    ("entry", "place"),
    [
        ("a: {machines: [host]}", "roles.a.machines"),
        ("a: {machines: []}", "roles.a.machines"),
        ("a: {path: ../a}", "roles.a.path"),
        ("a: {path: .}", "roles.a.path"),
        ("../a: {}", "roles.../a"),
        ("a: {vars: {x: 1}, secrets: {x: f}}", "roles.a.vars.x"),
        ("a: {vars: {name: x}}", "roles.a"),
        ("a: {vars: {ssh_port: 2222}}", "roles.a"),
    ],
)
def test_a_mistake_is_named_by_its_place(entry, place, tmp_path):
    (problem,) = problems(tmp_path, f"roles: {{{entry}}}")
    assert problem.startswith(f"{place}: ")
