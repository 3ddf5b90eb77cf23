"""With this folder in PYTHONPATH, Python lacks what it lacks on a Mac, and calls itself arm64."""

import errno
import os
import platform
import select
import signal
import socket
import sys
import time

LINUX = {
    socket: "TCP_INFO TCP_USER_TIMEOUT TCP_KEEPIDLE TCP_CORK TCP_QUICKACK SO_PEERCRED SOCK_CLOEXEC "
    "SOCK_NONBLOCK SO_BINDTODEVICE AF_NETLINK AF_PACKET MSG_MORE",
    os: "fdatasync posix_fallocate posix_fadvise pipe2 memfd_create eventfd pidfd_open getrandom "
    "sched_getaffinity copy_file_range splice O_TMPFILE O_DIRECT O_PATH O_NOATIME",
    select: "epoll",
    signal: "sigtimedwait sigwaitinfo pidfd_send_signal",
    time: "CLOCK_BOOTTIME",
}
for module, names in LINUX.items():
    for name in names.split():
        vars(module).pop(name, None)
        if name in getattr(module, "__all__", ()):
            module.__all__.remove(name)
sys.modules.pop("selectors", None)  # it has chosen epoll


def no_proc(event, arguments):
    if event in ("open", "os.listdir") and str(arguments[0]).startswith(("/proc/", "/sys/")):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), arguments[0])


sys.addaudithook(no_proc)
platform.machine = lambda: "arm64"
