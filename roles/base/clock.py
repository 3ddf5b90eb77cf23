"""Make time-sync.target wait for the clock, by the installed time daemon's own unit."""

from __future__ import annotations

from collections.abc import Collection, Mapping

# By Debian package; they conflict with each other, and the first is the default. OpenNTPD has no
# such unit. Debian 12 ships timesyncd's with systemd, but only timesyncd tells it when to stop.
WAITS = {
    "systemd-timesyncd": "systemd-time-wait-sync.service",
    "chrony": "chrony-wait.service",
    "ntpsec": "ntpsec-wait.service",
    "openntpd": None,
}
# Prints "UNIT=STATE" for each.
STATES = "; ".join(
    f'echo "{unit}=$(systemctl is-enabled {unit} 2>/dev/null)"' for unit in WAITS.values() if unit
)


def commands(packages: Collection[str], states: Mapping[str, str]) -> list[str]:
    """Return the commands that enable the right unit and disable the others; none if that is done.

    `packages` were installed before the deploy. `states` is `systemctl is-enabled` by unit. A unit
    that the site has masked stays so.
    """
    wanted = WAITS[next((name for name in WAITS if name in packages), next(iter(WAITS)))]
    others = [unit for unit, state in states.items() if state == "enabled" and unit != wanted]
    found = [f"systemctl disable --quiet {unit}" for unit in others]
    if wanted and states.get(wanted) not in ("enabled", "masked"):
        found.append(f"systemctl enable --quiet {wanted}")
    return found
