"""What the loopback tests share: a PostgreSQL, and their workers."""

import os
import re
import socket
import subprocess
import tempfile
from functools import partial
from pathlib import Path

import pytest

from tests import needs

NOBODY = 65534  # PostgreSQL does not run as root
SHARE_A_BROKER = re.compile(r"servers/security/(?!test_renewal)")


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """With `--dist loadfile`, the files that share a broker go to one worker: each worker would
    start its own.
    """
    if config.option.dist != "loadfile":
        return None
    from xdist.scheduler import LoadFileScheduling

    class ByServers(LoadFileScheduling):
        def _split_scope(self, nodeid):
            return "secured" if SHARE_A_BROKER.search(nodeid) else super()._split_scope(nodeid)

    config.option.loadscopereorder = False  # it puts files of one test last: they take longest
    return ByServers(config, log)


@pytest.fixture(scope="session")
def postgresql():
    """The folder and the port of a server of our own. Its certificate, own.crt, names 127.0.0.1."""
    found = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    if not found:
        pytest.skip("needs PostgreSQL's server: sudo apt-get install postgresql")
    needs.programs(openssl="openssl")
    user = NOBODY if os.geteuid() == 0 else None
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="pg-", ignore_cleanup_errors=True) as folder:
        if user:
            os.chown(folder, user, user)
        run = partial(subprocess.run, user=user, check=True, stdout=subprocess.DEVNULL, cwd=folder)
        for name in ("own", "other"):
            new = f"openssl req -x509 -nodes -newkey rsa:2048 -subj /CN={name}"
            files = f"-addext subjectAltName=IP:127.0.0.1 -keyout {name}.key -out {name}.crt"
            run([*new.split(), *files.split()])
        options = "-D data -A trust -U standfast --no-sync -E UTF8 --locale=C"
        run([found[-1], *options.split()])
        options = f"-p {port} -k {folder} -c listen_addresses=127.0.0.1 -c fsync=off -c ssl=on"
        options += " -c ssl_cert_file=../own.crt -c ssl_key_file=../own.key"
        control = [found[-1].with_name("pg_ctl"), "-D", "data", "-w"]
        run([*control, "-l", "log", "-o", options, "start"])
        yield Path(folder), port
        run([*control, "-m", "immediate", "stop"])
