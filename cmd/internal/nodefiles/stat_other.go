//go:build !linux

package nodefiles

import (
	"io/fs"
	"time"
)

const noFollow = 0

// changeTime returns the modification time. Nodes, which need better, run only on Linux.
func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }
