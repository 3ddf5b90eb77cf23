"""A network of a test's own: a machine, and a cable to one where everybody else is."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence

import pytest

from tests import needs

ALONE = ("unshare", "--map-root-user", "--net")  # root in there, whoever runs the test
# argv: the machine's address, the others' addresses, the rules, what to do.
CABLE = """
import json, os, subprocess, sys, time
from standfastctl.queries import knock

own, others, rules, what = json.loads(sys.argv[1])
run = lambda *words, **more: subprocess.run(words, check=True, **more)
far = subprocess.Popen(["unshare", "--net", "sleep", "60"])
home, deadline = os.readlink("/proc/self/ns/net"), time.monotonic() + 20
while os.readlink(f"/proc/{far.pid}/ns/net") == home and time.monotonic() < deadline:
    time.sleep(0.01)
there = ("nsenter", "--target", str(far.pid), "--net")
run("ip", "link", "add", "near", "type", "veth", "peer", "name", "far", "netns", str(far.pid))
for way, link, addresses in ((), "near", [own]), (there, "far", others):
    for address in addresses:
        run(*way, "ip", "address", "add", f"{address}/32", "dev", link)
    run(*way, "ip", "link", "set", link, "up")
    run(*way, "ip", "route", "add", "default", "dev", link)
load = lambda: run("nft", "-f", "-", input=rules, text=True)
try:
    exec(what)
finally:
    far.kill()
"""
# The others try the machine's ports.
TRY = """
held = knock.held([(own, port) for port in {ports}])
load()
run(*there, sys.executable, "-c", '''
import json, socket
from concurrent.futures import ThreadPoolExecutor

def comes_in(pair):
    try:
        socket.create_connection(("''' + own + '''", pair[1]), 2, (pair[0], 0)).close()
    except TimeoutError:
        return False
    return True

pairs = [(other, port) for other in ''' + repr(others) + ''' for port in {ports}]
with ThreadPoolExecutor(len(pairs)) as pool:
    print(json.dumps([pair for pair, open in zip(pairs, pool.map(comes_in, pairs)) if open]))
''')
"""
# The others each send the machine one packet of each IP protocol.
SEND = """
import select, socket
raw = [socket.socket(socket.AF_INET, socket.SOCK_RAW, number) for number in {protocols}]
load()
run(*there, sys.executable, "-c", f'''
import socket
for other in {others}:
    for number in {protocols}:
        with socket.socket(socket.AF_INET, socket.SOCK_RAW, number) as sock:
            sock.bind((other, 0))
            sock.sendto(bytes(20), ("{own}", 0))
''')
found = []
while ready := select.select(raw, [], [], 0.3)[0]:
    found.append((ready[0].recvfrom(100)[1][0], ready[0].proto))
print(json.dumps(found))
"""
# The machine is connected to another, which says something once the rules are loaded.
LISTEN = """
import socket
speaks = subprocess.Popen([*there, sys.executable, "-c", '''
import socket
with socket.create_server(("''' + others[0] + '''", 5432)) as server:
    print("listens", flush=True)
    connection, _ = server.accept()
    input()
    connection.sendall(b"heard")
    input()
'''], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
speaks.stdout.readline()
with socket.create_connection((others[0], 5432), 5) as connection:
    load()
    print("", file=speaks.stdin, flush=True)
    print(connection.recv(5).decode())
speaks.kill()
"""


def alone(*command: str) -> str:
    """What a command prints that runs as root in an empty network. Skips the test where this user
    may make none.
    """
    needs.programs(unshare="util-linux", ip="iproute2", nft="nftables")
    if subprocess.run([*ALONE, "true"], capture_output=True).returncode:
        pytest.skip("needs `unshare --map-root-user --net`: allow user namespaces, or be root")
    env = {**os.environ, "PATH": needs.path()}
    done = subprocess.run([*ALONE, *command], env=env, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout


def _with_cable(own: str, others: Sequence[str], rules: str, what: str) -> str:
    asked = json.dumps([own, list(others), rules, what])
    return alone(sys.executable, "-c", CABLE, asked)


def reached(
    own: str, rules: str, ports: Sequence[int], others: Sequence[str]
) -> Mapping[str, list[int]]:
    """Which of the machine's ports each of the other addresses reaches, with these rules."""
    came_in = json.loads(_with_cable(own, others, rules, TRY.replace("{ports}", repr([*ports]))))
    return {other: [port for by, port in came_in if by == other] for other in others}


def arrived(own: str, rules: str, protocols: Sequence[int], others: Sequence[str]) -> object:
    """[address, protocol] of each packet that reaches the machine, with these rules."""
    program = SEND.replace("{protocols}", repr([*protocols]))
    return json.loads(_with_cable(own, others, rules, program))


def heard(own: str, rules: str, other: str) -> str:
    """What the machine hears on a connection that it made before the rules were loaded."""
    return _with_cable(own, [other], rules, LISTEN).strip()
