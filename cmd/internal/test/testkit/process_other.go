//go:build !linux

package testkit

import "syscall"

// childAttributes returns the default attributes, because the parent death signal needs Linux.
func childAttributes() *syscall.SysProcAttr { return nil }
