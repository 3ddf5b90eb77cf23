#!/bin/sh
# Installs the Debian packages that this machine lacks, by apt.
# Usage: sh setup.sh [NEED…]   control (a checkout's control node), lab, java, maven, chromium, kcat, vde, cc, qemu; default: the first three
#        sh setup.sh servers   what `make test` needs. Without root it names what is missing, and fails only for Java, Python and ssh
set -eu

say() { echo "standfast: $*" >&2; }

[ $# -gt 0 ] || set -- control lab java
case " $* " in *" servers "*) set -- "$@" control java ;; esac
needs=" $* "
needed() { case $needs in *" $1 "*) ;; *) return 1 ;; esac; }

! needed lab || [ "$(uname -s)" = Linux ] || { say "$(uname -s) cannot run the lab's hosts: use a Debian or Ubuntu machine"; exit 2; }

if needed control; then
    version=$(cat "$(dirname "$0")/.python-version")
    fits="import ensurepip, sys, venv; sys.exit(sys.version_info < (${version%.*}, ${version#*.}))"
    "${PYTHON:=python$version}" -c "$fits" 2>/dev/null || {
        say "$PYTHON is not a Python $version or later with venv: install one (uv python install $version), or name yours in PYTHON"
        exit 2
    }
fi

# A need, a command, and the package that brings it.
missing=$(while read -r need command package; do
    ! needed "$need" || command -v "$command" >/dev/null 2>&1 || [ -x "/usr/sbin/$command" ] || echo "$package"
done <<PACKAGES
control ssh openssh-client
lab mmdebstrap mmdebstrap
lab systemd-nspawn systemd-container
lab ip iproute2
lab nft nftables
lab mkfs.ext4 e2fsprogs
lab losetup mount
lab nsenter util-linux
lab ssh openssh-client
lab openssl openssl
servers openssl openssl
servers ip iproute2
servers nft nftables
servers unshare util-linux
servers curl curl
servers gpg gnupg
java java default-jre-headless
maven mvn maven
chromium chromium chromium
kcat kcat kcat
cc cc gcc
qemu qemu-system-x86_64 qemu-system-x86
vde vde_switch vde-switch
vde wirefilter vde-wirefilter
PACKAGES
)
! needed lab || [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || missing="$missing debian-archive-keyring"
! needed cc || [ -e /usr/include/time.h ] || missing="$missing libc6-dev"
! needed servers || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || missing="$missing postgresql"
missing=$(echo $missing)

install() {
    say "installing $missing"
    log=$(mktemp)
    if ! { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $missing; } >"$log" 2>&1
    then
        tail -n 5 "$log" >&2
        say "apt-get could not install $missing (the whole log: $log)"
        exit 1
    fi
    rm -f "$log"
}

# Says $1, and fails unless only some tests need what is missing.
cannot_install() {
    say "this machine lacks: $missing$1"
    { needed servers && ! needed lab; } || exit 2
    case " $missing" in *" default-jre-headless"* | *" openssh-client"*) exit 2 ;; esac
    say "going on: the tests that need them are skipped"
}

# Out of Debian's package, which is not installed: that needs no root, and starts no Prometheus.
promtool() (
    get() { apt-get -qq download promtool || apt-get -qq download prometheus; }
    mkdir -p "$1.d" && cd "$1.d" && { get || { apt-get -qq update && get; }; } &&
        dpkg-deb --fsys-tarfile ./*.deb | tar -x ./usr/bin/promtool && mv usr/bin/promtool ..
)

if [ -z "$missing" ]; then
    :
elif ! command -v apt-get >/dev/null; then
    cannot_install ", and has no apt-get: install them by hand"
elif [ "$(id -u)" != 0 ]; then
    cannot_install ". Install them: sudo apt-get install $missing"
else
    install
fi

tool=$(dirname "$0")/build/promtool
if needed servers && [ ! -x "$tool" ]; then
    promtool "$tool" >/dev/null 2>&1 ||
        say "apt-get could not download promtool, so the alert rules' tests are skipped: run sudo apt-get update, or copy a promtool to $tool"
    rm -rf "$tool.d"
fi
