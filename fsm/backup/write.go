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

// State is a state held at one index: fsm.Snapshot. Writing it twice writes the
// same bytes.
type State interface {
	WriteTo(w io.Writer) (int64, error)
}

// Write writes a file of s to w. Errors: those of s and of w.
func Write(w io.Writer, s State, a About) (Manifest, error) {
	sum, err := summarise(s)
	if err != nil {
		return Manifest{}, fmt.Errorf("make a backup: %w", err)
	}
	m := newManifest(&sum, a)
	if err := m.write(w, s); err != nil {
		return Manifest{}, fmt.Errorf("write a backup: %w", err)
	}
	return m, nil
}

// summarise reads the state once, as who restores it will.
func summarise(s State) (store.Summary, error) {
	r, w := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	sum, err := store.Summarise(r)
	// The writer must have ended before anybody writes s again, or lets it go.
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

// Saved is a file that is in its place, read back and whole.
type Saved struct {
	Path     string
	Bytes    int64
	Manifest Manifest
}

// Save puts a file in the place of path, which may be there: what write writes,
// sealed by k. Until all is written, synced and read back, whatever was at path
// stays. A file that k can open again is opened and checked as for a restore; one
// that is sealed for others is checked on its way, and its bytes are compared.
//
// Errors: those of write, of Check and of the disk.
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

// Partial reports whether a file of this name is one that Save has not completed:
// it writes to it now, or did when the machine or the process ended.
func Partial(name string) bool {
	return strings.HasPrefix(name, ".") && strings.Contains(name, partialSuffix)
}

func (s *Saved) fill(f *os.File, k Key, write func(io.Writer) error) (err error) {
	sum := sha256.New()
	out, err := seal(io.MultiWriter(f, sum), k)
	if err != nil {
		return err
	}
	opens := !k.Seals() || k.Opens()
	if opens {
		err = write(out)
	} else {
		s.Manifest, err = checkOnTheWay(out, write)
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = f.Sync()
	}
	if err != nil {
		return err
	}
	return s.readBack(f, k, opens, sum.Sum(nil))
}

// readBack reads what the disk has.
func (s *Saved) readBack(f *os.File, k Key, opens bool, want []byte) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	in := &counter{r: io.TeeReader(f, sum)}
	if opens {
		m, err := Check(in, k)
		if err != nil {
			return fmt.Errorf("read back what was written: %w", err)
		}
		s.Manifest = m
	}
	if _, err := io.Copy(io.Discard, in); err != nil {
		return fmt.Errorf("read back what was written: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return fmt.Errorf("%w: the disk gives back other bytes than were written", ErrDamaged)
	}
	s.Bytes = in.n
	return nil
}

// checkOnTheWay checks what goes to w.
func checkOnTheWay(w io.Writer, write func(io.Writer) error) (Manifest, error) {
	r, side := io.Pipe()
	var m Manifest
	checked := make(chan error, 1)
	go func() {
		var err error
		m, err = Check(r, Key{})
		_ = r.CloseWithError(errors.Join(err, errEnd))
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

// errEnd is what a writer gets that writes more than was to be checked.
var errEnd = errors.New("the check of what is written has ended")

type counter struct {
	r io.Reader
	n int64
}

// Read counts what is read.
func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}
