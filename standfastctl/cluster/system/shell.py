"""Find and run programs on a machine by POSIX shell alone: the probe, Python, and any other.

A link in layout.BIN names a program; a deploy or the operator made it. Any other program is run
only if nobody but root can have replaced it.
"""

from __future__ import annotations

import shlex

from standfastctl.cluster.files.layout import BIN, IDENTITIES, OURS, PROFILE

PREAMBLE = f"PATH={BIN}:$PATH && umask 022"
PYTHONS = "python3 python3.1[1-9] python3.[2-9][0-9]"
# The names that each program has, by the name of its link.
NAMES = {
    "python3": PYTHONS,
    "java": "java",
    "nft": "nft",
    "openssl": "openssl",
    "node_exporter": "prometheus-node-exporter node_exporter node-exporter",
    "prometheus": "prometheus",
    "alertmanager": "prometheus-alertmanager alertmanager",
    "amtool": "amtool",
}
FOLDERS = (
    "/usr/bin /usr/sbin /usr/local/bin /usr/local/sbin /usr/lib*/jvm/*/bin /usr/java/*/bin"
    " /usr/local/*/bin /usr/local/*/*/bin /opt/* /opt/*/bin /opt/*/sbin /opt/*/*/bin"
)
# Programs that are called by name, and so must be on root's PATH.
TOOLS = ("apt-get", "tar", "ss", "pgrep", "runuser", "logger", "find", "pg_ctlcluster")
# In order of preference, where several are installed and none is enabled.
TIME_SERVICES = (
    "chrony.service", "chronyd.service", "ntpsec.service", "ntpd.service", "openntpd.service",
    "systemd-timesyncd.service",
)  # fmt: skip
BUSES = ("dbus.service", "dbus-broker.service")
NO_PYTHON = "no python3 of version 3.11 or newer was found"
LOST_PYTHON = "the Python that Standfast ran on is gone: install 3.11 or newer, then deploy"
# Prints the packages that dpkg has begun to install, and not configured.
UNFINISHED = (
    "dpkg-query -W -f '${db:Status-Status} ${binary:Package}\\n'"
    " | sed -nE 's/^(half-installed|unpacked|half-configured) //p'"
)

# Prints the first of $path, $real and their folders below $root that passes find's test "$@".
_FIRST = """first() {
  set -- -maxdepth 0 "$@"
  for at in "$path" "$real"; do
    while [ ${#at} -gt ${#root} ]; do set -- "$at" "$@"; at=${at%/*}; done
  done
  find -L "$@" -print -quit
}"""
_UNSAFE = 'first "(" ! -uid 0 ! -uid "$(id -u)" -o -perm -002 -o -perm -020 ! -gid 0 ")"'
# Each line is a keyword and its values, with tabs between.
_PROBE = r"""
say() { (IFS='	'; printf '%s\n' "$*"); }
version() {
  case $name in
  python3) timeout 20 "$path" -ISc 'import sys, _ctypes, _sqlite3, _ssl, zlib
print("version", "{}.{}.{}".format(*sys.version_info))' 2>&1 | tail -n 1;;
  java) grep -s ^JAVA_VERSION= "${real%/bin/java}/release" ||
    timeout 20 "$path" -version 2>&1 | grep -m 1 ' version "';;
  node_exporter) timeout 20 "$path" --version 2>&1 | head -n 1;;
  esac
}
found() {
  real=$(readlink -f "$path") unsafe=
  [ "$1" = linked ] || unsafe=$(@UNSAFE@ 2>&-) || unsafe=$path
  say program "$name" "$1" "$path" "$real" "$unsafe" "$(first ! -perm -001 2>&-)"
  [ -z "$unsafe" ] || return 0
  case $asked in *"<$real>"*) ;; *) asked="$asked<$real>"; say version "$real" "$(version)";; esac
}
search() {
  name=$1
  if path=$(readlink "$root@BIN@/$name"); then
    case $path in /*) ;; *) path=$root@BIN@/$path;; esac
    say link "$name" "$path"
    if [ -f "$path" ] && [ -x "$path" ]; then found linked; fi
  fi
  for folder in $folders; do for file in $2; do for path in "$folder"/$file; do
    if [ -f "$path" ] && [ -x "$path" ] && [ "$folder" != "$root@BIN@" ]; then found searched; fi
  done; done; done
}
cd /; asked=
( . "$root/etc/os-release"; say os "$ID" "$ID_LIKE" "$VERSION_ID" "$VERSION_CODENAME" "$PRETTY_NAME"
) 2>/dev/null
say processor "$(uname -m)"
say glibc "$(getconf GNU_LIBC_VERSION 2>/dev/null)"
[ ! -d "$root/run/systemd/system" ] || say systemd "$(systemctl --version | head -n 1)"
for tool in @TOOLS@; do ! command -v $tool >/dev/null || say tool $tool; done
! command -v dpkg-query >/dev/null ||
  for package in $(export DPKG_ADMINDIR="$root/var/lib/dpkg"; @UNFINISHED@); do
    say unfinished "${package%:*}"
  done
for unit in @UNITS@; do
  for folder in /etc /usr/local/lib /usr/lib /lib; do
    [ -f "$root$folder/systemd/system/$unit" ] || continue
    set -- "$root"/etc/systemd/system/*.wants/$unit
    if [ -L "$1" ]; then say unit $unit enabled; else say unit $unit installed; fi
    break
  done
done
"""


