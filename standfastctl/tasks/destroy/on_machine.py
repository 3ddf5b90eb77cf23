"""Find and remove what Standfast has on this machine.

Sent over SSH and run by the machine's own Python as root, with the standard library alone. The
arguments are a method of Machine, footprint.request and the method's own, both as JSON. Each method
can be repeated, also after it was killed.

What a later run can no longer see is noted under "destroy" in the machine's record of its cluster.
That record stays with the data, so that no other cluster adopts them; a deploy writes it anew.

Over 300 lines: it travels to the machine as one file.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

SYSUSERS = "!*"  # the password of systemd-sysusers' accounts; useradd and adduser write others
LOST = "lost+found"  # its file system's, though systemd gives it to a service


def run(*command: str, check: bool = True) -> str:
    """Return a command's output. With `check`, raise OSError if it fails."""
    try:
        return subprocess.run(command, capture_output=True, text=True, check=check).stdout
    except subprocess.CalledProcessError as error:
        raise OSError(f"{' '.join(command)}: {error.stderr.strip()}") from None
    except FileNotFoundError:
        if check:
            raise
        return ""


def text(path: Path) -> str:
    """Return a file's text; "" if it is missing."""
    return path.read_text("utf-8", "surrogateescape") if path.is_file() else ""


def children(folder: Path) -> list[Path]:
    return sorted(folder.iterdir()) if folder.is_dir() else []


def matches(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatch(name, pattern) for pattern in patterns)


