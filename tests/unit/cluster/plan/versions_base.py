"""A KRaft cluster between two metadata versions."""

from dataclasses import replace
from functools import cache

from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.model import Controller
from tests.unit import kraft_lab_base
from tests.unit.cluster.plan.plan_base import archives
from tests.unit.verify_base import set_seen

OLD, NEW = "4.3.2", "4.4.0"


@cache
def asked(archive, version=""):
    """The lab with one witness, which is enough here, and its sets."""
    lab = kraft_lab_base.lab()
    nodes = {"hosts": {"kafka1": lab.hosts["kafka1"]}}
    nodes["witnesses"] = {"witness1": lab.witnesses["witness1"]}
    cluster = replace(lab, controller=Controller(metadata_version=version), **nodes)
    return cluster, {n: file_sets(cluster, m, archives(archive)) for n, m in cluster.nodes.items()}


def running(archive, version=""):
    return {
        name: replace(kraft_lab_base.machine(name), sets={s.service: set_seen(s) for s in of})
        for name, of in asked(archive, version)[1].items()
    }
