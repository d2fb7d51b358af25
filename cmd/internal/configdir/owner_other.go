//go:build !unix

package configdir

import (
	"io/fs"
	"os"
)

// copyOwner does nothing, because files on Windows inherit the permissions of their directory.
func copyOwner(_ *os.Root, _ string, _, _ fs.FileInfo) error { return nil }
