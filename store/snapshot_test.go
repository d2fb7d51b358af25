package store_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"

	"tocsin/fsm/model"
	"tocsin/store"
)

func TestSnapshotHeader(t *testing.T) {
	s := openState(t, statePath(t), noSync)
	populate(t, s, "c1", 42, 5)
	b := dump(t, s)
	h, err := store.ReadHeader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	want := store.Header{Format: 1, Schema: 1, Cluster: "c1", Index: 42, Term: 3, Length: h.Length}
	if h != want {
		t.Errorf("header = %+v, want %+v", h, want)
	}
	const fixed, sum = 8 + 6 + 2 + 24, 32
	if h.Length != uint64(len(b)-fixed-sum) {
		t.Errorf("Length = %d in a snapshot of %d bytes, want the size without header and checksum", h.Length, len(b))
	}
}

// A snapshot keeps the state at its index despite concurrent writes, and can be written twice.
func TestSnapshotIgnoresLaterWrites(t *testing.T) {
	s := openState(t, statePath(t), noSync)
	populate(t, s, "c1", 42, 500)
	want := dump(t, s)
	snap, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	update(t, s, func(tx *store.Tx) error {
		for i := range 500 {
			if err := tx.DeleteEntry(entry(i).Key); err != nil {
				return err
			}
		}
		return tx.PutMeta(store.Meta{Cluster: "c1", Index: 43})
	})
	for range 2 {
		var got bytes.Buffer
		if _, err := snap.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("the snapshot changed after later writes (error: %v)", err)
		}
	}
	if snap.Meta().Index != 42 || metaOf(t, s).Index != 43 {
		t.Errorf("snapshot is at index %d and state at %d, want 42 and 43", snap.Meta().Index, metaOf(t, s).Index)
	}
	for range 2 {
		if err := snap.Release(); err != nil {
			t.Error(err)
		}
	}
	if _, err := snap.WriteTo(io.Discard); !errors.Is(err, store.ErrClosed) {
		t.Errorf("WriteTo after Release = %v, want ErrClosed", err)
	}
}

