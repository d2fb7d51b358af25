//go:build !unix

package recovery

import "io/fs"

// ownerOf reports no owner on systems other than Unix.
func ownerOf(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
