#!/usr/bin/env bash
# Runs the tests that have the build tag "system", and no others. Arguments are passed to go test.
set -euo pipefail

files=$(grep -rlx --include='*_test.go' --exclude-dir=bin '//go:build system' .)
names=$(xargs sed -n 's/^func \(Test[[:alnum:]_]*\)(.*/\1/p' <<<"$files" | paste -sd '|')
# The slow suites start first, or they would run alone at the end. Of these, the browser keeps the CPUs
# busy, so it follows those with the tightest limits. go test ignores the repeated packages.
mapfile -t packages < <(printf './cmd/internal/test/%s\n' machines e2e chaos acceptance browser; xargs dirname <<<"$files" | sort -u)

# Compile first, because the compiler would delay tests that run in real time.
export TOCSIN_MACHINES_PACKAGES=$PWD/bin/test-packages TOCSIN_NEWER_BINARY=$PWD/bin/tocsin-newer
.ci/test-packages.sh "$TOCSIN_MACHINES_PACKAGES"
.ci/test-newer.sh "$TOCSIN_NEWER_BINARY"
go list -tags system -export -test "${packages[@]}" >/dev/null

# The suites mostly wait, so three run at a time. The test cache does not know the binary under test.
exec .ci/isolate.sh go run ./cmd/internal/test/progress -times -tags system -vet=off -p 3 -count=1 -timeout 25m -run "^($names)\$" "$@" "${packages[@]}"
