package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"tocsin/store/atomicfile"
)

// SetAside renames a corrupt file so that it can be examined later. The new name includes the time.
// If that name is taken, a number is appended.
func SetAside(path string, now time.Time) (newPath string, err error) {
	base := path + ".damaged-" + now.UTC().Format("20060102T150405Z")
	newPath = base
	for n := 2; ; n++ {
		if _, err := os.Lstat(newPath); errors.Is(err, fs.ErrNotExist) {
			break
		}
		newPath = base + "-" + strconv.Itoa(n)
	}
	if err := os.Rename(path, newPath); err != nil {
		return "", fmt.Errorf("set %s aside: %w", path, err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return newPath, fmt.Errorf("set %s aside: %w", path, err)
	}
	return newPath, nil
}
