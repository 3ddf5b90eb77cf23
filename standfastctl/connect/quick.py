"""Save each command the CPU time of compiling templates and of needless garbage collection."""

from __future__ import annotations

import gc
import hashlib
from contextlib import suppress
from pathlib import Path

import jinja2
from jinja2.bccache import Bucket

from standfastctl.cluster.files import templating
from standfastctl.paths import PROJECT


class Compiled(jinja2.FileSystemBytecodeCache):
    """Keeps compiled templates in a folder, where it may write there.

    Jinja compiles a template anew when its text changes. Its options, its filters and its version
    shape the code too, so the files are named after them.
    """

    def __init__(self, folder: Path) -> None:
        shaping = Path(templating.__file__).read_bytes() + jinja2.__version__.encode()
        super().__init__(str(folder), f"{hashlib.sha256(shaping).hexdigest()[:16]}-%s")

    def load_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError, EOFError):
            super().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError):
            Path(self.directory).mkdir(parents=True, exist_ok=True)
            super().dump_bytecode(bucket)


def start() -> None:
    """A command calls this once, after its imports."""
    gc.freeze()  # Python would search all modules for garbage, at the exit too
    templating.environment().bytecode_cache = Compiled(PROJECT / "build" / "templates")
