package backup

import (
	"errors"

	"tocsin/fsm/model"
)

// Errors from reading a backup.
var (
	// ErrNotArchive reports a file that is not a Tocsin backup.
	ErrNotArchive = errors.New("not a backup made by tocsin")
	// ErrDamaged reports a file that is truncated or has been modified.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrTooNew reports a file that a newer release created.
	ErrTooNew = errors.New("the backup was made by a newer version of tocsin")
	// ErrEncrypted reports an encrypted file for which no key was given.
	ErrEncrypted = errors.New("the backup is encrypted")
	// ErrWrongKey reports a key that does not decrypt the file.
	ErrWrongKey = errors.New("the passphrase or key does not decrypt the backup")
)

// ErrShadow refuses to restore the backup of a shadow. It has the kind model.ErrInvalid.
var ErrShadow = model.Errorf(model.ErrInvalid,
	"the backup is from a shadow, whose record of unsent notifications would suppress real ones: "+
		"start with an empty data directory instead, as in `tocsin help migrating`")
