package datadir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"tocsin/store/atomicfile"
)

// CopyTree copies a file or a directory tree, and syncs each file. It does not overwrite files.
func CopyTree(dstPath, srcPath string) error {
	return filepath.WalkDir(srcPath, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(srcPath, path)
		if err != nil {
			return err
		}
		switch dst := filepath.Join(dstPath, rel); {
		case d.IsDir():
			return os.MkdirAll(dst, 0o700)
		case d.Type().IsRegular():
			return copyFile(dst, path)
		default:
			return nil
		}
	})
}

func copyFile(dstPath, srcPath string) error {
	in, err := os.Open(srcPath)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(dstPath, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

// replaceWithCopy atomically replaces dstPath with a copy of srcPath, with mode 0600.
func replaceWithCopy(dstPath, srcPath string) error {
	src, err := os.Open(srcPath)
	if err != nil {
		return err
	}
	defer src.Close()
	return atomicfile.Copy(dstPath, src)
}
