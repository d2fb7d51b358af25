package nodearchive

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// nonBlocking keeps a pipe that takes a file's place from stopping the command.
const nonBlocking = syscall.O_NONBLOCK

const aclAttribute = "system.posix_acl_access"

func ownerOf(info fs.FileInfo) (uid, gid int) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Uid), int(st.Gid)
	}
	return -1, -1
}

func hasACL(f *os.File) bool {
	size, err := unix.Fgetxattr(int(f.Fd()), aclAttribute, nil)
	return err == nil && size > 0
}

func removeACL(f *os.File) {
	_ = unix.Fremovexattr(int(f.Fd()), aclAttribute) // fails if there is none
}
