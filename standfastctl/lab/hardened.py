"""A host as a company's security rules leave it, so that every deploy onto the lab meets one.

Its umask is 027, nothing runs in /tmp, log-in shells greet, and the hosts file has full names and
aliases. sshd listens at an address and a port of its own (`Machine.door`).
"""

from pathlib import Path

from standfastctl.lab.plan import Machine, Plan

FILES = {
    "etc/profile.d/hardened.sh": "umask 027\necho 'Authorised use only. All is logged.'\n",
    "etc/sudoers.d/hardened": "Defaults umask=0027, umask_override\n",
    "etc/systemd/system/ssh.service.d/hardened.conf": "[Service]\nUMask=0027\n",
    "etc/systemd/system/hardened.service": """[Unit]
Description=Lets nothing run in /tmp
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mount -o remount,nosuid,nodev,noexec /tmp
""",
}


def harden(plan: Plan, machine: Machine, root: Path) -> None:
    """Add to the files that make a host of the base image, in `root`."""
    address, port = machine.door
    domain = f"{plan.name}.example"
    names = "".join(
        f"{other.address} {other.name}.{domain} {other.name} data-{other.name}\n"
        for other in plan.machines
    )
    own = f"127.0.0.1 localhost {machine.name}.{domain} {machine.name}\n::1 localhost\n"
    sshd = f"ListenAddress {address}\nPort {port}\n"
    written = {"etc/hosts": own + names, "etc/ssh/sshd_config.d/hardened.conf": sshd}
    for name, text in {**FILES, **written}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "etc/sudoers.d/hardened").chmod(0o440)
    wanted = root / "etc/systemd/system/sysinit.target.wants/hardened.service"
    wanted.parent.mkdir()
    wanted.symlink_to("../hardened.service")
