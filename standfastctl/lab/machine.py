"""The lab as programs use it: `Lab.load("inventory/lab.yml").up()`, then hosts by name.

Over 300 lines: it is the one door to the lab, with a short method for each of its commands.
"""

import os
import shutil
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from standfastctl.lab import (
    delay,
    foreign,
    guest,
    image,
    network,
    packages,
    require,
    saved,
    ssh,
    status,
    uplink,
)
from standfastctl.lab import host as hosts
from standfastctl.lab import plan as plans
from standfastctl.lab.network import enter
from standfastctl.lab.shell import LabError, Late, Usage, run, together, wait_until
from standfastctl.lab.status import HostStatus

__all__ = ["HostStatus", "Lab", "LabError", "Late", "enter"]
BOOT_ID = "/proc/sys/kernel/random/boot_id"


def _silent(_: str) -> None:
    """Say nothing: what a program that uses the lab hears by default."""


@dataclass(frozen=True)
class Lab:
    """A lab on this machine. Every method raises LabError, with one line of what and what to do."""

    plan: plans.Plan
    say: Callable[[str], None] = _silent

    @classmethod
    def load(
        cls, inventory: str | Path = "inventory/lab.yml", say: Callable[[str], None] = _silent
    ) -> Lab:
        """The lab that an inventory names; `say` is called with a line for each step."""
        return cls(plans.load(inventory), say)

    # --- the whole lab ---

    def up(self, suite: str | None = None, bare: Sequence[str] | None = None) -> None:
        """Bring every host up, bare if it is new; hosts that run are left alone.

        `suite` is one of image.SUITES (default: $SUITE, then what the hosts are, then the first).
        Given `bare`, the new hosts that it does not name begin with Java and Python installed.
        """
        require.everything(self.plan)
        wanted = suite or os.environ.get("SUITE")
        if wanted not in (None, *image.SUITES):
            raise Usage("SUITE", f"must be {' or '.join(image.SUITES)}, is {wanted!r}")
        kept_bare = self.plan.machines if bare is None else [*map(self.plan.machine, bare)]
        with self._alone():
            self._own_folder()
            base = self._base(wanted)
            for machine in self.plan.machines:
                if not self.plan.disk_of(machine.name).exists():
                    self._furnish(machine.name, self._layer(machine, base, machine in kept_bare))
            ssh.prepare(self.plan)
            ssh.sockets(self.plan).mkdir(parents=True, exist_ok=True)
            network.build(self.plan)
            uplink.build(self.plan)
            names = [machine.name for machine in self.plan.machines]
            together([partial(self._ensure_running, name, base) for name in names])
            self._look_for_packages(base)

    def down(self) -> None:
        """End every host and take away all that the lab made, disks included; keep the images.

        Works from names alone: after a crash, or with hosts that the inventory no longer has.
        """
        require.linux_and_root()
        with self._alone():
            ssh.hang_up(self.plan)
            group = hosts.group(self.plan)
            names = (
                [path.name for path in group.iterdir() if path.is_dir()] if group.exists() else []
            )
            self._keep_packages(names)
            for name in names:
                hosts.end(self.plan, name)
            hosts.kill_group(self.plan)
            together([partial(hosts.wait_until_gone, self.plan, name) for name in names])
            hosts.remove_group(group)
            delay.remove(self.plan)
            for program in network.inhabitants(self.plan.title):
                if not program.endswith(" ssh"):  # a command's ssh logs out some seconds after it
                    self.say(f"process {program} still lives in the network that is now gone")
            network.remove(self.plan)
            uplink.remove(self.plan)
            for folder in ("disks", "seeds", "packages"):
                shutil.rmtree(self.plan.folder / folder, ignore_errors=True)
            (self.plan.folder / "base").unlink(missing_ok=True)
            shutil.rmtree(self.plan.state, ignore_errors=True)
            hosts.sweep(self.plan)

    def save(self, name: str) -> None:
        """Save the lab as it is now, under `name`. Its hosts are killed, and booted again."""
        kept, names = saved.folder(self.plan, name), [one.name for one in self.plan.machines]
        with self._alone():
            self.kill(*names)
            saved.keep(self.plan, kept)
        self.up()

    def restore(self, name: str) -> None:
        """Replace the lab with the one saved under `name`, and boot it."""
        kept = saved.find(self.plan, name)
        self._own_folder()
        self.down()
        with self._alone():
            saved.copy(kept, self.plan.folder)
        self.up()

    def status(self) -> list[HostStatus]:
        """Return each host's status, in the inventory's order."""
        require.linux_and_root()
        return [status.of(self.plan, machine) for machine in self.plan.machines]

    def delay(self, milliseconds: int) -> None:
        """Lengthen the round trip between the control node and every host; 0 ends that."""
        require.linux_and_root()
        self._must_be_up()
        delay.apply(self.plan, milliseconds)

    # --- one host ---

    def boot(self, name: str) -> None:
        """Switch a host on and wait until it can be logged in to."""
        self.plan.machine(name)
        require.everything(self.plan)
        self._must_be_up()
        self._ensure_running(name, self._recorded_base())

    def check(self) -> None:
        """Raise LabError if this machine lacks something that a lab needs."""
        require.everything(self.plan)

    def power_off(self, name: str) -> None:
        """Shut a host down cleanly, and wait until it is off."""
        self._running(name)
        if hosts.is_frozen(self.plan, name):
            raise LabError(f"lab {self.plan.name}: {name}", "is frozen: thaw it first")
        if self.plan.machine(name).guest:  # its answer may be cut off
            run(*self.ssh_command(name, "sudo systemctl poweroff"), place=name, check=False)
        hosts.ask_to_power_off(self.plan, name)
        hosts.wait_until_gone(self.plan, name, 120)
        ssh.hang_up(self.plan, name)

    def reboot(self, name: str) -> None:
        """Shut a host down cleanly, and boot it again."""
        self.power_off(name)
        self.boot(name)

    def kill(self, *names: str) -> None:
        """Let hosts die silently: their links go down first, so that no connection is reset.

        What they had written and not flushed survives, as it does in a crash of all processes. Only
        a guest loses it.
        """
        self._unplug(names)
        self._bury(names)

    def cut(self, *names: str) -> None:
        """Cut the power of hosts at once: silent, and what was not flushed to disk is lost."""
        self._unplug(names)
        containers = [name for name in names if not self.plan.machine(name).guest]
        together([partial(hosts.cut_disk, self.plan, name) for name in containers])
        self._bury(names)

    def replace(self, name: str, bare: bool = True) -> None:
        """Put a new, bare machine in a host's place: another disk, another host key. known_hosts
        keeps the old key, as a real operator's does. The address is what the inventory says now.
        So is its system. Unless `bare`, a Debian has Java and Python already.
        """
        machine = self.plan.machine(name)
        require.linux_and_root()
        self._must_be_up()
        with self._alone():
            layer = self._layer(machine, self._recorded_base(), bare)
            if hosts.is_on(self.plan, name):
                self.kill(name)
            self.plan.disk_of(name).unlink(missing_ok=True)
            self._furnish(name, layer)
            known = ssh.known_hosts(self.plan)
            before = known.read_text()
            ssh.forget(self.plan, name)
            ssh.prepare(self.plan)
            uplink.build(self.plan)  # its rules name the hosts' addresses
        try:
            self.boot(name)
        finally:
            ssh.hang_up(self.plan, name)
            known.write_text(before)

    def freeze(self, name: str) -> None:
        """Stop every process of a host where it stands; the kernel's side still answers."""
        self._running(name)
        hosts.freeze(self.plan, name, True)

    def thaw(self, name: str) -> None:
        """Let a frozen host go on."""
        self._running(name)
        hosts.freeze(self.plan, name, False)

    def link_down(self, name: str) -> None:
        """Pull a host's cable: nothing reaches it and nothing comes from it."""
        self._unplug([name])

    def link_up(self, name: str) -> None:
        """Put a host's cable back."""
        self._running(name)
        network.set_link(self.plan, name, up=True)

    def set_clock(self, name: str, unix_seconds: int) -> None:
        """Set a guest's clock by `date -s`. Raises Usage for a container: it has this machine's."""
        if not self.plan.machine(name).guest:
            raise Usage(name, "shares this machine's clock, which is never set: use a `guest`")
        # The inventory may have changed since the host was booted.
        ours = Path(BOOT_ID).read_text().strip()
        own_kernel = f'! systemd-detect-virt -q --container && [ "$(cat {BOOT_ID})" != {ours} ]'
        run(*self.ssh_command(name, f"{own_kernel} && sudo date -s @{unix_seconds}"), place=name)

    def ssh(self, name: str, command: Sequence[str] = ()) -> int:
        """Run a command on a host as the lab's user, or open a shell; return its exit code."""
        self._running(name)
        return subprocess.run(self.ssh_command(name, *command), check=False).returncode

    def ssh_command(self, name: str, *command: str) -> list[str]:
        """The program and arguments that run a command on a host over SSH."""
        return self.command("ssh", "-F", str(self.plan.folder / "ssh_config"), name, *command)

    def command(self, *command: str) -> list[str]:
        """The program and arguments that run a command in the controller's namespace."""
        self._must_be_up()
        return network.command_in(self.plan.title, *command)

    # --- how ---

    def _alone(self) -> AbstractContextManager[int]:
        return image.alone(self.plan.folder, f"lab {self.plan.name}", self.say, wait=False)

    def _own_folder(self) -> None:
        owner = self.plan.folder / "lab"
        if owner.exists() and owner.read_text().strip() != self.plan.name:
            raise Usage(
                str(self.plan.folder),
                f"belongs to the lab {owner.read_text().strip()}: name another `ssh.config`",
            )
        owner.write_text(f"{self.plan.name}\n")

    def _base(self, suite: str | None) -> Path:
        """The image the hosts are built on: the one their disks began with, while there are any."""
        record = self.plan.folder / "base"
        if record.exists():
            base = self._recorded_base()
            own = image.suite_of(base)
            if suite not in (None, own):
                raise LabError(
                    f"lab {self.plan.name}",
                    f"its hosts are {own}, not {suite}: say SUITE={own}, or take it down first",
                )
            return base
        base = image.base(suite or image.SUITES[0], hosts.group(self.plan, "image"), self.say)
        with packages.alone(self.say):
            packages.lay(self.plan, image.suite_of(base))
        record.write_text(f"{base}\n")
        return base

    def _layer(self, machine: plans.Machine, base: Path, bare: bool) -> Path | None:
        """Return the layer that a new machine has on top of `base`, built if need be."""
        if machine.guest:
            return guest.layer(machine.guest, base, self.say)
        if machine.foreign:
            return foreign.layer(base, self.say)
        return packages.installed(base, self.say) if machine.java and not bare else None

    def _furnish(self, name: str, layer: Path | None) -> None:
        """Note the layer of a host that has no disk yet."""
        link = self.plan.layer_of(name)
        link.unlink(missing_ok=True)
        if layer:
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(layer)

    def _recorded_base(self) -> Path:
        base = Path((self.plan.folder / "base").read_text().strip())
        if not base.exists():
            raise LabError(
                str(base),
                "the image that the hosts' disks are built on is gone: "
                "take the lab down and up again",
            )
        return base

    def _keep_packages(self, names: Sequence[str]) -> None:
        record = self.plan.folder / "base"
        inits = [hosts.init(self.plan, name) for name in names]
        if record.exists():
            suite = image.suite_of(Path(record.read_text().strip()))
            with packages.alone(self.say):
                packages.keep(suite, [Path(f"/proc/{pid}/root") for pid in inits if pid])

    def _look_for_packages(self, base: Path) -> None:
        """Warn if the hosts cannot reach the package mirror: a deploy would fail."""
        mirror, port = image.mirror_of(base)
        probe = f"timeout 5 bash -c ': < /dev/tcp/{mirror}/{port}'"
        command = self.ssh_command(self.plan.machines[0].name, probe)
        if subprocess.run(command, capture_output=True, check=False).returncode != 0:
            self.say(
                f"warning: the hosts do not reach {mirror}:{port}, so no package can be installed: "
                "look at this machine's network and firewall"
            )

    def _ensure_running(self, name: str, base: Path) -> None:
        place = f"lab {self.plan.name}: {name}"
        machine = self.plan.machine(name)
        began = time.monotonic()
        plugged_in = machine.guest or network.exists(self.plan.title_of(name))
        if hosts.is_on(self.plan, name) and plugged_in:
            network.set_link(self.plan, name, up=True)
            hosts.freeze(self.plan, name, False)
        else:
            # One boot of a host at a time: two of one disk would destroy it.
            with image.alone(self.plan.state / name, place, self.say, wait=False):
                hosts.kill_group(self.plan, name)
                hosts.wait_until_gone(self.plan, name)
                network.plug_in(self.plan, machine, uplink.mtu())
                if machine.guest:
                    guest.make_disk(self.plan, machine, base, uplink.mtu())
                    guest.start(self.plan, machine)
                else:
                    hosts.make_disk(self.plan, name)
                    hosts.start(self.plan, name, base)
        if not hosts.disk_fits(self.plan, name):
            self.say(
                f"{name}'s disk has another size than the inventory says: it changes when the lab "
                "is taken down and brought up again"
            )
        lab = self.plan.title

        def answers() -> bool:
            if not hosts.runs(self.plan, name):
                words = hosts.last_words(self.plan, name)
                raise LabError(place, f"died while booting, its last words: {words}")
            return network.answers(lab, *machine.door)

        log = self.plan.console_of(name)
        wait_until(answers, 120, place, f"sshd does not answer (see {log})", every=0.1)
        state = run(
            *self.ssh_command(name, "systemctl is-system-running --wait"),
            place=place,
            seconds=60,
            check=False,
        ).strip()
        if state != "running":
            raise Late(
                place,
                f"booted, but its systemd says {state or 'nothing'}: "
                f"see `systemctl --failed` there and {log}",
            )
        self.say(f"{name} {machine.address} runs ({time.monotonic() - began:.1f} s)")

    def _running(self, name: str) -> None:
        self.plan.machine(name)
        require.linux_and_root()
        if not hosts.is_on(self.plan, name):
            raise LabError(f"lab {self.plan.name}: {name}", "is not running")

    def _must_be_up(self) -> None:
        if not network.exists(self.plan.title):
            raise LabError(f"lab {self.plan.name}", "is not up: bring it up first")

    def _unplug(self, names: Sequence[str]) -> None:
        """Pull these hosts' cables. Raises LabError, with none pulled, if one does not run."""
        for name in names:
            self._running(name)
        for name in names:
            network.set_link(self.plan, name, up=False)

    def _bury(self, names: Sequence[str]) -> None:
        """Kill every process of these hosts, and wait until they are gone."""
        for name in names:
            (hosts.kill_group if self.plan.machine(name).guest else hosts.end)(self.plan, name)
        for name in names:
            hosts.wait_until_gone(self.plan, name)
            ssh.hang_up(self.plan, name)
