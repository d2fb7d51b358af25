package store

import (
	"errors"
	"os"
)

// CheckSpace returns nil if a new file of the given size can be written in dir. Unlike the file system's
// statistics, that also takes quotas into account.
func CheckSpace(dir string, bytes int) error {
	f, err := os.CreateTemp(dir, ".probe-*")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, bytes))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}
