#!/usr/bin/env bash
# Runs a command in a network namespace that has only loopback, so that ports cannot
# collide and tests cannot reach other hosts. Requires root.
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin
exec unshare --net sh -c 'ip link set lo up && exec "$@"' isolate "$@"
