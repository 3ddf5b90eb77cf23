"""The address that a machine sees this controller come from."""

from __future__ import annotations

from collections.abc import Iterable

from pyinfra.api import FactBase
from pyinfra.api.exceptions import FactProcessError


class CameFrom(FactBase[tuple[str, int]]):
    """The address that the SSH connection comes from and the port that it came to, as the machine
    sees them: ("10.0.9.4", 22). To be asked without sudo, which forgets them.
    """

    def command(self) -> str:
        return 'echo "$SSH_CONNECTION"'

    def process(self, output: Iterable[str]) -> tuple[str, int]:
        words = "".join(output).split()
        if len(words) != 4:
            raise FactProcessError("its sshd does not report the control node's address")
        address = words[0].partition("%")[0].removeprefix("::ffff:")
        return address, int(words[3])
