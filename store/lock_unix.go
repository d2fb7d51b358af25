//go:build unix && !solaris && !aix && !android

package store

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// lockFile takes bbolt's lock early, so that no other process can write the file while it is being
// verified. bbolt then locks the same descriptor again, which has no effect.
func lockFile(f *os.File, wait time.Duration) error {
	const pause = 20 * time.Millisecond
	for ; ; wait -= pause {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return err
		case wait <= 0:
			return ErrLocked
		}
		time.Sleep(pause)
	}
}

// unlockFile releases the lock explicitly. Closing the file is not enough, because a leaked memory
// mapping keeps the lock alive.
func unlockFile(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }
