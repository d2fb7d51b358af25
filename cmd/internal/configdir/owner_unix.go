//go:build unix

package configdir

import (
	"io/fs"
	"os"
	"syscall"
)

// copyOwner gives the named file, which info describes, the owner and group of like. Only root may give
// a file away, so for other users it sets only the group.
func copyOwner(root *os.Root, name string, info, like fs.FileInfo) error {
	have, want := info.Sys().(*syscall.Stat_t), like.Sys().(*syscall.Stat_t)
	switch {
	case have.Uid != want.Uid && os.Geteuid() == 0:
		return root.Lchown(name, int(want.Uid), int(want.Gid))
	case have.Gid != want.Gid:
		return root.Lchown(name, -1, int(want.Gid))
	}
	return nil
}
