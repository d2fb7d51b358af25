package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"tocsin/store"
	"tocsin/store/atomicfile"
)

// State is a snapshot of the state, such as an fsm.Snapshot. Every call of WriteTo must write the
// same bytes.
type State interface {
	WriteTo(w io.Writer) (int64, error)
}

// Write writes an unencrypted backup of s to w. It reads s twice, because the manifest comes first
// in the archive.
func Write(w io.Writer, s State, a Origin) (Manifest, error) {
	sum, err := summarize(s)
	if err != nil {
		return Manifest{}, fmt.Errorf("make a backup: %w", err)
	}
	m := newManifest(&sum, a)
	if err := m.write(w, s); err != nil {
		return Manifest{}, fmt.Errorf("write a backup: %w", err)
	}
	return m, nil
}

// summarize reads s as a restore would, and returns its summary.
func summarize(s State) (store.Summary, error) {
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	sum, err := store.Summarize(r)
	// Wait for the writer, because the caller may write s again or release it.
	_ = r.CloseWithError(err)
	<-ended
	return sum, err
}

func (m *Manifest) write(w io.Writer, s State) error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')
	zip, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		return err
	}
	out := tar.NewWriter(zip)
	if err := m.put(out, partManifest, text); err != nil {
		return err
	}
	if err := out.WriteHeader(m.header(partState, m.Parts[0].Bytes)); err != nil {
		return err
	}
	if _, err := s.WriteTo(out); err != nil {
		return err
	}
	sums := fmt.Sprintf("%x  %s\n%s  %s\n", sha256.Sum256(text), partManifest, m.Parts[0].SHA256, partState)
	if err := m.put(out, partSums, []byte(sums)); err != nil {
		return err
	}
	return errors.Join(out.Close(), zip.Close())
}

func (m *Manifest) put(out *tar.Writer, name string, b []byte) error {
	if err := out.WriteHeader(m.header(name, int64(len(b)))); err != nil {
		return err
	}
	_, err := out.Write(b)
	return err
}

func (m *Manifest) header(name string, n int64) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: n, Mode: 0o600, ModTime: m.Created, Format: tar.FormatPAX}
}

// Saved describes a backup file that has been written and verified.
type Saved struct {
	Path     string
	Bytes    int64
	Manifest Manifest
}

// Save encrypts the backup that write produces with k, and atomically replaces the file at path
// with it. The old file stays until the new one has been synced and read back.
//
// If k can decrypt the file, it is read back with Check. Otherwise the backup is checked before it
// is encrypted, and only the file's bytes are compared.
func Save(path string, k Key, write func(io.Writer) error) (Saved, error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+partialSuffix+"*") // 0600
	if err != nil {
		return Saved{}, fmt.Errorf("save a backup: %w", err)
	}
	s := Saved{Path: path}
	err = s.fill(f, k, write)
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return Saved{}, fmt.Errorf("save a backup: %w", err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return Saved{}, fmt.Errorf("save a backup: %w", err)
	}
	return s, nil
}

const partialSuffix = ".partial-"

// IsPartial reports whether name is that of a temporary file of Save, which is either in use or
// left over from a crash.
func IsPartial(name string) bool {
	return strings.HasPrefix(name, ".") && strings.Contains(name, partialSuffix)
}

func (s *Saved) fill(f *os.File, k Key, write func(io.Writer) error) (err error) {
	sum := sha256.New()
	out, err := encrypt(io.MultiWriter(f, sum), k)
	if err != nil {
		return err
	}
	canCheck := !k.Encrypts() || k.canDecrypt()
	if canCheck {
		err = write(out)
	} else {
		s.Manifest, err = writeAndCheck(out, write)
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = f.Sync()
	}
	if err != nil {
		return err
	}
	return s.readBack(f, k, canCheck, sum.Sum(nil))
}

// readBack verifies the file's content against the checksum want, and runs Check on it if canCheck
// is set.
func (s *Saved) readBack(f *os.File, k Key, canCheck bool, want []byte) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	in := &countingReader{r: io.TeeReader(f, sum)}
	if canCheck {
		m, err := Check(in, k)
		if err != nil {
			return fmt.Errorf("verify the written file: %w", err)
		}
		s.Manifest = m
	}
	if _, err := io.Copy(io.Discard, in); err != nil {
		return fmt.Errorf("verify the written file: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return fmt.Errorf("%w: the file read back differs from the data written", ErrDamaged)
	}
	s.Bytes = in.n
	return nil
}

// writeAndCheck calls write with w, and runs Check on the data as it passes.
func writeAndCheck(w io.Writer, write func(io.Writer) error) (Manifest, error) {
	r, side := io.Pipe()
	var m Manifest
	checked := make(chan error, 1)
	go func() {
		var err error
		m, err = Check(r, Key{})
		_ = r.CloseWithError(errors.Join(err, errCheckDone))
		checked <- err
	}()
	err := write(io.MultiWriter(w, side))
	_ = side.CloseWithError(err)
	cerr := <-checked
	if err != nil {
		return Manifest{}, err
	}
	return m, cerr
}

// errCheckDone is returned to a writer that continues after the check has finished.
var errCheckDone = errors.New("the check has already finished")

type countingReader struct {
	r io.Reader
	n int64
}

// Read implements [io.Reader].
func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}
