#!/usr/bin/env bash
# Runs a command in a network namespace that has only loopback, so that ports cannot
# collide and tests cannot reach other hosts. If the system allows no namespace, the
# command runs in the host's network.
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin
namespace=(unshare --net)
drop=()
if [[ $EUID -ne 0 ]]; then
	# A user namespace gives the capabilities to start loopback. The command runs without them.
	namespace+=(--map-current-user --keep-caps)
	drop=(setpriv --inh-caps=-all --ambient-caps=-all)
fi
isolated=("${namespace[@]}" bash -c 'ip link set lo up && exec "$@"' isolate ${drop[@]+"${drop[@]}"})
if ! "${isolated[@]}" true 2>/dev/null; then
	echo "isolate: cannot create a network namespace, so no other program may listen on ports 9090 to 9099"
	exec "$@"
fi
if [[ $EUID -eq 0 ]] && command -v apt-get >/dev/null; then
	export TOCSIN_REQUIRE_ALL=1 # setup.sh installs every requirement, so a skip is a failure
fi
exec "${isolated[@]}" "$@"
