#!/bin/sh
# Prints the temporary directory for the tests. That is /dev/shm, which is in memory, if it has 4 GiB
# free and lets the test binaries run.
if findmnt -bnro AVAIL,OPTIONS /dev/shm 2>/dev/null | awk 'END { exit !($1 > 2^32 && $2 !~ /noexec/) }'; then
	echo /dev/shm
else
	echo "${TMPDIR:-/tmp}"
fi
