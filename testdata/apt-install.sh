#!/usr/bin/env bash
# Installs the given Debian packages. Requires root.
set -euo pipefail

# Keep the installed services from starting, because the tests need their ports.
policy=/usr/sbin/policy-rc.d
if [[ ! -e $policy ]]; then
	printf '#!/bin/sh\nexit 101\n' >"$policy"
	chmod 755 "$policy"
	trap 'rm -f "$policy"' EXIT
fi

echo "setup: installing $*"
export DEBIAN_FRONTEND=noninteractive
install() { apt-get install -qq -y --no-install-recommends "$@" >/dev/null; }
install "$@" || { apt-get update -qq && install "$@"; }
