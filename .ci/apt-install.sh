#!/usr/bin/env bash
# Installs the given Debian packages, without starting or enabling their services. Requires root.
set -euo pipefail

if ! command -v apt-get >/dev/null; then
	printf 'setup: cannot install %s: this system has no apt-get\nHint: install the equivalents of these Debian packages.\n' "$*" >&2
	exit 1
fi

# enabled lists the links through which systemd or SysV init starts a service at boot.
enabled() {
	find /etc -type l \( -path '/etc/systemd/system/*.wants/*' -o -path '/etc/rc?.d/S*' \) | sort
}

# disable_new disables the services that the packages and their dependencies have enabled.
disable_new() {
	comm -13 <(echo "$before") <(enabled) | while read -r link; do
		case $link in
		/etc/rc*) mv "$link" "${link/.d\/S/.d/K}" ;;
		*) rm "$link" ;;
		esac
	done
}

before=$(enabled)
trap disable_new EXIT

# The services must not start now either, because the tests need their ports.
policy=/usr/sbin/policy-rc.d
if [[ ! -e $policy ]]; then
	printf '#!/bin/sh\nexit 101\n' >"$policy"
	chmod 755 "$policy"
	trap 'rm -f "$policy"; disable_new' EXIT
fi

echo "setup: installing these Debian packages, with their services disabled: $*"
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -qq -y --no-install-recommends "$@" >/dev/null
