"""The checks that only KRaft's controllers have."""

from __future__ import annotations

from standfastctl.cluster.files.layout import IDENTITIES
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Registry
from standfastctl.cluster.system.shell import finder
from standfastctl.verify import machines
from standfastctl.verify.strangers import VERSIONS

JOURNAL = "journalctl -u kafka-controller.service"
ELR = "eligible.leader.replicas.version"
# The features that must stay at level 0, each with what it breaks and the remedy.
OFF = {
    "kraft.version": (
        "the quorum is dynamic: the controllers ignore the voters in their files, so "
        "standfastctl last-stand cannot narrow it. Kafka has no way back: plan for a new cluster"
    ),
    ELR: (
        "Kafka may elect a replica outside the ISR, which the start gate does not expect: "
        f'kafka-features.sh --bootstrap-server "$KAFKA" --command-config "$KAFKA_CLIENT" disable '
        f"--feature {ELR}"
    ),
}
# Runs on the machine. Prints the identities among its arguments that the server answers.
ANSWERED = f"""
import socket, ssl, sys
host, port, *names = sys.argv[1:]
for name in names:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.load_verify_locations("{IDENTITIES}/root/ca.crt")
    context.load_cert_chain("{IDENTITIES}/" + name + "/identity.pem")
    plain = socket.create_connection((host, int(port)), 8)
    try:
        with context.wrap_socket(plain, server_hostname=host) as secured:
            secured.sendall(bytes.fromhex("{VERSIONS.hex()}"))
            print(name if secured.recv(1) else "")
    except (ssl.SSLError, ConnectionError):
        pass
"""


def features(seen: Registry) -> list[Finding]:
    """Return a finding for each feature that must be off and is not, or if none could be read."""
    if "metadata.version" not in seen.features:
        return [Finding("features", "their levels", seen.complaint or "none", JOURNAL)]
    return [
        Finding(name, "level 0", f"level {level}", remedy)
        for name, remedy in OFF.items()
        if (level := seen.features.get(name, 0))
    ]


def open_to_applications(cluster: Cluster, name: str) -> list[Finding]:
    """Return a finding if a machine's controller answers a certificate of the applications'
    authority. The machine's node_exporter has one, so none is issued for the check. Raises OSError,
    also if the operator's gets no answer: silence then proves nothing.
    """
    voter = cluster.voters[name]
    words = (finder(), ANSWERED, voter.address, str(cluster.quorum.port))
    said = machines.run(cluster, voter, "sh -c %s python3 -IS -c %s %s %s root metrics", *words)
    if "root" not in said.split():
        raise OSError(f"its controller does not answer the operator either: {JOURNAL}")
    if "metrics" not in said.split():
        return []
    look = "it trusts the applications' authority: standfastctl plan; standfastctl roll"
    return [Finding(cluster.voter_addresses[name], "shut to applications", "open", look)]
