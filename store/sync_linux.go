package store

import (
	"os"
	"syscall"
)

// syncData syncs a file's data but not its timestamps, which would cost a commit of the file
// system's journal.
func syncData(f *os.File) error {
	return os.NewSyscallError("fdatasync", syscall.Fdatasync(int(f.Fd())))
}
