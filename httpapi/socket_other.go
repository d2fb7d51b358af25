//go:build !linux

package httpapi

import "syscall"

// setSocketMode does nothing. On this system the mode can only be set once the file exists.
func setSocketMode(string, string, syscall.RawConn) error { return nil }
