package store

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	berrors "go.etcd.io/bbolt/errors"
)

// Errors from opening, writing and restoring files.
var (
	// ErrDamaged reports a truncated or corrupt file; see [SetAside].
	ErrDamaged = errors.New("the file is damaged")
	// ErrNewerSchema reports a file that a newer release has written. Such a file must not be
	// modified.
	ErrNewerSchema = errors.New("the file was written by a newer version of tocsin")
	// ErrLocked reports a file that another process has open.
	ErrLocked = errors.New("the file is in use by another process")
	// ErrDiskFull reports that nothing was written because the disk is full. Writes succeed again
	// once space is available.
	ErrDiskFull = errors.New("the disk is full")
	// ErrDiskHung reports that a read has given up waiting for the disk.
	ErrDiskHung = errors.New("the disk does not respond")
	// ErrNoMmap reports a volume that cannot hold a database.
	ErrNoMmap = errors.New("the file system cannot map files into memory (mmap): use another volume, or mount it without direct I/O")
	// ErrClosed is returned after the file has been closed.
	ErrClosed = errors.New("the store is closed")
	// ErrReplaced reports a snapshot that a restore has ended.
	ErrReplaced = errors.New("the node has replaced its state with a newer one")
	// ErrNotSnapshot reports input that is not a Tocsin snapshot.
	ErrNotSnapshot = errors.New("not a tocsin snapshot")
	// ErrOtherCluster reports a snapshot with another cluster ID.
	ErrOtherCluster = errors.New("the snapshot belongs to another cluster")
)

// classify wraps an error of bbolt or the file system in the matching error of this package, if
// there is one.
func classify(err error) error {
	if err == nil {
		return nil
	}
	for cause, sentinel := range map[error]error{
		berrors.ErrTimeout:         ErrLocked,
		berrors.ErrInvalid:         ErrDamaged,
		berrors.ErrChecksum:        ErrDamaged,
		berrors.ErrVersionMismatch: ErrDamaged,
		berrors.ErrDatabaseNotOpen: ErrClosed,
		berrors.ErrMaxSizeReached:  ErrDiskFull,
		syscall.ENOSPC:             ErrDiskFull,
		syscall.EDQUOT:             ErrDiskFull,
	} {
		if errors.Is(err, cause) {
			return fmt.Errorf("%w: %w", sentinel, err)
		}
	}
	// Compare the text as well, because bbolt does not wrap the error that it gets when growing the
	// file.
	if strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

func eofAsDamage(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated", ErrDamaged)
	}
	return err
}
