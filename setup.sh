#!/bin/sh
# Installs the Debian packages that this machine lacks, by apt.
# Usage: sh setup.sh [NEED…]   control (a checkout's control node), lab, java, maven, chromium, kcat, vde; default: the first three
set -eu

say() { echo "standfast: $*" >&2; }

[ $# -gt 0 ] || set -- control lab java
needs=" $* "
needed() { case $needs in *" $1 "*) ;; *) return 1 ;; esac; }

! needed lab || [ "$(uname -s)" = Linux ] || { say "$(uname -s) cannot run the lab's hosts: use a Debian or Ubuntu machine"; exit 2; }

# A need, a command, and the package that brings it.
missing=$(while read -r need command package; do
    ! needed "$need" || command -v "$command" >/dev/null 2>&1 || [ -x "/usr/sbin/$command" ] || echo "$package"
done <<PACKAGES
control python3 python3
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
java java default-jre-headless
maven mvn maven
chromium chromium chromium
kcat kcat kcat
vde vde_switch vde-switch
vde wirefilter vde-wirefilter
PACKAGES
)
! needed control || "${PYTHON:-python3}" -c 'import ensurepip, venv' 2>/dev/null || missing="$missing python3-venv"
! needed lab || [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || missing="$missing debian-archive-keyring"
missing=$(echo $missing)
[ -n "$missing" ] || exit 0

[ "$(id -u)" = 0 ] || { say "this machine lacks: $missing. Install them: sudo apt-get install $missing"; exit 2; }
command -v apt-get >/dev/null || { say "this machine lacks: $missing, and has no apt-get: install them by hand"; exit 2; }
say "installing $missing"
log=$(mktemp)
if ! { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $missing; } >"$log" 2>&1
then
    tail -n 5 "$log" >&2
    say "apt-get could not install $missing (the whole log: $log)"
    exit 1
fi
rm -f "$log"
