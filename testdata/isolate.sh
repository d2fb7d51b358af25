#!/usr/bin/env bash
# Runs a command in a network namespace that has only loopback, so that ports cannot
# collide and tests cannot reach other hosts. Without root, the command runs in the
# host's network and the tests that create networks are skipped.
set -euo pipefail

if [[ $EUID -ne 0 ]] || ! unshare --net true 2>/dev/null; then
	echo "isolate: cannot create a network namespace (not root?): network partition tests will be SKIPPED"
	exec "$@"
fi
if command -v apt-get >/dev/null; then
	export TOCSIN_REQUIRE_ALL=1 # setup.sh installs every requirement, so a skip is a failure
fi
exec unshare --net bash -c 'ip link set lo up && exec "$@"' isolate "$@"
