"""Preflight's trial of what a deploy needs of a machine's sshd, beyond a login."""

from __future__ import annotations

from contextlib import ExitStack
from typing import Any

import paramiko

from standfast import deadlines
from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.errors import Unreachable

SESSIONS = 3  # a deploy holds the lock and SFTP open while it runs a command
# csh ends a quotation at the end of a line, and fish has no such assignment.
POSIX_ONLY = "one='a\nb' && test -n \"$one\" && echo posix"


def findings(cluster: Cluster, name: str) -> list[Finding]:
    """Return a finding each for a login shell that is not POSIX, for too few sessions, and for
    missing SFTP. Raises OSError if there is no session.
    """
    try:
        with connect.session(cluster, name) as channel:
            transport = channel.get_transport()
            channel.settimeout(deadlines.answering())
            channel.exec_command(POSIX_ONLY)
            is_posix = channel.makefile().read().endswith(b"posix\n")
        chsh = f"as root there: usermod --shell /bin/bash {connect.user(cluster, name)}"
        shell = [] if is_posix else [Finding("the login shell", "sh, bash or zsh", "another", chsh)]
        return [*shell, *_sftp(transport), *_sessions(transport)]
    except (EOFError, paramiko.SSHException) as error:
        raise Unreachable(f"{name}: unreachable over SSH: {error}") from error


def _sftp(transport: paramiko.Transport) -> list[Finding]:
    with transport.open_session(timeout=deadlines.answering()) as channel:
        channel.settimeout(deadlines.answering())
        try:
            channel.invoke_subsystem("sftp")
            paramiko.SFTPClient(channel)
        except OSError, EOFError, paramiko.SSHException, paramiko.SFTPError:
            remedy = "put `Subsystem sftp internal-sftp` into its sshd_config, and reload sshd"
            return [Finding("SFTP", "for a deploy's files", "none", remedy)]
    return []


def _sessions(transport: Any) -> list[Finding]:
    opened = 0
    with ExitStack() as stack:
        for _ in turns(deadlines.answering(), 0.1):  # sshd frees a closed session a moment later
            while channel := transport.try_session(timeout=deadlines.answering()):
                stack.enter_context(channel)
                if (opened := opened + 1) == SESSIONS:
                    return []
    remedy = "raise it in its sshd_config, and reload sshd"
    return [Finding("MaxSessions", f"at least {SESSIONS}", str(opened), remedy)]