class Machine:
    """`root` is the folder that stands for /."""

    def __init__(self, asked: Mapping[str, Any], root: Path = Path("/")) -> None:
        self.asked, self.root = asked, root
        self.place = {key: self.at(path) for key, path in asked["layout"].items()}
        self.sets, self.state, self.units = (self.place[k] for k in ("SETS", "STATE", "UNITS"))
        self.homes = {user: self.at(home) for user, home in asked["homes"].items()}
        points = (line.split()[4] for line in text(self.at("/proc/self/mountinfo")).splitlines())
        self.mounts = {
            self.at(re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), p)) for p in points
        }
        self.record: dict[str, Any] = {}
        with suppress(ValueError):
            self.record = json.loads(text(self.place["MEMBERSHIP"]))
        self.noted: dict[str, Any] = self.record.get("destroy", {})

    def at(self, path: str) -> Path:
        return self.root / path.lstrip("/")

    def shown(self, paths: Iterable[Path]) -> list[str]:
        return sorted({f"/{path.relative_to(self.root)}" for path in paths})

    # --- what is there ---

    def table(self, name: str) -> dict[str, list[str]]:
        rows = (line.split(":") for line in text(self.at(f"/etc/{name}")).splitlines())
        return {row[0]: row for row in rows if len(row) > 3}

    def accounts(self) -> tuple[dict[str, int], dict[str, int]]:
        """Return the users and the groups that a deploy created, each with its id."""
        wanted = self.asked["users"] if self.sets.exists() else {}
        passwd, group = self.table("passwd"), self.table("group")
        made = [{n for n, row in self.table(of).items() if row[1] == SYSUSERS and n in wanted}
                for of in ("shadow", "gshadow")]  # fmt: skip
        users = {
            n: int(row[2]) for n, row in passwd.items() if n in made[0] and row[4] == wanted[n]
        }
        used = {row[3] for name, row in passwd.items() if name not in users}
        ours = made[1] | users.keys()
        return users, {
            n: int(row[2]) for n, row in group.items() if n in ours and row[2] not in used
        }

    def links(self) -> list[Path]:
        """Return the links by which the system finds the files of a set."""
        ours = re.compile(rf"{self.asked['layout']['SETS']}/[^/]+/(current|[0-9a-f]{{16}})/")
        every = (path for path in self.tree(self.at("/etc")) if self.sets not in path.parents)
        return [path for path in every if path.is_symlink() and ours.match(str(path.readlink()))]

    def enabling(self, unit: str) -> list[Path]:
        """Return the links that start a unit at boot."""
        return [path for path in self.units.glob("*.wants/*") if path.name == unit]

    def installed(self) -> list[Path]:
        """Return the sets, keys and archives. The operator may have made a link in BIN."""
        kept = (self.place["MEMBERSHIP"], self.place["BIN"])
        folders = (of for of in (self.sets, self.place["PROGRAMS"]) if not of.is_symlink())
        return [path for folder in folders for path in children(folder) if path not in kept]

    def data(self) -> list[Path]:
        """Return Standfast's entries in the folders of data, which it may share with others."""
        if not self.sets.exists():
            return []
        found, users = [self.at(path) for path in self.noted.get("data", ())], self.accounts()[0]
        adopted = text(self.place["ADOPTION"] / "stage") in ("complete", "final")
        others = self.place["ADOPTION"].exists() and not adopted  # old servers may use the homes
        for user, home in () if others else self.homes.items():
            if user in users or (self.sets / user / "current").is_symlink():
                found += [p for p in children(home) if matches(p.name, self.asked["in_home"])]
        ids = {int(row[2]) for n, row in self.table("passwd").items() if n in self.asked["users"]}
        for path in filter(Path.exists, children(self.state)):
            owned = path.stat().st_uid in ids and not path.name.startswith(".")  # such as .ssh
            found += [path] * (owned or path.name in self.asked["in_state"])
        return sorted(set(filter(os.path.lexists, found)))

    def tree(self, top: Path) -> Iterator[Path]:
        """Yield `top` and all below it, parents first, through no link and into no other mount."""
        yield top
        with suppress(FileNotFoundError):  # the servers may be running
            for path in [] if top.is_symlink() else children(top):
                yield from () if path in self.mounts else self.tree(path)

    def look(self) -> dict[str, Any]:
        """Return the fields of survey.Seen."""
        data, links, size = self.data(), self.links(), 0
        for path in (path for top in data for path in self.tree(top)):
            with suppress(FileNotFoundError):
                size += path.lstat().st_blocks * 512
        known = (p.name for p in self.sets.glob("*/current/*.service"))  # also if it is disabled
        units = {name for name in known if matches(name, self.asked["units"])}
        units |= {path.name for path in links if path.parent == self.units}
        metas = (text(path / "meta.properties") for path in data if path.name == "data")
        sockets = run("ss", "-Htn", "state", "established", check=False).splitlines()
        ends = [[end.rpartition(":") for end in line.split()[2:4]] for line in sockets]
        peers = {there[0] for here, there in ends if int(here[2]) in self.asked["ports"]}
        tops = (self.sets, self.place["PROGRAMS"], *data, *(path.parent for path in data))
        machines, (users, groups) = self.hosts_file()[1], self.accounts()
        return {
            "record": self.record,
            "rendered": text(self.sets / "base/staged/sysusers.conf"),
            "cluster_ids": re.findall(r"^cluster\.id=(\S+)", "\n".join(metas), re.MULTILINE),
            "machines": [line.split()[-1] for line in machines],
            "units": sorted(units),
            "users": sorted(users),
            "installed": bool(links or self.installed() or users or groups or machines),
            "data": self.shown(data),
            "size": size,
            "linked": self.shown(filter(Path.is_symlink, tops)),
            "clients": sorted({re.sub(r"[][]|::ffff:", "", peer) for peer in peers}),
            "narrowed": bool(children(self.place["NARROWED"])),
            "saved": any(self.place["KAFKA"].glob("salvage/*/alarm*")),
        }

    def hosts_file(self) -> tuple[list[str], list[str]]:
        """Return the lines of /etc/hosts outside Standfast's block, and those in it."""
        lines, (begin, end, _) = text(self.at("/etc/hosts")).splitlines(), self.asked["hosts_file"]
        if begin not in lines or end not in lines:
            return lines, []
        first, last = lines.index(begin), lines.index(end)
        return lines[:first] + lines[last + 1 :], [*filter(str.strip, lines[first + 1 : last])]

    # --- changes ---

    def write(self, path: Path, content: str) -> None:
        new = path.with_name(f".{path.name}.standfast")
        new.write_text(content, "utf-8", "surrogateescape")
        new.chmod(0o644)
        run("sync", str(new))
        new.replace(path)
        run("restorecon", str(path), check=False)
        run("sync", str(path.parent))

    def note(self, **facts: object) -> None:
        """Remember `facts` for a later run."""
        if self.sets.exists():
            self.noted |= facts
            record = {"cluster": self.asked["cluster"], "authorities": [], "applications": []}
            self.record = {**record, "handed_out": {}, **self.record, "destroy": self.noted}
            self.write(self.place["MEMBERSHIP"], json.dumps(self.record))

    def erase(self, *tops: Path) -> None:
        """Delete these trees. A mount point among them is emptied; one below them stays whole."""
        for path in reversed([p for top in tops for p in self.tree(top) if LOST not in p.parts]):
            if path.is_symlink() or not path.is_dir():
                path.unlink(missing_ok=True)
            else:
                self.prune(path)

    def prune(self, *folders: Path) -> None:
        """Remove those of these folders that are empty."""
        for folder in folders:
            if folder.is_dir() and not (folder.is_symlink() or folder in self.mounts):
                with suppress(OSError):
                    folder.rmdir()

    def stop(self, units: list[str]) -> None:
        """Stop these units, also for the next boot. systemd may no longer know one."""
        self.erase(*(link for unit in units for link in self.enabling(unit)))
        run("sync", "-f", str(self.units))
        run("systemctl", "stop", *units, *self.asked["timers"], check=False)
        states = run("systemctl", "show", "--value", "-p", "ActiveState", *units).split()
        if set(states) - {"inactive", "failed"}:
            raise OSError(f"not all of these have stopped: systemctl status {' '.join(units)}")
        run("systemctl", "reset-failed", *units, check=False)

    def uninstall(self) -> None:
        """Remove all but the data, which root then owns. Only the firewall may still be active."""
        if self.sets.exists():
            self.note(data=self.shown(self.data()))
            self.remove_links()
            self.erase(*self.installed())
            self.erase(*(p for p in children(self.place["RUN"]) if not p.name.startswith("roll.")))
            self.erase(self.place["ALERTS"])  # or a new deploy would report this shutdown
            self.remove_accounts()
        outside, block = self.hosts_file()
        if block:
            mark = self.asked["hosts_file"][2]
            # If no line was recorded, the machine's own name may have no other.
            own = [line for line in block if line.split()[-1] == self.asked["name"]]
            lines = [line.rpartition(mark)[2] for line in outside]
            lines += own * (lines == outside)
            self.write(self.at("/etc/hosts"), "".join(f"{line}\n" for line in lines))
        run("sync")

    def remove_links(self) -> None:
        links = self.links()
        if (self.sets / "firewall").exists():
            self.stop([self.asked["layout"]["FIREWALL"]])
            nft = str(self.place["BIN"] / "nft")  # rules on trial have no unit yet
            run(nft, "delete", "table", "inet", "standfast", check=False)
        # A deploy enables a wait for the clock after its drop-in, without which it has no limit.
        for link in (link for link in links if link.name == "standfast.conf"):
            for wanted in self.enabling(link.parent.stem):
                if "-wait" in wanted.name and wanted.lstat().st_mtime >= link.lstat().st_mtime:
                    wanted.unlink()
        narrowing = [self.units / f"{user}.service.d/ensemble.conf" for user in self.homes]
        self.erase(*links, *narrowing)
        self.prune(*{p.parent for p in (*links, *narrowing) if p.parent.parent == self.units})
        self.prune(*map(self.at, self.asked["made"]))
        run("systemctl", "daemon-reload")

    def remove_accounts(self) -> None:
        """Give their files to root first: the next account gets the same id. systemd gives a folder
        back to its service at the first start, if the top has another owner.
        """
        users, groups = self.accounts()
        uids, gids = set(users.values()), set(groups.values())
        logs = [self.at(f"/var/log/{user}") for user in self.homes]
        for top in filter(Path.exists, (self.state, *self.homes.values(), *logs, *self.data())):
            for path in self.tree(top.resolve()):
                uid, gid = (status := path.lstat()).st_uid, status.st_gid
                if uid in uids or gid in gids:
                    os.lchown(path, 0 if uid in uids else -1, 0 if gid in gids else -1)
        run("sync")
        for user in users:
            run("userdel", user)
        for group in groups.keys() & self.table("group").keys():  # it has members
            run("groupdel", group)

    def delete(self) -> list[str]:
        """Delete the data. Returns what is left in their folders."""
        self.note(deleting=True)
        data = self.data()
        self.erase(*data)
        folders = {self.state, *(self.at(path).parent for path in self.noted.get("data", ()))}
        self.prune(self.place["METRICS"], *folders)
        run("sync")
        left = (p for folder in {*folders, *self.homes.values(), *data} for p in children(folder))
        return self.shown(path for path in left if path not in data and path.name != LOST)

    def finish(self, data: bool) -> None:
        """Remove the lock's folder, and with `data` the last that tells of the cluster."""
        programs = self.place["PROGRAMS"]
        if data:
            self.erase(*[self.place["BIN"]] * (not programs.is_symlink()), self.place["MEMBERSHIP"])
            self.prune(programs, self.sets)
        self.erase(self.place["RUN"])
        run("sync")


if __name__ == "__main__":
    method, asked, own = sys.argv[1:]
    try:
        print(json.dumps(getattr(Machine(json.loads(asked)), method)(**json.loads(own))))
    except OSError as error:
        sys.exit(str(error))
