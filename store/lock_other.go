//go:build !unix || solaris || aix || android

package store

import (
	"os"
	"time"
)

// lockFile does nothing on this platform; bbolt takes the lock later.
func lockFile(*os.File, time.Duration) error { return nil }

func unlockFile(*os.File) {}
