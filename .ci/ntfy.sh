#!/usr/bin/env bash
# Installs the ntfy server for the tests of "tocsin help rotations", unless it is already installed.
# Debian 12 has no package, so there it comes from conda-forge and goes to bin/tools/ntfy.
set -euo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
prefix=$(realpath -m "$here/../bin/tools/ntfy")
if command -v ntfy >/dev/null || [[ -x $prefix/bin/ntfy ]]; then
	exit 0
fi
# Older distributions have an unrelated Python program of the same name.
if package=$(apt-cache show ntfy 2>/dev/null) && [[ -n $package && $package != *python3* ]]; then
	exec "$here/apt-install.sh" ntfy
fi
if ! command -v micromamba >/dev/null; then
	printf 'setup: this system has no package of ntfy\nHint: put ntfy or micromamba on PATH.\n' >&2
	exit 1
fi
echo "setup: installing ntfy in $prefix"
rm -rf "$prefix" # the remains of an interrupted installation
timeout 300 micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge ntfy
