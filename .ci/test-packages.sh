#!/usr/bin/env bash
# Usage: test-packages.sh DIR
#
# Builds the two versions that cmd/internal/test/machines installs, as packages and as binaries.
set -euo pipefail

dir=$(realpath -m "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
for version in 0.9.0 0.9.1; do
	make --no-print-directory packages RELEASE_GO=local VERSION=$version PACKAGE_DIR="$dir"
	mv "bin/dist/linux-$(go env GOARCH)/tocsin" "$dir/tocsin-$version"
done
