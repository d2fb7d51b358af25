package backup

import (
	"bufio"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
)

// Key encrypts and decrypts backups. The zero Key does neither.
type Key struct {
	// Passphrase both encrypts and decrypts.
	Passphrase string
	// MarkedPassphrase only decrypts. It is Passphrase as its file holds it, with a byte order mark, because
	// a backup of an earlier release may be encrypted with those bytes.
	MarkedPassphrase string
	// Recipients holds age public keys (age1…) to encrypt for.
	Recipients []string
	// Identities holds age secret keys to decrypt with, in the format of an age key file.
	Identities string

	// workFactor is the base-2 logarithm of the scrypt cost. 0 selects age's default.
	workFactor int
}

// ageHeader is the start of every age file.
const ageHeader = "age-encryption.org/v1"

// Encrypts reports whether backups saved with k are encrypted.
func (k Key) Encrypts() bool { return k.Passphrase != "" || len(k.Recipients) > 0 }

// canDecrypt reports whether k has a passphrase or secret keys.
func (k Key) canDecrypt() bool { return k.Passphrase != "" || k.Identities != "" }

// Check returns an error if k is malformed or ambiguous.
func (k Key) Check() error {
	if k.Passphrase != "" && len(k.Recipients) > 0 {
		return errors.New("use either a passphrase or recipients, not both")
	}
	if _, err := k.recipients(); err != nil {
		return err
	}
	_, err := k.identities()
	return err
}

func (k Key) recipients() (out []age.Recipient, err error) {
	if k.Passphrase != "" {
		r, err := age.NewScryptRecipient(k.Passphrase)
		if err == nil && k.workFactor > 0 {
			r.SetWorkFactor(k.workFactor)
		}
		return []age.Recipient{r}, err
	}
	for _, text := range k.Recipients {
		r, err := age.ParseX25519Recipient(text)
		if err != nil {
			return nil, fmt.Errorf("%q is not an age public key (age1…): %w", text, err)
		}
		out = append(out, r)
	}
	return out, nil
}

func (k Key) identities() (out []age.Identity, err error) {
	if k.Identities != "" {
		if out, err = age.ParseIdentities(strings.NewReader(k.Identities)); err != nil {
			return nil, fmt.Errorf("the identity file contains no age secret key: %w", err)
		}
	}
	for _, passphrase := range []string{k.Passphrase, k.MarkedPassphrase} {
		if passphrase == "" {
			continue
		}
		i, err := age.NewScryptIdentity(passphrase)
		if err != nil {
			return nil, err
		}
		out = append(out, i)
	}
	return out, nil
}

// Encrypt returns a writer that encrypts to w with k, or passes data through if k does not encrypt.
// The caller must close it.
func Encrypt(w io.Writer, k Key) (io.WriteCloser, error) {
	if !k.Encrypts() {
		return nopCloser{w}, nil
	}
	recipients, err := k.recipients()
	if err != nil {
		return nil, err
	}
	return age.Encrypt(w, recipients...)
}

type nopCloser struct{ io.Writer }

// Close does nothing.
func (nopCloser) Close() error { return nil }

// decrypt returns a reader of the plaintext. If the input is unencrypted, that is r itself.
func decrypt(r *bufio.Reader, k Key) (io.Reader, error) {
	head, err := r.Peek(len(ageHeader))
	if string(head) != ageHeader {
		if len(head) == 0 {
			return nil, fmt.Errorf("%w: it is empty", ErrNotArchive)
		}
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	if !k.canDecrypt() {
		return nil, ErrEncrypted
	}
	identities, err := k.identities()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrWrongKey, err)
	}
	in, err := age.Decrypt(r, identities...)
	var noMatch *age.NoIdentityMatchError
	switch {
	case errors.As(err, &noMatch):
		return nil, ErrWrongKey
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return decryptReader{in}, nil
}

// decryptReader wraps the errors of a decrypting reader in decryptError. They could not be
// recognized otherwise, because age does not export types for them.
type decryptReader struct{ r io.Reader }

type decryptError struct{ error }

// Unwrap returns age's error.
func (e decryptError) Unwrap() error { return e.error }

// Read implements [io.Reader].
func (u decryptReader) Read(b []byte) (int, error) {
	n, err := u.r.Read(b)
	if err != nil && err != io.EOF {
		err = decryptError{err}
	}
	return n, err
}

func isDecryptError(err error) bool {
	var e decryptError
	return errors.As(err, &e)
}

func isFlateError(err error) bool {
	var e flate.CorruptInputError
	return errors.As(err, &e)
}
