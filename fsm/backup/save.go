package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"tocsin/store/atomicfile"
)

// Saved describes a backup file that has been written and verified.
type Saved struct {
	Path     string
	Bytes    int64
	Manifest Manifest
}

// Save runs the write callback to produce a backup, encrypts the backup with k, and atomically
// replaces the file at path. The old file stays until the new one has been synced and read back.
//
// If k can decrypt the new file, Save verifies the file with Check. A key with only public
// recipients cannot. In that case Save checks the plaintext on its way to encryption, and
// afterwards verifies only the file's checksum.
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

// Stream runs the write callback to produce a backup, encrypts the backup with k, and writes it to w.
// It verifies the backup on its way, so after an error w may hold a partial or damaged backup. The
// result has no Path.
func Stream(w io.Writer, k Key, write func(io.Writer) error) (Saved, error) {
	counted := &countingWriter{w: w}
	out, err := Encrypt(counted, k)
	if err != nil {
		return Saved{}, fmt.Errorf("save a backup: %w", err)
	}
	m, err := writeAndCheck(out, write)
	if err == nil {
		err = out.Close()
	}
	if err != nil {
		return Saved{}, fmt.Errorf("save a backup: %w", err)
	}
	return Saved{Bytes: counted.n, Manifest: m}, nil
}

const partialSuffix = ".partial-"

// IsPartial reports whether name is a temporary file of Save. Such a file is either being written
// or left over from a crash.
func IsPartial(name string) bool {
	return strings.HasPrefix(name, ".") && strings.Contains(name, partialSuffix)
}

func (s *Saved) fill(f *os.File, k Key, write func(io.Writer) error) (err error) {
	sum := sha256.New()
	out, err := Encrypt(io.MultiWriter(f, sum), k)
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

// readBack rereads the file and verifies that its SHA-256 is wantSum. If canCheck is set, it also
// runs Check on the file.
func (s *Saved) readBack(f *os.File, k Key, canCheck bool, wantSum []byte) error {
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
	if !bytes.Equal(sum.Sum(nil), wantSum) {
		return fmt.Errorf("%w: the file read back differs from the data written", ErrDamaged)
	}
	s.Bytes = in.n
	return nil
}

// writeAndCheck runs the write callback, and streams its output both to w and to Check.
func writeAndCheck(w io.Writer, write func(io.Writer) error) (Manifest, error) {
	r, toChecker := io.Pipe()
	var m Manifest
	checked := make(chan error, 1)
	go func() {
		var err error
		m, err = Check(r, Key{})
		_ = r.CloseWithError(errors.Join(err, errCheckDone))
		checked <- err
	}()
	err := write(io.MultiWriter(w, toChecker))
	_ = toChecker.CloseWithError(err)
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

type countingWriter struct {
	w io.Writer
	n int64
}

// Write implements [io.Writer].
func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}
