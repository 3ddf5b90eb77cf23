"""The types of an inventory's values: each parses a value or a file, or refuses it.

cluster.model's entries use these types, and cluster.inventory.fit validates an entry against them.
An entry that the code makes itself is not checked.

Over 300 lines: it is the one list of these types.
"""

from __future__ import annotations

import errno
import io
import ipaddress
import json
import re
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Annotated
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    BeforeValidator,
    ConfigDict,
    Field,
    ValidationInfo,
    with_config,
)
from pydantic_core import PydanticKnownError
from typing_extensions import TypedDict
lazy from dotenv.parser import parse_stream  # dotenv_values would skip a bad line

from standfastctl.cluster.sizes import parse_heap, parse_size
from standfastctl.paths import PROJECT

LEAST_BARE = 10**6  # bytes; a smaller size without a unit is taken for a mistake
MOST = 2**18  # bytes; an inventory of a thousand topics has 100 KB
LONGEST_VALUE = 2**17 - 2**8  # bytes; Linux passes 128 KiB for a variable with its name
ANSWER = 120.0  # seconds for a command that prints a secret: it may ask the operator
VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,199}")
ENV_FILE = "*"  # in a program's `secrets`: the key of a file that names its variables itself
UNIT_SECONDS = {"d": 86_400, "h": 3600, "m": 60, "s": 1}
DURATION = r"^([1-9][0-9]{0,6}) ?([dhms])$"
_asking = threading.Lock()


def read(path: Path, most: int = MOST) -> str:
    """Return a file's text. Raises UnicodeDecodeError, or OSError, also for a device, a pipe or a
    file of more than `most` bytes.
    """
    data = _bytes(path, most)
    return data.decode(json.detect_encoding(data))


def _bytes(path: Path, most: int) -> bytes:
    if path.exists() and not path.is_file() and not path.is_dir():
        raise OSError(errno.EINVAL, "it is a device or a pipe")
    with path.open("rb") as file:
        data = file.read(most + 1)
    if len(data) > most:
        raise OSError(errno.EFBIG, f"it is larger than {most} bytes")
    return data


def secret(command: tuple[str, ...], key: str, what: str) -> str:
    """Return the output of the inventory's command under `key`; `what` names it in errors.

    The command runs once in a process, however many threads ask. Raises OSError.
    """
    try:
        with _asking:
            return printed(command, key, what).decode().strip()
    except UnicodeDecodeError:
        raise OSError(f"{key}: {command[0]} must print UTF-8 text") from None


@cache
def printed(command: tuple[str, ...], key: str, what: str) -> bytes:
    """As secret, for one thread, and byte for byte."""
    place = f"{key}: {command[0]}"
    try:
        done = subprocess.run(command, cwd=PROJECT, stdout=subprocess.PIPE, timeout=ANSWER)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise OSError(f"{place} cannot be run ({error})") from None
    if done.returncode or not done.stdout.strip():
        raise OSError(f"{place} ended with {done.returncode}, and printed no {what}")
    return done.stdout


def secret_text(path: Path, key: str, what: str, decrypt: tuple[str, ...] = ()) -> str:
    """Return the content of a secret's file, which the inventory names under `key`; `what` names
    the content in errors. The command `decrypt` gets the file as its last argument, and prints it.

    One line of text loses its byte order mark and its line ending. All else is kept, with
    surrogates for bytes that are not UTF-8. Raises OSError.
    """
    place, remedy = f"{key}: {path}", f"put {what} into it"
    try:
        data = _bytes(path, LONGEST_VALUE * 4)
    except OSError as error:
        raise OSError(f"{place} cannot be read ({error.strerror}); {remedy}") from None
    if decrypt:
        with _asking:
            data = printed((*decrypt, str(path)), place, "secret")
    text = data.decode("utf-8", "surrogateescape")
    if json.detect_encoding(data) == "utf-16" and b"\0" in data:
        with suppress(UnicodeDecodeError):  # as PowerShell's > writes it
            text = data.decode("utf-16")
    if line := re.fullmatch("\ufeff?([^\r\n\udc80-\udcff]*)(\r?\n)?", text):
        text = line[1]
    if not text.strip():
        raise OSError(f"{place} is empty; {remedy}")
    return text


def password(path: Path, key: str, user: str, decrypt: tuple[str, ...] = ()) -> str:
    """Return the password of `user` as secret_text does, without blanks at its ends. Raises
    OSError, also unless it is one line of text.
    """
    text = secret_text(path, key, f"the password of {user}", decrypt).removeprefix("\ufeff").strip()
    if re.search("[\udc80-\udcff]", text):
        raise OSError(f"{key}: {path} must be UTF-8 text")
    if not text.isprintable():
        raise OSError(f"{key}: {path} must hold the password alone, on one line")
    return text


def variable(path: Path, key: str, decrypt: tuple[str, ...] = ()) -> str:
    """Return a variable's value as secret_text does. Raises OSError."""
    return _fits_variable(secret_text(path, key, "the value", decrypt), f"{key}: {path}")


