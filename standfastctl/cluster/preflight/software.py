"""Judge a machine by its programs, and choose the Python that looks at the rest. Pure."""

from __future__ import annotations

from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system import needs
from standfastctl.cluster.system.system import PACKAGED, System

LOOKS = (3, 9)  # the oldest Python that runs look.py, survey.py and knock.py: RHEL 9's own


def missing(cluster: Cluster, name: str, system: System) -> list[Finding]:
    """Return a finding that names all that the machine lacks and apt does not bring."""
    own = [one for one in needs.lacks(system, needs.needs(cluster, name)) if not one.package]
    if not own:
        return []
    wanted = ", ".join(one.wanted for one in own)
    found = "; ".join(one.found for one in own if one.found) or "none"
    return [Finding(system.name, wanted, found, needs.remedy(system, own))]


def by_apt(cluster: Cluster, name: str, system: System) -> list[Finding]:
    """Return a finding that names the packages which a deploy installs."""
    if not (names := needs.packages(needs.lacks(system, needs.needs(cluster, name)))):
        return []
    why = "it needs an apt source; without one, install them first"
    return [Finding("a deploy installs", "", " ".join(names), why)]


def unpackaged(cluster: Cluster, name: str, system: System) -> list[Finding]:
    """Return a finding for each program that a deploy takes from outside the system's packages."""
    why = "keep it installed and updated; docs/start/systems.md says how to name another"
    return [
        Finding(f"{need} is", "", one.path, why)
        for need in needs.needs(cluster, name)
        if (one := system.programs.get(need)) and not PACKAGED.match(one.path)
    ]


def python(system: System) -> str:
    """Return the path of a Python that can look at the machine, even if it is too old for the
    services. Raises OSError, with the remedy, if there is none.
    """
    if fit := system.programs.get("python3"):
        return fit.path
    # One that others than root can change was not run, and has no version.
    if old := [one for one in system.unfit.get("python3", ()) if one.version >= LOOKS]:
        return old[0].path
    packages = needs.packages(needs.lacks(system, ["python3"]))
    how = f"apt-get install {packages[0]}" if packages else "install it"
    raise OSError(f"no Python to look with ({how}, and run this again)")
