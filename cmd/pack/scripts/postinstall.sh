#!/bin/sh
# dpkg passes "configure OLD-VERSION"; rpm passes the number of installed versions.
set -e
case "$1:$2" in
configure:) upgrade= ;;
configure:* | [2-9]:*) upgrade=1 ;;
abort-*) exit 0 ;;
*) upgrade= ;;
esac
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	if [ -n "$upgrade" ]; then
		systemctl try-restart tocsin.service || echo "tocsin failed to restart after the upgrade; see: journalctl -u tocsin" >&2
	fi
fi
if [ -z "$upgrade" ]; then
	echo "Tocsin was not started, because it would bootstrap a single-node cluster. On each machine, run:"
	echo "  tocsin install --peers HOST,HOST,HOST"
	echo "For a single node, run: tocsin install"
	echo "If this machine runs Alertmanager, first read: tocsin help migrating"
fi
