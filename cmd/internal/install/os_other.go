//go:build !linux

package install

import (
	"io/fs"
	"time"
)

// ownerOf reports no owner, because Tocsin is installed only on Linux.
func ownerOf(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

// monotonicTime reports no time, because only Linux has systemd.
func monotonicTime() (time.Duration, bool) { return 0, false }
