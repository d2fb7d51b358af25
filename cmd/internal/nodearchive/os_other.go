//go:build !linux

package nodearchive

import (
	"io/fs"
	"os"
)

// Nodes run only on Linux, so other systems need neither owners nor ACLs.

const nonBlocking = 0

func ownerOf(fs.FileInfo) (uid, gid int) { return -1, -1 }

func hasACL(*os.File) bool { return false }

func removeACL(*os.File) {}
