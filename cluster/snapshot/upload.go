package snapshot

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/store"
)

// uploadDirPrefix starts the name of each temporary directory that holds an uploaded backup.
const uploadDirPrefix = ".restore-"

// removeUploads removes the uploads that a crash has left in dir. They must not stay, because they
// are large and contain secrets.
func removeUploads(dir string, log *slog.Logger) {
	uploads, _ := filepath.Glob(filepath.Join(dir, uploadDirPrefix+"*"))
	for _, f := range uploads {
		if err := os.RemoveAll(f); err != nil {
			log.Warn("Failed to remove the upload of an interrupted restore", "dir", f, "err", err)
		}
	}
}

// saveUpload writes a backup to path and verifies it.
func saveUpload(path string, r io.Reader) (backup.Manifest, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer f.Close()
	if _, err := io.Copy(f, r); err != nil {
		return backup.Manifest{}, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return backup.Manifest{}, err
	}
	return backup.Check(f, backup.Key{})
}

// openBackup loads the backup in dir into a temporary state machine, and returns a function that
// closes it.
func openBackup(dir string) (*fsm.Machine, func(), error) {
	f, err := os.Open(filepath.Join(dir, "backup"))
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	state, err := store.OpenState(filepath.Join(dir, "state.db"), store.Options{NoSync: true})
	if err != nil {
		return nil, nil, err
	}
	m, err := fsm.Open(fsm.Options{State: state})
	if err == nil {
		_, err = backup.Read(f, backup.Key{}, func(_ backup.Manifest, in io.Reader) error { return m.Restore(in) })
	}
	if err != nil {
		return nil, nil, errors.Join(err, state.Close())
	}
	return m, func() {
		_ = m.Close()
		_ = state.Close() // the file is about to be deleted
	}, nil
}

// explainBackupError adds the most likely fix to an error from reading a backup. If err has several
// causes, the first match in the list below wins. The order matters, because a backup may look
// corrupt only because the disk is full.
func explainBackupError(err error) error {
	for _, known := range []struct {
		reason error
		next   string
	}{
		{store.ErrDiskFull, "free up disk space under --storage.path; nothing was changed"},
		{backup.ErrTooNew, "upgrade this node first; nothing was changed"},
		{backup.ErrEncrypted, "run `tocsin snapshot restore` with --passphrase-file or --identity-file"},
		{backup.ErrNotArchive, "use a file created by `tocsin snapshot save`"},
		{backup.ErrDamaged, "use another backup; nothing was changed"},
	} {
		if errors.Is(err, known.reason) {
			return &model.Error{Kind: model.ErrInvalid, Message: err.Error() + ": " + known.next}
		}
	}
	return err
}
