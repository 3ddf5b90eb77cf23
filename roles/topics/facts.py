"""What differs between the topics of the cluster and those that the inventory asks for."""

from __future__ import annotations

from pyinfra.api import FactBase
from pyinfra.api.host import Host

import roles
from standfastctl.cluster.files.layout import STANDFAST


class TopicDifferences(FactBase[str | None]):
    """The JSON list that `standfast topics --check` prints for the text of a topics.toml. The fact
    is None if the cluster could not be asked, as before its first start.
    """

    def command(self, tool: str) -> str:
        # The list comes on standard input: it is judged before it is staged, and a command has no
        # room for a hundred topics.
        return f"{tool} topics /dev/stdin --check 2>/dev/null; cat >/dev/null"

    def process(self, output: list[str]) -> str | None:
        return "".join(output).strip() or None


def differences(of: Host) -> str | None:
    """How the topics differed when the deploy began, as JSON; None where the host could not say."""
    listed = roles.rendered(of.name)["topics"].files["topics.toml"]
    return roles.once(of, TopicDifferences, tool=STANDFAST, _stdin=listed)
