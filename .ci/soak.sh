#!/usr/bin/env bash
# Runs simulated clusters under random faults for a given duration (such as 10m), and
# then real clusters for the same duration. Stops at the first failure and prints its
# seed. The logs of a failed real run are kept.
set -euo pipefail

length=${1:?duration, such as 10m}
first=${2:-$(date +%s)} # the first seed

go run ./cmd/internal/test/sim/build -o bin/sim.test
bin/sim.test -test.run TestSimulation -test.timeout 0 -sim.first="${first}000" -sim.runs=1 -sim.for="$length" -sim.procs=2
exec .ci/isolate.sh go test -tags system -count=1 -timeout 0 ./cmd/internal/test/chaos -run TestChaos -v -args \
	-chaos.soak "$length" -chaos.seed "$first" -chaos.parallel 6
