"""The inventory's types for DNS names, external endpoints, and what `firewall.also` opens."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field, TypeAdapter, ValidationError

from standfastctl.cluster import fields

LABEL = r"(?!-)[a-z0-9-]{1,63}(?<!-)"
DNS_NAME = re.compile(rf"(?=.{{1,253}}$)({LABEL}\.)*(?=[0-9-]*[a-z]){LABEL}")
# IANA's numbers. Rules use the number: nft looks names up in /etc/protocols, which may be missing.
PROTOCOLS = {
    "icmp": 1, "igmp": 2, "ipip": 4, "gre": 47, "esp": 50, "ah": 51, "ospf": 89, "pim": 103,
    "vrrp": 112, "sctp": 132,
}  # fmt: skip
WITH_PORTS = {6: "tcp", 17: "udp"}
ENDPOINT = "a name or an IPv4 address with a port, such as kafka1.example.com:9095"


def is_address(name: str) -> bool:
    """Whether a valid host is an IPv4 address, and no DNS name."""
    return name.replace(".", "").isdecimal()


def _host(text: str) -> str:
    """Return a DNS name in lower case, or an IPv4 address."""
    if ":" in text:
        raise ValueError(
            "must have no port, and be no IPv6 address (docs/start/unsupported.md#ipv6)"
        )
    if is_address(text):
        try:
            return str(TypeAdapter(fields.Address).validate_python(text))
        except ValidationError as error:
            raise ValueError(error.errors()[0]["ctx"]["error"]) from None
    if not text.isascii() or not DNS_NAME.fullmatch(name := text.lower()):
        raise ValueError("must be a DNS name such as kafka1.example.com, without * or a final dot")
    if name.rpartition(".")[2] == "localhost":
        raise ValueError("must be a name that other machines reach, not localhost")
    return name


def _endpoint(text: str) -> str:
    host, _, port = text.rpartition(":")
    if text.count(":") > 1 and "/" not in text:
        raise ValueError(f"must be {ENDPOINT}, and not IPv6 (docs/start/unsupported.md#ipv6)")
    if not host or "/" in host or not _is_port(port):
        raise ValueError(f"must be {ENDPOINT}")
    return f"{_host(host)}:{int(port)}"


def _is_port(text: str) -> bool:
    return text.isdecimal() and 0 < int(text) < 65536


def opening(key: str) -> tuple[str, Sequence[int]]:
    """Parse a key of `firewall.also`: ("tcp" or "udp", its ports), or (a protocol's number, ()).
    Raises ValueError.
    """
    if key in PROTOCOLS:
        return str(PROTOCOLS[key]), ()
    ports, _, protocol = key.partition("/")
    if protocol == "ip" and ports.isdecimal() and 0 < int(ports) < 255:
        if name := WITH_PORTS.get(int(ports)):
            raise ValueError(f"must name the ports of {key}, such as 8000-8010/{name}")
        return str(int(ports)), ()
    first, is_range, last = ports.partition("-")
    if protocol in ("", *WITH_PORTS.values()) and _is_port(first):
        if not is_range:
            return protocol or "tcp", (int(first),)
        if _is_port(last) and int(first) < int(last):
            return protocol or "tcp", range(int(first), int(last) + 1)
    raise ValueError(
        "must name ports such as 9100, 161/udp or 8000-8010, or protocols such as vrrp or 112/ip,"
        f" not {key}"
    )


def _openings(value: object) -> object:
    for key in value if isinstance(value, Mapping) else ():
        opening(str(key))
    return value


DnsNames = Annotated[tuple[Annotated[str, AfterValidator(_host)], ...], Field(strict=False)]
Endpoint = Annotated[str, AfterValidator(_endpoint), Field(description=ENDPOINT)]
Openings = Annotated[Mapping[str, fields.Networks], BeforeValidator(_openings)]
