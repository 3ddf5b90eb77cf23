"""A host with a kernel of its own: Debian's, under QEMU, with AppArmor or SELinux enforcing.

QEMU emulates the processor, so it needs nothing of this machine but a tap device on the bridge.
The guest's whole system is on its disk. Its page cache dies with QEMU, so a kill is a power cut.
"""

import hashlib
import shlex
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from standfastctl.cluster.system.releases import RELEASES
from standfastctl.lab import host as hosts
from standfastctl.lab import image, network, packages, ssh
from standfastctl.lab.plan import USER, Machine, Plan
from standfastctl.lab.shell import run

PACKAGES = ("linux-image-cloud-amd64", "udev", "e2fsprogs", "python3", "prometheus-node-exporter")
# Each security module with the time service that it usually comes with, on Debian and on RHEL.
PACKAGES_OF = {
    "apparmor": ("apparmor", "systemd-timesyncd"),
    "selinux": ("selinux-basics", "selinux-policy-default", "auditd", "chrony"),
}
# Goes on where packages.INSTALL ends.
CONFIGURE = """
systemctl --quiet --root=root mask prometheus-node-exporter.service serial-getty@.service
systemctl --quiet --root=root unmask systemd-networkd.service systemd-networkd.socket
systemctl --quiet --root=root enable systemd-networkd.service
echo '/dev/vda / ext4 defaults 0 1' > root/etc/fstab
"""
CONFIGURE_OF = {
    "apparmor": "",
    "selinux": "chroot root setsebool -P -N allow_execmem on",
}
# In a mount namespace of its own: $1 is the disk, $2 the layers, $3 the seed, $4 a folder.
FILL = f"""
  mount -o loop "$1" "$4/disk"
  mount -t overlay lab -o "lowerdir=$2" "$4/root"
  cp -a "$4/root/." "$4/disk"
  rm -rf "$4/disk/tmp/"*  # the policy has no label for what lies there
  cp -r --preserve=mode "$3/." "$4/disk"
  chroot "$4/disk" chown -R {USER}: /home/{USER}
  contexts=/etc/selinux/default/contexts/files/file_contexts
  if [ -e "$4/disk$contexts" ]; then
    mount -t proc -o ro proc "$4/disk/proc"
    chroot "$4/disk" setfiles -m -F -e /proc $contexts /
  fi
  umount --recursive "$4/disk"
"""
MEMORY_MB = 2048
# The defences against speculative execution cost much in an emulator, which does not speculate.
# So does each reading of a clock other than the TSC. On a busy machine the timer's check at boot
# can fail.
KERNEL_OPTIONS = (
    "root=/dev/vda console=ttyS0 enforcing=1 mitigations=off tsc=reliable no_timer_check"
)
# With ERMS, the kernel and libc copy memory by an instruction that QEMU emulates byte by byte.
CPU = "max,la57=off,erms=off"
# The kernel shares the CPU by sessions (autogroup). A container has one for each service, and the
# whole guest only one: it would starve beside them. With more weight, it starves starting brokers.
NICE = -6
FAIR_SHARE = f"{{ echo {NICE} > /proc/self/autogroup; }} 2>/dev/null; nice -n {NICE}"


def layer(module: str, base: Path, say: Callable[[str], None]) -> Path:
    """Return the layer that makes a guest of a base image, built now if it is not there."""
    names = (*PACKAGES, *PACKAGES_OF[module], RELEASES[image.suite_of(base)].java)
    script = CONFIGURE + CONFIGURE_OF[module]
    recipe = hashlib.sha256(" ".join((*names, script)).encode()).hexdigest()
    folder = base.with_name(f"{base.name}.{module}-{recipe[:12]}")
    packages.build(base, folder, f"a kernel and {module}", names, say, script)
    return folder


def _seed(plan: Plan, machine: Machine, mtu: int) -> Path:
    """Lay out a host's files, with the guest's address and its only time server."""
    root = ssh.seed(plan, machine)
    files = {
        "etc/systemd/network/lab.network": f"[Match]\nType=ether\n[Network]\n"
        f"Address={machine.address}/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n"
        f"[Route]\nGateway={plan.controller}\nMTUBytes={mtu}\n",
        "etc/systemd/timesyncd.conf": f"[Time]\nNTP={plan.controller}\nFallbackNTP=\n",
        "etc/chrony/chrony.conf": f"server {plan.controller} iburst\nmakestep 1 3\nrtcsync\n",
    }
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root


def make_disk(plan: Plan, machine: Machine, base: Path, mtu: int) -> None:
    """Make the guest's disk unless it is there. It is labelled here: emulation takes minutes."""
    name = machine.name

    def fill(disk: Path) -> None:
        layers, seed = packages.layers(plan, name, base), _seed(plan, machine, mtu)
        script = ("unshare", "--mount", "sh", "-ec", FILL, "sh")
        run(*script, disk, layers, seed, hosts.mount_points(plan, name), place=name, seconds=600)

    hosts.make_disk(plan, name, fill)


def start(plan: Plan, machine: Machine) -> None:
    """Boot a guest whose disk and tap device are ready; returns at once."""
    name, boot = machine.name, plan.layer_of(machine.name) / "boot"
    hosts.make_group(plan, name)
    (inside := hosts.group(plan, name) / "payload").mkdir()  # which `freeze` stops
    qemu = [
        "qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio",
        "-accel", "tcg,thread=multi", "-cpu", CPU, "-smp", "2", "-m", str(MEMORY_MB),
        "-kernel", str(max(boot.glob("vmlinuz-*"))), "-initrd", str(max(boot.glob("initrd.img-*"))),
        "-append", f"{KERNEL_OPTIONS} security={machine.guest}",
        # This machine outlives the guest's power cut, so it need not flush.
        "-drive", f"file={plan.disk_of(name)},format=raw,if=virtio,cache=unsafe",
        "-netdev", f"tap,id=lab,ifname={name},script=no,downscript=no",
        "-device", f"virtio-net-pci,netdev=lab,mac={network.mac(machine)},romfile=",
        "-device", "virtio-rng-pci",
    ]  # fmt: skip
    time_server = [sys.executable, "-m", "standfastctl.lab.time_server", str(plan.controller)]
    both = f"{shlex.join(time_server)} & {FAIR_SHARE} {shlex.join(qemu)}; kill $!"
    command = network.command_in(plan.title, "sh", "-c", both)
    with plan.console_of(name).open("ab") as console:
        subprocess.run(
            ["sh", "-c", hosts.JOIN, str(inside), *command],
            stdin=subprocess.DEVNULL, stdout=console, stderr=console, check=True,
        )  # fmt: skip
