package app

import (
	"syscall"

	"tocsin/httpapi"
)

// maxConnections returns the maximum number of HTTP connections. It reserves half of the process's
// file descriptors for notifications, connections to other nodes, and files.
func maxConnections() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return httpapi.DefaultMaxConnections
	}
	return int(min(uint64(files.Cur)/2, httpapi.DefaultMaxConnections))
}
