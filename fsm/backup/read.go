package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"tocsin/store"
)

// Check reads a whole backup and verifies it. It returns one of this package's errors, or the error
// from reading r.
func Check(r io.Reader, k Key) (Manifest, error) {
	m, _, err := Summarize(r, k)
	return m, err
}

// Summarize is like Check, and also returns a summary of the state.
func Summarize(r io.Reader, k Key) (m Manifest, sum store.Summary, err error) {
	m, err = Read(r, k, func(_ Manifest, state io.Reader) (err error) {
		sum, err = store.Summarize(state)
		return err
	})
	if err != nil {
		return Manifest{}, sum, err
	}
	if field := m.firstMismatch(&sum); field != "" {
		return Manifest{}, sum, fmt.Errorf("%w: the %s in its manifest does not match its records", ErrDamaged, field)
	}
	return m, sum, nil
}

// Read reads a backup, and passes its manifest and state to the consume callback. The checksums are
// verified only after the callback has returned. If the callback has lasting effects, verify the
// backup with Check first.
func Read(r io.Reader, k Key, consume func(m Manifest, state io.Reader) error) (Manifest, error) {
	m, err := read(r, k, consume)
	if err != nil {
		return Manifest{}, classify(err)
	}
	return m, nil
}

func read(r io.Reader, k Key, consume func(m Manifest, state io.Reader) error) (Manifest, error) {
	plaintext, err := decrypt(bufio.NewReaderSize(r, 1<<16), k)
	if err != nil {
		return Manifest{}, err
	}
	in := bufio.NewReaderSize(plaintext, 1<<16) // keeps gzip from reading past the end of its stream
	zip, err := gzip.NewReader(in)
	switch {
	case isDecryptError(err):
		return Manifest{}, err
	case err != nil:
		return Manifest{}, fmt.Errorf("%w: %w", ErrNotArchive, err)
	}
	zip.Multistream(false)
	parts := tar.NewReader(zip)
	text, err := readSmallPart(parts, partManifest, maxManifestBytes)
	if err != nil {
		return Manifest{}, err
	}
	m, err := parseManifest(text)
	if err != nil {
		return Manifest{}, err
	}
	if err := m.readState(parts, consume); err != nil {
		return Manifest{}, err
	}
	sums, err := readSmallPart(parts, partSums, maxSumsBytes)
	if err != nil {
		return Manifest{}, err
	}
	want := fmt.Sprintf("%x  %s\n%s  %s\n", sha256.Sum256(text), partManifest, m.Parts[0].SHA256, partState)
	if !bytes.Equal(sums, []byte(want)) {
		return Manifest{}, fmt.Errorf("%w: its checksums do not match its parts", ErrDamaged)
	}
	return m, checkEnd(parts, zip, in)
}

// readState passes the state to the consume callback, and verifies the state's length and checksum.
func (m *Manifest) readState(parts *tar.Reader, consume func(Manifest, io.Reader) error) error {
	h, err := nextPart(parts, partState)
	if err != nil {
		return err
	}
	if h.Size != m.Parts[0].Bytes {
		return fmt.Errorf("%w: the length of its state does not match the manifest", ErrDamaged)
	}
	sum := sha256.New()
	state := io.TeeReader(parts, sum)
	// A corrupt state can look like a newer schema. The checksum tells the two apart.
	consumeErr := consume(*m, state)
	if consumeErr != nil && !errors.Is(consumeErr, store.ErrNewerSchema) {
		return consumeErr
	}
	if _, err := io.Copy(io.Discard, state); err != nil {
		return err
	}
	if fmt.Sprintf("%x", sum.Sum(nil)) != m.Parts[0].SHA256 {
		return fmt.Errorf("%w: the checksum of its state does not match the manifest", ErrDamaged)
	}
	return consumeErr
}

// nextPart advances to the next part of the archive, which must have the given name.
func nextPart(parts *tar.Reader, name string) (*tar.Header, error) {
	h, err := parts.Next()
	switch {
	case errors.Is(err, tar.ErrHeader):
		return nil, fmt.Errorf("%w: %w", ErrNotArchive, err)
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%w: %s is missing", ErrDamaged, name)
	case err != nil:
		return nil, err
	case h.Name != name || h.Typeflag != tar.TypeReg:
		if name == partManifest {
			return nil, fmt.Errorf("%w: it begins with %q", ErrNotArchive, h.Name)
		}
		return nil, fmt.Errorf("%w: it has %q instead of %s", ErrDamaged, h.Name, name)
	}
	return h, nil
}

func readSmallPart(parts *tar.Reader, name string, maxBytes int64) ([]byte, error) {
	h, err := nextPart(parts, name)
	if err != nil {
		return nil, err
	}
	if h.Size > maxBytes {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrDamaged, name, h.Size)
	}
	return io.ReadAll(parts)
}

// checkEnd reads the tar and gzip trailers, so that a truncated trailer is detected. It rejects any
// data that follows them.
func checkEnd(parts *tar.Reader, zip *gzip.Reader, in io.Reader) error {
	if _, err := parts.Next(); !errors.Is(err, io.EOF) {
		if err != nil {
			return err
		}
		return fmt.Errorf("%w: it has unexpected extra parts", ErrDamaged)
	}
	for _, r := range []io.Reader{zip, in} {
		if n, err := io.CopyN(io.Discard, r, 1); n > 0 {
			return fmt.Errorf("%w: it has trailing data", ErrDamaged)
		} else if !errors.Is(err, io.EOF) {
			return err
		}
	}
	return nil
}

// classify wraps a read error in the matching error of this package, if there is one.
func classify(err error) error {
	for _, sentinel := range []error{ErrNotArchive, ErrDamaged, ErrTooNew, ErrEncrypted, ErrWrongKey} {
		if errors.Is(err, sentinel) {
			return err
		}
	}
	switch {
	case errors.Is(err, store.ErrNewerSchema):
		return fmt.Errorf("%w: %w", ErrTooNew, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it is truncated", ErrDamaged)
	case errors.Is(err, store.ErrDamaged), errors.Is(err, store.ErrNotSnapshot),
		errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader), errors.Is(err, tar.ErrHeader), isFlateError(err), isDecryptError(err):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// Decrypt returns the unencrypted archive in r, without verifying it.
func Decrypt(r io.Reader, k Key) (io.Reader, error) {
	in, err := decrypt(bufio.NewReaderSize(r, 1<<16), k)
	if err != nil {
		return nil, fmt.Errorf("open a backup: %w", classify(err))
	}
	return in, nil
}
