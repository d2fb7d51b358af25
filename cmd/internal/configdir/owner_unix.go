//go:build unix

package configdir

import (
	"io/fs"
	"os"
	"syscall"
)

// copyOwner gives the named file the owner and group of like. Only root may give a file away, so
// for other users it sets only the group.
func copyOwner(root *os.Root, name string, like fs.FileInfo) error {
	stat := like.Sys().(*syscall.Stat_t)
	if os.Geteuid() != 0 {
		return root.Lchown(name, -1, int(stat.Gid))
	}
	return root.Lchown(name, int(stat.Uid), int(stat.Gid))
}
