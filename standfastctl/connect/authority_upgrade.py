"""Brings an authority folder of an earlier release up to date."""

from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path

from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.renewal.certificates import AUTHORITIES
from standfastctl.cluster.security.identities import CLUSTER, SERVERS


def move_identities(folder: Path) -> None:
    """Move out the identities that earlier releases kept under one of our own names, such as that
    of an application named "lost". A second run finishes an interrupted one.
    """
    for name in (name for name in folders.OURS if (folder / name / SERVERS).exists()):
        old, new = folder / name, folders.of_identity(folder, name)
        try:
            if not any(old.glob(f"{CLUSTER}*.crt")) and not new.exists():
                old.rename(new)
            else:  # a change of authorities has put its files beside the identity's
                new.mkdir(mode=0o700, exist_ok=True)
                for file in sorted(old.iterdir(), key=lambda file: file.name == SERVERS):
                    if not file.name.startswith((*AUTHORITIES, "believed", folders.HANDED_OUT)):
                        file.replace(new / file.name)
                with suppress(OSError):
                    old.rmdir()
            said = f"the identity of {name} has moved from {old} to {new}"
        except OSError as error:
            said = f"warning: {old} is an application's ({error.strerror}): move it to {new}"
        print(f"standfast: {said}", file=sys.stderr)
