"""Check the user's own applications: their names, and that none collides with another."""

from __future__ import annotations

from standfastctl.cluster.inventory.check_references import check_name, check_topics
from standfastctl.cluster.inventory.draft import Draft


def check_applications(d: Draft) -> None:
    """Add the applications' problems to the draft."""
    if d.applications and d.raw.get("security") is None:
        d.problem(
            "applications",
            "needs `security`: without it whoever connects may do everything; take it out",
        )
    groups = {name: f"consumers.{name}" for name in d.consumers}
    ids: dict[str, str] = {}
    for name, application in d.applications.items():
        path = f"applications.{name}"
        check_name(d, name, path, "it names a certificate, and a group of Kafka")
        if name in d.consumers:
            d.problem(path, f"{name} is taken by consumers.{name}")
        if application is None:
            continue
        check_topics(d, application.writes, f"{path}.writes")
        check_topics(d, application.reads, f"{path}.reads")
        if not application.writes and not application.reads:
            d.problem(path, "must name topics under writes, reads or both: it may do nothing else")
        for key, needs in (("group", "reads"), ("transactional", "writes")):
            if getattr(application, key) and not getattr(application, needs):
                d.problem(f"{path}.{key}", f"is of no use without {needs}; take it out")
        group, begin = application.group or name, application.transactional
        if group in groups and name not in d.consumers:
            d.problem(
                f"{path}.group",
                f"{group} is that of {groups[group]}: each would be given a part of the records",
            )
        groups.setdefault(group, path)
        for other, of in ids.items():
            if begin and (other.startswith(begin) or begin.startswith(other)):
                d.problem(
                    f"{path}.transactional",
                    f"{begin} and {other} of {of} begin alike: each could end the other's"
                    " transactions",
                )
        if begin:
            ids.setdefault(begin, path)
