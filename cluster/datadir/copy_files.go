package datadir

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"

	"tocsin/store/atomicfile"
)

// CopyFile copies a file with mode 0600, and syncs it. It does not overwrite a file.
func CopyFile(dstPath, srcPath string) error {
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

// digestOf returns a hash of a file's content, or "" if the file is missing or empty.
func digestOf(path string) (string, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return "", nil
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return string(h.Sum(nil)), nil
}
