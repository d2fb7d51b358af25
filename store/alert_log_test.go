package store_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"tocsin/store"
)

// logModel compares an AlertLog with a map of its expected contents.
type logModel struct {
	path string
	log  *store.AlertLog
	want map[uint64]string
	// lastOpened is the file that the log opened most recently.
	lastOpened *os.File
}

func noError(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var someRecords = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) store.Record {
	return store.Record{Key: rapid.Uint64Max(5).Draw(t, "hash"), Body: rapid.SliceOfN(rapid.Byte(), 0, 4).Draw(t, "body")}
}), 0, 5)

func (m *logModel) apply(records ...store.Record) {
	for _, r := range records {
		m.want[r.Key] = string(r.Body)
		if len(r.Body) == 0 {
			delete(m.want, r.Key)
		}
	}
}

func (m *logModel) bytes(t *rapid.T) []byte {
	b, err := os.ReadFile(m.path)
	noError(t, err)
	return b
}

func (m *logModel) Open(t *rapid.T) {
	var err error
	m.log, err = store.OpenAlertLog(m.path, store.Options{NoSync: true, OpenFile: func(name string, flag int, perm os.FileMode) (f *os.File, err error) {
		m.lastOpened, err = os.OpenFile(name, flag, perm)
		return m.lastOpened, err
	}})
	noError(t, err)
}

func (m *logModel) Append(t *rapid.T) {
	records := someRecords.Draw(t, "records")
	noError(t, m.log.Append(slices.Values(records)))
	m.apply(records...)
}

func (m *logModel) Rewrite(t *rapid.T) {
	records := someRecords.Draw(t, "records")
	noError(t, m.log.Rewrite(slices.Values(records)))
	clear(m.want)
	m.apply(records...)
}

// Fail makes a write fail after part of it has reached the file.
func (m *logModel) Fail(t *rapid.T) {
	records := func(yield func(store.Record) bool) {
		yield(store.Record{Key: 1, Body: make([]byte, 70<<10)})
		m.lastOpened.Close()
		yield(store.Record{Key: 2})
	}
	if m.log.Append(records) == nil || m.log.Rewrite(records) == nil {
		t.Fatal("Append or Rewrite returned nil after its file was closed, want an error")
	}
}

// PowerCut truncates an append, or corrupts one byte of it. Earlier records survive.
func (m *logModel) PowerCut(t *rapid.T) {
	before, records := m.bytes(t)[:m.log.Size()], someRecords.Draw(t, "records")
	noError(t, m.log.Append(slices.Values(records)))
	tail := m.bytes(t)[len(before):]
	intactBytes := rapid.IntRange(0, len(tail)).Draw(t, "good bytes")
	if intactBytes < len(tail) && rapid.Bool().Draw(t, "hole") {
		tail[intactBytes]++
	} else {
		tail = tail[:intactBytes]
	}
	noError(t, os.WriteFile(m.path, append(before, tail...), 0o600))
	for _, r := range records {
		intactBytes -= 16 + len(r.Body)
		if intactBytes >= 0 {
			m.apply(r)
		}
	}
	m.Open(t)
}

func (m *logModel) Check(t *rapid.T) {
	got, n := map[uint64]string{}, 0
	noError(t, m.log.Read(func(r store.Record) { got[r.Key], n = string(r.Body), n+1 }))
	if !maps.Equal(got, m.want) || n != len(got) {
		t.Fatalf("Read returned %d records: %v, want %v", n, got, m.want)
	}
}

func TestAlertLogAgainstAMap(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		m := &logModel{path: filepath.Join(t.TempDir(), "alerts.wal"), want: map[uint64]string{}}
		m.Open(rt)
		rt.Repeat(rapid.StateMachineActions(m))
	})
}

// Corruption of synced data is never mistaken for a torn write.
func TestAlertLogNoticesDamage(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "alerts.wal")
	l, err := store.OpenAlertLog(path, store.Options{})
	noError(t, err)
	noError(t, l.Append(slices.Values([]store.Record{{Key: 1, Body: []byte("firing")}, {Key: 1, Body: []byte("resolved")}})))
	intact, err := os.ReadFile(path)
	noError(t, err)
	for i := range intact {
		flipped := slices.Clone(intact)
		flipped[i] ^= 0x80
		for damage, b := range map[string][]byte{"flipped": flipped, "truncated": intact[:i]} {
			noError(t, os.WriteFile(path, b, 0o600))
			if _, err := store.OpenAlertLog(path, store.Options{}); !errors.Is(err, store.ErrDamaged) {
				t.Errorf("file %s at byte %d: OpenAlertLog = %v, want ErrDamaged", damage, i, err)
			}
		}
	}
}
