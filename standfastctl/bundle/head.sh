#!/bin/sh
# A bundle of Standfast, for a control node without a network. To install it: sh THIS-FILE [--help]
# A zip archive follows this script: `python3 -m zipfile -l THIS-FILE` lists it.
version=@PYTHON@
check='
import hashlib, os, runpy, sys
sys.argv.pop(0)
name, size = sys.argv[0], @SIZE@
with open(name, "rb") as file:
    if (found := os.fstat(file.fileno()).st_size) < size:
        sys.exit(f"standfast: {name}: is incomplete, {found} of {size} bytes: copy it again")
    next((line for line in file if line == b"exit 1\n"), None)
    if hashlib.file_digest(file, "sha256").hexdigest() != "@SHA256@":
        sys.exit(f"standfast: {name}: is damaged, its checksum differs: copy it again")
runpy.run_path(name, run_name="__main__")
'
fits='import sys; sys.exit("%d.%d" % sys.version_info[:2] != sys.argv[1])'
for python in "${PYTHON:-python$version}" "${PYTHON:-python3}"; do
    "$python" -Ic "$fits" $version 2>/dev/null && exec "$python" -Ic "$check" "$0" "$@"
done
echo "standfast: $0: found no Python $version: install it, or name it with PYTHON=PATH" >&2
exit 1