func TestRestore(t *testing.T) {
	source := openState(t, statePath(t), noSync)
	populate(t, source, "c1", 42, 20_000)
	snap := dump(t, source)
	for _, f := range []struct {
		name    string
		prepare func(*store.State)
	}{
		{"into an empty state", func(*store.State) {}},
		{"into the same cluster", func(s *store.State) { populate(t, s, "c1", 7, 100) }},
	} {
		t.Run(f.name, func(t *testing.T) {
			path := statePath(t)
			target, err := store.OpenState(path, noSync)
			if err != nil {
				t.Fatal(err)
			}
			f.prepare(target)
			checked := false
			err = target.Restore(iotest.HalfReader(bytes.NewReader(snap)), func(tx *store.Tx) error {
				m, err := tx.Meta()
				checked = m.Index == 42
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			if !checked {
				t.Error("Restore did not call the check function with the new state")
			}
			if !bytes.Equal(dump(t, target), snap) {
				t.Error("the restored state differs from the snapshot")
			}
			update(t, target, func(tx *store.Tx) error { return tx.PutEntry(entry(99_999)) })
			if err := target.Close(); err != nil {
				t.Fatal(err)
			}
			checkNoLeftoverFiles(t, path)
			target = openState(t, path, noSync)
			if got := len(entries(t, target)); got != 20_001 {
				t.Errorf("got %d entries after reopening, want 20001", got)
			}
		})
	}
}

// checkNoLeftoverFiles checks that the file is alone in its directory.
func checkNoLeftoverFiles(t *testing.T, path string) {
	t.Helper()
	files, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Name() != filepath.Base(path) {
			t.Errorf("%s was left behind", f.Name())
		}
	}
}

func TestFailedRestoreLeavesTheOldState(t *testing.T) {
	source := openState(t, statePath(t), noSync)
	populate(t, source, "c1", 42, 300)
	good := dump(t, source)
	edit := func(change func(b []byte)) []byte {
		b := bytes.Clone(good)
		change(b)
		return b
	}
	other := openState(t, statePath(t), noSync)
	populate(t, other, "c2", 42, 3)
	errRejected := errors.New("no")
	broken := errors.New("broken pipe")
	accept := func(*store.Tx) error { return nil }
	for _, f := range []struct {
		name  string
		r     io.Reader
		check func(*store.Tx) error
		want  error
	}{
		{"empty input", bytes.NewReader(nil), accept, store.ErrNotSnapshot},
		{"wrong magic", bytes.NewReader(edit(func(b []byte) { b[0] = 'X' })), accept, store.ErrNotSnapshot},
		{"newer format", bytes.NewReader(edit(func(b []byte) { binary.BigEndian.PutUint16(b[8:], 9) })), accept, store.ErrNewerSchema},
		{"newer schema", bytes.NewReader(edit(func(b []byte) { binary.BigEndian.PutUint16(b[10:], 9) })), accept, store.ErrNewerSchema},
		{"schema 0", bytes.NewReader(edit(func(b []byte) { binary.BigEndian.PutUint16(b[10:], 0) })), accept, store.ErrDamaged},
		{"another cluster", bytes.NewReader(dump(t, other)), accept, store.ErrOtherCluster},
		{"wrong index in the header", bytes.NewReader(edit(func(b []byte) { b[23]++ })), accept, store.ErrDamaged},
		{"truncated header", bytes.NewReader(good[:20]), accept, store.ErrDamaged},
		{"truncated records", bytes.NewReader(good[:len(good)/2]), accept, store.ErrDamaged},
		{"missing checksum", bytes.NewReader(good[:len(good)-32]), accept, store.ErrDamaged},
		{"flipped bit", bytes.NewReader(edit(func(b []byte) { b[len(b)/2] ^= 1 })), accept, store.ErrDamaged},
		{"wrong checksum", bytes.NewReader(edit(func(b []byte) { b[len(b)-1] ^= 1 })), accept, store.ErrDamaged},
		{"wrong length in the header", bytes.NewReader(edit(func(b []byte) { b[32]++ })), accept, store.ErrDamaged},
		{"read error", io.MultiReader(bytes.NewReader(good[:5000]), iotest.ErrReader(broken)), accept, broken},
		{"rejected by the check function", bytes.NewReader(good), func(*store.Tx) error { return errRejected }, errRejected},
	} {
		t.Run(f.name, func(t *testing.T) {
			path := statePath(t)
			s := openState(t, path, noSync)
			populate(t, s, "c1", 7, 10)
			before := dump(t, s)
			if err := s.Restore(f.r, f.check); !errors.Is(err, f.want) {
				t.Errorf("restore returned %v, want %v", err, f.want)
			}
			if !bytes.Equal(dump(t, s), before) {
				t.Error("a failed restore changed the state")
			}
			checkNoLeftoverFiles(t, path)
			update(t, s, func(tx *store.Tx) error { return tx.PutMeta(store.Meta{Cluster: "c1", Index: 8}) })
		})
	}
}

// A restore that cannot create its new file keeps the old one.
func TestRestoreCannotCreateFile(t *testing.T) {
	source := openState(t, statePath(t), noSync)
	populate(t, source, "c1", 42, 300)
	path := statePath(t)
	o := noSync
	cause := errors.New("too many open files")
	o.OpenFile = func(name string, flag int, perm os.FileMode) (*os.File, error) {
		if name != path {
			return nil, cause
		}
		return os.OpenFile(name, flag, perm)
	}
	s := openState(t, path, o)
	populate(t, s, "c1", 7, 10)
	before := dump(t, s)
	if err := s.Restore(bytes.NewReader(dump(t, source)), nil); !errors.Is(err, cause) {
		t.Errorf("Restore = %v, want %v", err, cause)
	}
	if !bytes.Equal(dump(t, s), before) {
		t.Error("a failed restore changed the state")
	}
	update(t, s, func(tx *store.Tx) error { return tx.PutEntry(entry(1000)) })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	checkNoLeftoverFiles(t, path)
	s = openState(t, path, noSync)
	if got := len(entries(t, s)); got != 11 {
		t.Errorf("got %d entries after reopening, want 11", got)
	}
}

// A crash during a restore leaves a partial new file, which the next OpenState removes.
func TestInterruptedRestore(t *testing.T) {
	path := statePath(t)
	s, err := store.OpenState(path, noSync)
	if err != nil {
		t.Fatal(err)
	}
	populate(t, s, "c1", 7, 10)
	before := dump(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	noError(t, os.WriteFile(path+".new", []byte("half"), 0o600))
	if !bytes.Equal(dump(t, openState(t, path, noSync)), before) {
		t.Error("the leftover file changed the state")
	}
	checkNoLeftoverFiles(t, path)
}

// Equal states give equal bytes, regardless of the files' histories.
func TestSnapshotsOfEqualStatesAreEqual(t *testing.T) {
	a := openState(t, statePath(t), noSync)
	populate(t, a, "c1", 42, 200)
	b := openState(t, statePath(t), noSync)
	for i := 999; i >= 0; i-- {
		update(t, b, func(tx *store.Tx) error { return tx.PutEntry(entry(i)) })
	}
	update(t, b, func(tx *store.Tx) error {
		for i := 200; i < 1000; i++ {
			if err := tx.DeleteEntry(entry(i).Key); err != nil {
				return err
			}
		}
		return tx.PutSilence(&model.Silence{ID: "s1"})
	})
	populate(t, b, "c1", 42, 0)
	if !bytes.Equal(dump(t, a), dump(t, b)) {
		t.Error("equal states make different snapshots")
	}
}

func FuzzRestore(f *testing.F) {
	dir := f.TempDir()
	source, err := store.OpenState(filepath.Join(dir, "from.db"), noSync)
	if err != nil {
		f.Fatal(err)
	}
	if err := source.Update(func(tx *store.Tx) error {
		return errors.Join(tx.PutEntry(entry(1)), tx.PutMeta(store.Meta{Cluster: "c1", Index: 5}))
	}); err != nil {
		f.Fatal(err)
	}
	snap, err := source.Snapshot()
	if err != nil {
		f.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := snap.WriteTo(&b); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add([]byte("TOCSNAP\x00"))
	target, err := store.OpenState(filepath.Join(dir, "to.db"), noSync)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		err := target.Restore(bytes.NewReader(in), nil)
		if err == nil && !bytes.Equal(in, b.Bytes()) {
			t.Error("Restore accepted input that differs from the only valid snapshot")
		}
	})
}
