#!/usr/bin/env bash
# Installs the programs that the system tests need: Prometheus, Alertmanager (for
# amtool), a mail server, a load balancer, a browser, ntfy, and fault injection tools.
# Requires root on Debian.
set -euo pipefail

if [[ $EUID -ne 0 ]]; then
	printf 'setup: the system tests install packages and create namespaces\nHint: run them as root, or run make test, which needs only Go.\n' >&2
	exit 1
fi
echo "setup: the system tests need Debian packages, and about 350 MB in /var/cache/tocsin-test; installing what is missing"

# Each line has a package and a program that it provides.
wanted='
prometheus prometheus
prometheus-alertmanager amtool
iproute2 ip
nftables nft
exim4-daemon-light exim4
haproxy haproxy
strace strace
e2fsprogs mkfs.ext4
util-linux fsfreeze
bindfs bindfs
systemd-container systemd-nspawn
mmdebstrap mmdebstrap
rpm rpm
chromium chromium
npm npm
'

PATH=$PATH:/usr/sbin:/sbin
missing=()
while read -r package program; do
	if [[ -n $package ]] && ! command -v "$program" >/dev/null; then
		missing+=("$package")
	fi
done <<<"$wanted"
here=$(dirname "${BASH_SOURCE[0]}")
if [[ ${#missing[@]} -gt 0 ]]; then
	"$here/apt-install.sh" "${missing[@]}"
fi
"$here/ntfy.sh"
"$here/machine-image.sh"
"$here/axe-core.sh"