def variables(path: Path, key: str, decrypt: tuple[str, ...] = ()) -> dict[str, str]:
    """Return the variables of a .env file, by name. Raises OSError, which quotes no line."""
    text, found = secret_text(path, key, "lines of NAME=VALUE", decrypt), {}
    for entry in parse_stream(io.StringIO(text, newline=None)):
        source = entry.original.string
        line = entry.original.line + source.removesuffix(source.lstrip()).count("\n")
        place = f"{key}: {path}, line {line}"
        if entry.key is None and not entry.error:
            continue
        if entry.key is None or entry.value is None or not VARIABLE.fullmatch(entry.key):
            raise OSError(f"{place} must be NAME=VALUE, with any quote closed")
        if entry.key in found:
            raise OSError(f"{place} sets {entry.key} again; keep one of them")
        if "${" in entry.value and not re.match(r"[^=]*=\s*'", source):
            raise OSError(f"{place}: ${{…}} is not expanded; write the value out, in single quotes")
        found[entry.key] = _fits_variable(entry.value, place)
    return found


def _fits_variable(text: str, place: str) -> str:
    if "\0" in text or len(text.encode(errors="surrogateescape")) > LONGEST_VALUE:
        what = f"no variable can hold a NUL byte, or more than {LONGEST_VALUE} bytes"
        raise OSError(f"{place}: {what}; name it under `files` instead, with mode 0600")
    return text


def open_to_others(path: Path) -> bool:
    """Whether the modes of a file and its folder let others than the owner read it."""
    return path.exists() and all(of.stat().st_mode & 0o055 for of in (path, path.parent))


def _matching(pattern: str, what: str) -> Callable[[str], str]:
    def check(text: str) -> str:
        if not re.fullmatch(pattern, text):
            raise ValueError(f"must be {what}")
        return text

    return check


def _address(text: str) -> str:
    try:
        address = ipaddress.IPv4Address(text)
    except ValueError:
        raise ValueError("must be an IPv4 address such as 10.0.0.11") from None
    if address.is_loopback:
        raise ValueError("must be an address that the other machines reach, not loopback")
    nobodys = (address.is_unspecified, address.is_multicast, address.is_link_local)
    if any(nobodys) or address.is_reserved:
        raise ValueError("must be the address of one machine")
    return text


def _checksum(text: str) -> str:
    """Normalise a checksum, which Apache writes in groups and in capitals."""
    digits = "".join(text.split()).lower()
    if not re.fullmatch(r"[0-9a-f]{64}|[0-9a-f]{128}", digits):
        raise ValueError("must be a file's SHA-256 or SHA-512, 64 or 128 hexadecimal digits")
    return digits


def _network(text: str) -> str:
    """Return a network or an address in its shortest form: 10.0.0.1/32 is 10.0.0.1."""
    try:
        network = ipaddress.ip_network(text)
    except ValueError as error:
        hint = ": its address has bits beyond the prefix" if "host bits" in str(error) else ""
        raise ValueError(f"must be a network such as 10.0.9.0/24, or an address{hint}") from None
    return str(network[0]) if network.num_addresses == 1 else str(network)


def _size(value: object) -> int:
    size = parse_size(value)
    if size < LEAST_BARE and str(value).strip().isdigit():
        raise ValueError("must have its unit, such as 20GB")
    return size


def _duration(value: object) -> int:
    if not (found := re.fullmatch(DURATION, str(value))):
        raise ValueError("must be a whole number above 0 with its unit: 30s, 10m, 12h or 90d")
    return int(found[1]) * UNIT_SECONDS[found[2]]


def _heap(value: object) -> str:
    parse_heap(value)
    return str(value)


def _relative(value: object) -> Path:
    text = _text(value)
    if not text or text.startswith(("/", "~")) or ".." in text.split("/"):
        raise ValueError("must be a path inside the repository, such as inventory/scripts/mine.py")
    return Path(text)


def _text(value: object) -> str:
    if not isinstance(value, str):
        raise PydanticKnownError("string_type")
    return value


def _single_line(text: str) -> str:
    if not text.strip() or not text.isprintable():
        raise ValueError("must be one line of text")
    return text


def _file(value: object, info: ValidationInfo) -> Path:
    """A file on the controller; a relative path begins at the repository, the context's `root`."""
    text = _single_line(_text(value))
    try:
        return Path((info.context or {})["root"], Path(text).expanduser())
    except RuntimeError:
        raise ValueError("must be a path; there is no such user's home") from None


def setting(value: object) -> str:
    """A setting's value as its file has it: true, 5 and [a, b] are `true`, `5` and `a,b`. Raises
    ValueError.
    """
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list) and all(isinstance(item, str | int) for item in value):
        return ",".join(setting(item) for item in value)
    if isinstance(value, dict):
        raise ValueError("must be one value; write a setting's name whole, with its dots")
    if value is None or not isinstance(value, str | int | float):
        raise ValueError("must be a value")
    text = str(value)
    # Java reads these files as Latin-1, the clients as UTF-8.
    if text != text.strip() or not text.isprintable() or not text.isascii() or "\\" in text:
        raise ValueError("must be one line of ASCII without backslashes or blanks at its ends")
    return text


