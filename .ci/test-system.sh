#!/usr/bin/env bash
# Runs the tests that have the build tag "system", and no others. Arguments are passed to go test.
set -euo pipefail

files=$(grep -rlx --include='*_test.go' --exclude-dir=bin '//go:build system' .)
names=$(xargs sed -n 's/^func \(Test[[:alnum:]_]*\)(.*/\1/p' <<<"$files" | paste -sd '|')
mapfile -t packages < <(xargs dirname <<<"$files" | sort -u)

# Compile first, because the compiler would delay tests that run in real time.
go list -tags system -export -test "${packages[@]}" >/dev/null
# The suites mostly wait, so two run at a time. The test cache does not know the binary under test.
exec .ci/isolate.sh go test -tags system -vet=off -p 2 -count=1 -timeout 25m -run "^($names)\$" "$@" "${packages[@]}"