def probe(root: str = "") -> str:
    """Return the script whose output `system.parse` reads. Run it as root; it changes nothing.
    `root` is a folder that stands for /.
    """
    words = {"BIN": BIN, "UNSAFE": _UNSAFE, "UNFINISHED": UNFINISHED, "TOOLS": " ".join(TOOLS)}
    script = _PROBE.replace("@UNITS@", " ".join([*TIME_SERVICES, *BUSES]))
    for word, text in words.items():
        script = script.replace(f"@{word}@", text)
    searches = [f"search {name} {shlex.quote(files)}" for name, files in NAMES.items()]
    return "\n".join([_places(root), _FIRST, script.strip(), *searches])


def _places(root: str) -> str:
    folders = " ".join(root + folder for folder in FOLDERS.split())
    return f"root={shlex.quote(root)} folders={shlex.quote(folders)}"


def finder(root: str = "") -> str:
    """Return the script that runs the machine's Python with its own arguments: the linked one, else
    root's `python3`, else any that is new enough. The other linked programs are on its PATH.

    Before a first deploy 3.9 will do: what is on the machine must be seen before anything changes.
    One without its whole library counts as none: python3-minimal, which apt installs first.
    """
    return f"""{_places(root)}
{_FIRST}
fits() {{
  case $path:$real in "$root{BIN}/python3":*python3.1[1-9]) ;;
  *) "$path" -ISc "import ctypes, json, sys; sys.exit(sys.version_info < (3, ${{1:-11}}))" \\
    </dev/null 2>&-;; esac
}}
there() {{ [ -f "$path" ] && [ -x "$path" ] && real=$(readlink -f "$path"); }}
usual=$(command -v python3); export PATH="$root{BIN}:$PATH"
for path in "$root{BIN}/python3" "$usual"; do there && fits && exec "$path" "$@"; done
for folder in $folders; do for file in {shlex.join(PYTHONS.split())}; do
  for path in "$folder"/$file; do
    there && unsafe=$({_UNSAFE}) && [ -z "$unsafe" ] && fits && exec "$path" "$@"
  done
done; done
if [ -e "$root{OURS}" ]; then echo "{LOST_PYTHON}"; exit 1; fi >&2
path=$usual; there && fits 9 && exec "$path" "$@"
echo "{NO_PYTHON}" >&2; exit 127"""


def python(*arguments: str) -> str:
    """Return the command that runs the machine's Python with `arguments`. On a machine without one
    it prints NO_PYTHON and exits with 127, or LOST_PYTHON and 1 if Standfast was deployed there.
    """
    return shlex.join(["sh", "-c", finder(), "python3", *arguments])


def tool(line: str) -> str:
    """Wrap a command line so that it finds Kafka's and Standfast's programs, and "$KAFKA".

    It uses no login shell, because the machine's greeting would end up in the output.
    """
    return sh(f". {PROFILE}", line)


def as_collector(name: str, tls: bool, line: str) -> str:
    """Wrap a command line so that it runs as the collectors' user, with this one's identity. Run as
    root, it would leave files beside the sink that only root can open.
    """
    # With one arena the C library returns the memory of the client library's threads: 110 MB
    # instead of 180 after a million records.
    identity = f"STANDFAST_IDENTITY={IDENTITIES}/{name} " * tls
    return f"runuser -u standfast -- env MALLOC_ARENA_MAX=1 {identity}{line}"


def sh(*commands: str) -> str:
    """Join commands into one that stops at the first failure. The files that they create are
    readable by all, whatever the machine's umask. They find the programs that a deploy linked.
    """
    return f"sh -c {shlex.quote(' && '.join((PREAMBLE, *commands)))}"