def _variable(value: object) -> str:
    if isinstance(value, int):
        return str(value).lower()  # true and false too
    if not _text(value).isprintable():
        raise ValueError("must be one line of text; `secrets` takes any value from a file")
    return str(value)


def _url(text: str) -> str:
    try:
        parts = urlsplit(text)
        whole = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
    except ValueError:
        whole = False
    if not whole or not text.isascii() or " " in text:
        raise ValueError("must be an address such as https://hooks.example.com/…")
    return text


def _some(value: object) -> object:
    if value == []:
        raise ValueError("must name at least one")
    return value


def _one_group(value: object) -> object:
    if str(value).endswith("*"):
        raise ValueError("must be one name (a prefix goes into the list `groups`)")
    return value


def _words(value: object) -> object:
    if isinstance(value, str) or value == []:
        raise ValueError("must be a list of words, such as [fence_ipmilan, --ip, 10.0.1.11]")
    return value


SERVER = (
    r"([\w.-]+|[0-9a-fA-F.]*(:[0-9a-fA-F.]*){2,})"  # the second is IPv6; a port has its own key
)
SERVERS = _matching(
    rf"{SERVER}(,{SERVER})*", "a server's address or name alone, or several with commas between"
)
USER = _matching(r"[a-z_][a-z0-9_-]{0,31}", "a user's name such as ops, of at most 32 letters")
RACK = _matching(r"[A-Za-z0-9._-]{1,64}", "a rack's name: letters, digits, dots, hyphens")

KAFKA_NAME = _matching(r"[A-Za-z0-9._-]{1,249}", "letters, digits, dots, hyphens, underscores")
FUNCTION = _matching(
    r"([^\W\d]\w*\.)*[^\W\d]\w*:[^\W\d]\w*", "MODULE:FUNCTION, such as billing:handle"
)

Text = Annotated[str, AfterValidator(_single_line)]
File = Annotated[Path, BeforeValidator(_file)]
Relative = Annotated[Path, BeforeValidator(_relative)]
Url = Annotated[Text, AfterValidator(_url)]
User = Annotated[str, AfterValidator(USER), Field(description="the user to log in as")]
Servers = Annotated[str, AfterValidator(SERVERS), Field(description="the database's address")]
Address = Annotated[
    str, AfterValidator(_address), Field(description="an IPv4 address such as 10.0.0.11")
]
Checksum = Annotated[str, AfterValidator(_checksum)]
Size = Annotated[int, BeforeValidator(_size), Field(description="a size such as 500GB")]
Duration = Annotated[int, BeforeValidator(_duration), Field(description="a duration such as 10m")]
Heap = Annotated[str, BeforeValidator(_heap), Field(description="the JVM's heap, such as 4G")]
Port = Annotated[int, Field(ge=1024, le=65535, description="a port of 1024 to 65535")]
AnyPort = Annotated[int, Field(ge=1, le=65535)]
AnyPorts = Annotated[tuple[AnyPort, ...], Field(strict=False), BeforeValidator(_some)]
Days = Annotated[int, Field(le=3650, description="a number of days such as 7")]
BrokerId = Annotated[int, Field(ge=0, le=1000, description="the broker's number, 0 to 1000")]
VoterId = Annotated[int, Field(ge=1, le=255, description="the voter's number, 1 to 255")]
KafkaName = Annotated[str, AfterValidator(KAFKA_NAME)]
Group = Annotated[KafkaName, BeforeValidator(_one_group)]
Rack = Annotated[str, AfterValidator(RACK)]
Words = Annotated[tuple[Text, ...], Field(strict=False), BeforeValidator(_some)]
Command = Annotated[tuple[Text, ...], Field(strict=False), BeforeValidator(_words)]
Topics = Annotated[
    tuple[str, ...],
    Field(strict=False, description="a list of topics"),
    BeforeValidator(_some),
]
Value = Annotated[str, BeforeValidator(setting)]
Variable = Annotated[str, BeforeValidator(_variable)]
Secrets = Annotated[
    Mapping[str, File],
    BeforeValidator(lambda value: {ENV_FILE: value} if isinstance(value, str) else value),
]
Function = Annotated[
    str, AfterValidator(FUNCTION), Field(description="MODULE:FUNCTION, such as billing:handle")
]
Settings = Annotated[
    Mapping[str, Value], BeforeValidator(lambda value: {} if value is None else value)
]
Networks = Annotated[
    tuple[Annotated[str, AfterValidator(_network)], ...],
    Field(strict=False, description="a list of networks such as [10.0.9.0/24]"),
    BeforeValidator(_some),
]
Rate = Annotated[Size, Field(ge=LEAST_BARE)]  # bytes a second; one record may have as many


@with_config(ConfigDict(strict=True, extra="forbid"))
class Quota(TypedDict, total=False):
    """An application's limits on each broker; `requests` is in percent of a thread's time."""

    writes: Rate
    reads: Rate
    requests: Annotated[int, Field(ge=1)]
