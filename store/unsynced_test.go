package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
	"tocsin/store"
)

// historyModel compares a State and its file with maps of their expected contents.
type historyModel struct {
	path         string
	state        *store.State
	rows, synced map[uint64]string
}

func (m *historyModel) Update(t *rapid.T) {
	rows, fail := maps.Clone(m.rows), rapid.SampledFrom([]error{nil, nil, io.EOF}).Draw(t, "error")
	err := m.state.Update(func(tx *store.Tx) error {
		for _, seq := range rapid.SliceOfN(rapid.Uint64Range(1, 12), 1, 5).Draw(t, "rows") {
			// The adjacent buckets must not appear in the history.
			noError(t, errors.Join(tx.PutNode(model.Node{ID: "n"}), tx.PutAudit(&model.AuditEntry{Seq: seq})))
			if rows[seq] = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "id"); rows[seq] == "" {
				delete(rows, seq)
				noError(t, tx.DeleteDelivery(seq))
			} else {
				noError(t, tx.PutDelivery(&model.Delivery{Seq: seq, ID: rows[seq]}))
			}
		}
		return fail
	})
	if !errors.Is(err, fail) {
		t.Fatal(err)
	}
	if err == nil {
		m.rows = rows
	}
}

func (m *historyModel) Sync(t *rapid.T) {
	noError(t, m.state.Sync())
	m.synced = m.rows
}

func (m *historyModel) Crash(t *rapid.T) {
	size, _, err := m.state.Size()
	noError(t, err)
	f, err := os.Open(m.path)
	noError(t, err)
	b, err := io.ReadAll(io.LimitReader(f, size))
	noError(t, errors.Join(err, f.Close(), m.state.Close(), os.WriteFile(m.path, b, 0o600)))
	m.state, err = store.OpenState(m.path, fast)
	noError(t, err)
	m.rows = m.synced
}

func (m *historyModel) Check(t *rapid.T) {
	limit, before := rapid.IntRange(1, 13).Draw(t, "limit"), rapid.Uint64Max(14).Draw(t, "before")
	same := func(rows iter.Seq2[*model.Delivery, error], want []uint64) {
		var got []uint64
		for d, err := range rows {
			if err != nil || d.ID != m.rows[d.Seq] {
				t.Fatalf("row %+v, %v; want %v", d, err, m.rows)
			}
			if got = append(got, d.Seq); len(got) == limit {
				break
			}
		}
		if !slices.Equal(got, want[:min(limit, len(want))]) {
			t.Fatalf("rows %v, want %v", got, want)
		}
	}
	noError(t, m.state.View(func(tx *store.Tx) error {
		want := slices.Sorted(maps.Keys(m.rows))
		same(tx.OldestDeliveries(), want)
		slices.Reverse(want)
		same(tx.Deliveries(before), slices.DeleteFunc(want, func(n uint64) bool { return before > 0 && n >= before }))
		return nil
	}))
}

func TestUnsyncedChangesAgainstAMap(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		m := &historyModel{path: statePath(t), rows: map[uint64]string{}, synced: map[uint64]string{}}
		var err error
		m.state, err = store.OpenState(m.path, fast)
		noError(rt, err)
		defer func() { noError(rt, m.state.Close()) }()
		rt.Repeat(rapid.StateMachineActions(m))
	})
}

// Readers always see the result of a whole update, even during a sync.
func TestReadersDuringSyncs(t *testing.T) {
	t.Parallel()
	s := openState(t, statePath(t), fast)
	whole := func(tx *store.Tx) error {
		m, err := tx.Meta()
		rows := uint64(0)
		for range tx.Deliveries(0) {
			rows++
		}
		if rows != m.HistorySeq {
			t.Errorf("%d rows at %d", rows, m.HistorySeq)
		}
		return err
	}
	const updates = 300
	seq := uint64(0)
	add := func(tx *store.Tx) error {
		seq++
		return errors.Join(tx.PutDelivery(&model.Delivery{Seq: seq}), tx.PutMeta(store.Meta{HistorySeq: seq}))
	}
	together(t, updates, s.Sync, func() error { return s.View(whole) }, func() error { return s.Update(add) })
	if noError(t, s.View(whole)); metaOf(t, s).HistorySeq != updates {
		t.Errorf("the state is at %+v", metaOf(t, s))
	}
}

// together calls each function n times, each on its own goroutine.
func together(t *testing.T, n int, fns ...func() error) {
	var wg sync.WaitGroup
	for _, fn := range fns {
		wg.Go(func() {
			for range n {
				if err := fn(); err != nil {
					t.Error(err)
				}
				runtime.Gosched()
			}
		})
	}
	wg.Wait()
}

func sizeOf(t rapid.TB, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	noError(t, err)
	return info.Size()
}

func TestStateFileShrinks(t *testing.T) {
	t.Parallel()
	s := openState(t, statePath(t), fast)
	sample(t, s, "c1", 7, 10)
	update(t, s, func(tx *store.Tx) error { return tx.PutConfig(&model.ConfigVersion{Rev: 3, YAML: make([]byte, 5<<20)}) })
	held, err := s.Snapshot()
	noError(t, err)
	update(t, s, func(tx *store.Tx) error { return tx.DeleteConfig(3) })
	noError(t, s.Update(func(tx *store.Tx) error { return tx.PutEntry(entry(11)) }))
	before, large := dump(t, s), sizeOf(t, s.Path())
	s.Shrink()
	if small := sizeOf(t, s.Path()); large < 5<<20 || small > 1<<20 {
		t.Errorf("from %d bytes to %d", large, small)
	}
	if n, err := held.WriteTo(io.Discard); err != nil || n < 5<<20 {
		t.Errorf("a snapshot of the old file has %d bytes: %v", n, err)
	}
	noError(t, errors.Join(held.Release(), s.Close()))
	only(t, s.Path())
	if !bytes.Equal(dump(t, openState(t, s.Path(), fast)), before) {
		t.Error("the state has changed")
	}
}

func TestLocalFileShrinks(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Now())
	l.Journal.PutWrite("large", make([]byte, 5<<20))
	l.Journal.PutWrite("small", []byte("kept"))
	noError(t, l.Journal.Sync(t.Context()))
	large := sizeOf(t, path)
	l.Journal.DropWrite("large")
	noError(t, l.Journal.Sync(t.Context()))
	writes, err := l.Journal.Writes()
	if small := sizeOf(t, path); large < 5<<20 || small > 1<<20 || fmt.Sprintf("%s", writes) != "[kept]" {
		t.Errorf("from %d bytes to %d, with %d records: %v", large, small, len(writes), err)
	}
}
