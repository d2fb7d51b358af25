package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"tocsin/fsm/backup"
	"tocsin/store"
)

// standardStream is the file name that stands for standard input or standard output.
const standardStream = "-"

// maxPipedBackupBytes limits a backup on standard input. The backup is kept in memory, because it is
// read more than once and a container may have no writable directory.
const maxPipedBackupBytes = 256 << 20

// backupSource is a verified backup that can be read repeatedly.
type backupSource struct {
	// name identifies the backup in errors.
	name     string
	open     func() (io.ReadCloser, error)
	key      backup.Key
	manifest backup.Manifest
	contents store.Summary
}

// verifyBackup reads and verifies the whole backup at path, or on standard input if path is "-".
func (r *remote) verifyBackup(path string, flags *keyFlags) (*backupSource, error) {
	if err := r.con.checkOutput(); err != nil {
		return nil, err
	}
	k, err := flags.readKey()
	if err != nil {
		return nil, err
	}
	return r.verifyBackupWith(path, k)
}

func (r *remote) verifyBackupWith(path string, k backup.Key) (*backupSource, error) {
	src := &backupSource{name: path, key: k, open: func() (io.ReadCloser, error) { return os.Open(path) }}
	defer r.con.startProgress("reading the backup")()
	if path == standardStream {
		data, err := readPipedBackup(r.con.stdin)
		if err != nil {
			return nil, err
		}
		src.name = "standard input"
		src.open = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	}
	f, err := src.open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if src.manifest, src.contents, err = backup.Summarize(f, k); err != nil {
		return nil, withBackupHint(src.name, err)
	}
	return src, nil
}

func readPipedBackup(stdin input) ([]byte, error) {
	if isTerminal(stdin.source) {
		return nil, usageErrorf("cannot read a backup from a terminal\n" +
			"Hint: redirect standard input from a file, and run kubectl exec without -t")
	}
	data, err := io.ReadAll(io.LimitReader(stdin, maxPipedBackupBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read standard input: %w", err)
	case len(data) == 0:
		return nil, errors.New("standard input is empty\nHint: redirect it from a backup, and run kubectl exec with -i")
	case len(data) > maxPipedBackupBytes:
		return nil, fmt.Errorf("the backup on standard input is larger than %d MiB\nHint: pass a file name instead", maxPipedBackupBytes>>20)
	}
	return data, nil
}
