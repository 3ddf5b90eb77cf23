"""Where a copy is kept: a mounted folder, or an S3 bucket. Nothing here deletes or replaces an
object. Errors are OSError.
"""

from __future__ import annotations

import base64
import hashlib
import os
import re
import ssl
import uuid
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol
from urllib.parse import parse_qs, urlsplit

from standfast.textfile import sync_folder

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

NAME = re.compile(r"(\d{12})\.standfast")
CONNECT, ANSWER = 5.0, 30.0  # seconds
TAKEN = ("PreconditionFailed", "ConditionalRequestConflict")
SHAPE = "a folder such as /mnt/offsite, or https://SERVER/BUCKET/PREFIX?region=REGION"


class Entry(NamedTuple):
    """An object as it was first written. `stored` is the store's own time, in Unix seconds; a
    folder has none that could be trusted, and no versions.
    """

    number: int
    stored: float = 0.0
    version: str = ""


class Login(NamedTuple):
    """An S3 access key."""

    key: str = ""
    secret: str = ""
    token: str = ""


class Store(Protocol):
    """Any thread may call it."""

    def entries(self, after: int = 0) -> Iterator[Entry]:
        """Yield the objects with a number above `after`, in order."""

    def get(self, name: str, version: str = "", most: int = 0) -> bytes | None:
        """Return an object, or only its first `most` bytes; None if there is none."""

    def put(self, name: str, content: bytes) -> bool:
        """Store a new object durably. Returns False if the name is taken."""


def name_of(number: int) -> str:
    """The name of the chain's object with this number."""
    return f"{number:012}.standfast"


def opened(url: str, login: Login, apart: Sequence[Path] = ()) -> Store:
    """Return the store at `url`. `apart` is as for a Folder."""
    return Folder(Path(url), apart) if url.startswith("/") else Bucket(url, login)


class Folder:
    """It takes no object while it is on the same file system as a path in `apart`: an unmounted
    folder would be destroyed with the site.
    """

    def __init__(self, path: Path, apart: Sequence[Path] = ()) -> None:
        self._path, self._apart = path, apart

    def entries(self, after: int = 0) -> Iterator[Entry]:
        with os.scandir(self._path) as files:
            numbers = sorted(int(of[1]) for file in files if (of := NAME.fullmatch(file.name)))
        return (Entry(number) for number in numbers if number > after)

    def get(self, name: str, version: str = "", most: int = 0) -> bytes | None:
        try:
            with (self._path / name).open("rb") as file:
                return file.read(most or -1)
        except FileNotFoundError:
            return None

    def put(self, name: str, content: bytes) -> bool:
        if self._path.stat().st_dev in [path.stat().st_dev for path in self._apart]:
            raise OSError(f"{self._path} is on this machine's own disk: mount it")
        partial = self._path / f".{uuid.uuid4().hex}"
        try:
            with partial.open("xb") as file:
                os.fchmod(file.fileno(), 0o444)  # the brokers' user has another id on each host
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            os.link(partial, self._path / name)  # unlike a rename it fails on a taken name
            sync_folder(self._path)
        except FileExistsError:
            return False
        finally:
            partial.unlink(missing_ok=True)
        return True


