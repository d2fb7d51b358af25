#!/bin/sh
# dpkg passes "remove" or "upgrade VERSION"; rpm passes the number of remaining versions.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now tocsin.service
	fi
	;;
esac
