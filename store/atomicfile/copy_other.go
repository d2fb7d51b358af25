//go:build !unix

package atomicfile

import (
	"errors"
	"io"
	"io/fs"
)

// Copy fails with [errors.ErrUnsupported], because Windows cannot replace a file atomically. Only
// nodes need it, and they run on Linux.
func Copy(path string, _ io.Reader) error {
	return &fs.PathError{Op: "replace", Path: path, Err: errors.ErrUnsupported}
}

// WriteLike fails like [Copy].
func WriteLike(path string, data []byte, _ fs.FileInfo) error { return Write(path, data) }

// SyncDir does nothing, because Windows cannot sync a directory.
func SyncDir(string) error { return nil }
