//go:build unix

package cli

import "syscall"

// keepPrivate sets the umask so that only the owner can read new files: the libraries that
// write the log's snapshots rely on it.
func keepPrivate() { syscall.Umask(0o077) }
