#!/usr/bin/env bash
# Usage: test-newer.sh FILE
#
# Builds a simulated next release for TestRollingUpgrade. In that release, command.Version is one higher,
# and the command DropRecord requires the new version. An overlay keeps the sources unchanged.
set -euo pipefail

out=$(realpath -m "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

source=fsm/command/envelope.go
sed 's/^const Version = [0-9]*$/& + 1/' $source >"$work/envelope.go"
if cmp -s $source "$work/envelope.go"; then
	echo "$source no longer declares Version: update $0" >&2
	exit 1
fi
echo 'func (DropRecord) Since() uint32 { return Version }' >>"$work/envelope.go"
echo "{\"Replace\": {\"$source\": \"$work/envelope.go\"}}" >"$work/overlay.json"
CGO_ENABLED=0 go build -overlay "$work/overlay.json" -ldflags '-s -w -X github.com/prometheus/common/version.Version=9.9.9' -o "$out" ./cmd/tocsin