class Bucket:
    """Under object lock an overwrite or a delete only hides an object, so `entries` gives each
    one's first version.
    """

    def __init__(self, url: str, login: Login) -> None:
        import boto3
        from botocore.config import Config

        parts = urlsplit(url)
        self._bucket, _, prefix = parts.path.strip("/").partition("/")
        if parts.scheme not in ("http", "https") or not self._bucket:
            raise OSError(f"{url}: must be {SHAPE}")
        if not (login.key and login.secret):  # boto3 would go looking, also in a cloud's metadata
            raise OSError(f"{url}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        self._url, self._prefix = url, prefix and f"{prefix}/"
        config = Config(
            connect_timeout=CONNECT, read_timeout=ANSWER, max_pool_connections=16,
            retries={"total_max_attempts": 3, "mode": "standard"}, defaults_mode="legacy",
            s3={"addressing_style": "path", "payload_signing_enabled": False},
            # Some stores reject the default checksums (boto3 issue 4392).
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        )  # fmt: skip
        self._s3 = boto3.Session().client(
            "s3", endpoint_url=f"{parts.scheme}://{parts.netloc}", config=config,
            region_name=parse_qs(parts.query).get("region", ["us-east-1"])[0],
            aws_access_key_id=login.key, aws_secret_access_key=login.secret,
            aws_session_token=login.token or None,
            verify=ssl.get_default_verify_paths().cafile,  # the machine's CAs, not boto3's
        )  # fmt: skip
        # With this header, the puts that follow a refused one hang on some stores.
        self._s3.meta.events.register("before-sign.s3.PutObject", _expect_nothing)

    def entries(self, after: int = 0) -> Iterator[Entry]:
        first = None
        for one in self._versions(self._prefix + name_of(after)):
            named = NAME.fullmatch(one["Key"].removeprefix(self._prefix))
            if not named or int(named[1]) <= after:
                continue
            entry = Entry(int(named[1]), one["LastModified"].timestamp(), one.get("VersionId", ""))
            if first and first.number != entry.number:
                yield first
            first = entry  # a key's versions come newest first
        if first:
            yield first

    def _versions(self, after: str) -> Iterator[Any]:
        where = {"Bucket": self._bucket, "Prefix": self._prefix}
        with self._asking("NotImplemented"):
            lister = self._s3.get_paginator("list_object_versions")
            for page in lister.paginate(**where, KeyMarker=after):
                yield from page.get("Versions", ())
            return
        with self._asking():  # a store without versions
            lister = self._s3.get_paginator("list_objects_v2")
            for page in lister.paginate(**where, StartAfter=after):
                yield from page.get("Contents", ())

    def get(self, name: str, version: str = "", most: int = 0) -> bytes | None:
        more = {"VersionId": version} if version not in ("", "null") else {}
        more |= {"Range": f"bytes=0-{most - 1}"} if most else {}
        with self._asking("NoSuchKey", "NoSuchVersion", "InvalidRange"):
            answer = self._s3.get_object(Bucket=self._bucket, Key=self._prefix + name, **more)
            return bytes(answer["Body"].read())
        return None

    def put(self, name: str, content: bytes) -> bool:
        digest = hashlib.md5(content, usedforsecurity=False).digest()  # object lock demands it
        with self._asking(*TAKEN):
            self._s3.put_object(
                Bucket=self._bucket, Key=self._prefix + name, Body=content, IfNoneMatch="*",
                ContentMD5=base64.b64encode(digest).decode(),
            )  # fmt: skip
            return True
        return False

    def locked(self, name: str) -> bool:
        """Whether object lock protects this object, as far as these keys may know."""
        with self._asking():
            answer = self._s3.head_object(Bucket=self._bucket, Key=self._prefix + name)
        return "ObjectLockMode" in answer

    @contextmanager
    def _asking(self, *harmless: str) -> Iterator[None]:
        """End the block silently on these error codes."""
        from botocore.exceptions import BotoCoreError, ClientError
        from urllib3.exceptions import HTTPError

        try:
            yield
        except ClientError as error:
            if error.response["Error"].get("Code") not in harmless:
                raise OSError(f"{self._url}: {error}") from error
        except (BotoCoreError, HTTPError) as error:
            raise OSError(f"{self._url}: {error}") from error


def _expect_nothing(request: Any, **_: object) -> None:
    del request.headers["Expect"]


def trial(store: Store) -> str:
    """Do what a shipper does, with a small object that stays. Returns its name."""
    name = f"trial-{uuid.uuid4().hex}"
    next(store.entries(), None)
    if not store.put(name, b"first"):
        raise OSError("it refuses a new object as taken")
    if store.put(name, b"second") or store.get(name) != b"first":
        raise OSError("it ignores If-None-Match, so two shippers could overwrite each other")
    return name
