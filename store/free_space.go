package store

import (
	"errors"
	"os"
	"path/filepath"
)

// CheckSpace returns nil if a new file of the given size can be written in dir. Unlike the file system's
// statistics, that also takes quotas into account. The file has a fixed name, so crashes leave at most one.
func CheckSpace(dir string, bytes int) error {
	f, err := os.OpenFile(filepath.Join(dir, ".probe"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, bytes))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}
