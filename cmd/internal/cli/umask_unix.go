//go:build unix

package cli

import "syscall"

// restrictUmask makes new files accessible to their owner only. The library that writes Raft
// snapshots relies on the umask for this.
func restrictUmask() { syscall.Umask(0o077) }
