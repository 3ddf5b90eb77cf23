"""The archive of the native crypto provider."""

from __future__ import annotations

import io
import zipfile
from pathlib import Path

import pytest

from standfastctl.archives import crypto, jars
from standfastctl.archives.errors import BuildError


def test_the_library_lies_beside_a_jar_without_a_signature(tmp_path: Path) -> None:
    with zipfile.ZipFile(signed := tmp_path / "signed.jar", "w") as jar:
        for name in ("META-INF/PROVIDER.RSA", "com/a/Provider.class", "com/a/libcrypto.so"):
            jar.writestr(name, name)
    found = {member.name: member.content for member in crypto.members(signed)}
    classes = found.pop("libs/provider.jar")
    assert zipfile.ZipFile(io.BytesIO(classes)).namelist() == ["com/a/Provider.class"]
    assert found == {"native/libcrypto.so": b"com/a/libcrypto.so"}


def test_each_kind_of_processor_has_one_locked_jar_and_another_is_refused(tmp_path: Path) -> None:
    locked = [jar.coordinates.split(":")[2] for jar in jars.read_lock()["crypto"].values()]
    assert sorted(locked) == sorted(crypto.CLASSIFIERS.values())
    with pytest.raises(BuildError, match=r"native_crypto.*none for riscv64: set it to false"):
        crypto.build("riscv64", tmp_path / "crypto.tar")
