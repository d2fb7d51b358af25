#!/usr/bin/env bash
# Fetches axe-core, the accessibility checker of the browser tests, from npm.
# Does nothing if this version is already installed.
set -euo pipefail

version=4.14.1
sum=1477dafa598d8d065f273d6af302aa203c02e83131707b7fa648cd41bd3d6b734f8c22a0dab86ee6a6f64b8afbe804b214d36db85a2826965edfb3a0b9d546b5
to=/var/cache/tocsin-test/axe-core
if [[ "$(cat "$to/version" 2>/dev/null)" == "$version" ]]; then
	exit 0
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm pack --silent "axe-core@$version" >/dev/null
echo "$sum  axe-core-$version.tgz" | sha512sum --check --quiet
mkdir -p "$to"
tar -xzf "axe-core-$version.tgz" -C "$to" --strip-components=1 package/axe.min.js package/LICENSE
echo "$version" >"$to/version"
