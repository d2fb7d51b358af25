#!/usr/bin/env bash
# Runs a command, and then lists the tests that could not run on this machine, by reason.
# testkit.Skip writes the file. Exits with the command's status.
set -uo pipefail

TOCSIN_TEST_SKIPS=$(mktemp) || exit
export TOCSIN_TEST_SKIPS
trap 'rm -f "$TOCSIN_TEST_SKIPS"' EXIT
"$@"
status=$?
if [[ -s $TOCSIN_TEST_SKIPS ]]; then
	LC_ALL=C sort -u "$TOCSIN_TEST_SKIPS" | awk -F '\t' '
		$1 != reason { reason = $1; print "\nSKIPPED: " reason }
		{ print "    " $2 }'
	echo
	echo "As root on Debian, make test installs what these tests need and runs them."
fi
exit "$status"
