//go:build unix

package cli

import "syscall"

// restrictUmask makes new files accessible to their owner only. This is needed because the Raft
// library creates snapshot files with default permissions.
func restrictUmask() { syscall.Umask(0o077) }
