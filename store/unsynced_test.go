package store_test

import (
	"errors"
	"io"
	"iter"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
	"tocsin/store"
)

// historyModel compares a State and its file with maps of their expected contents.
type historyModel struct {
	path               string
	state              *store.State
	deliveries, synced map[uint64]string
}

func (m *historyModel) Update(t *rapid.T) {
	deliveries, fail := maps.Clone(m.deliveries), rapid.SampledFrom([]error{nil, nil, io.EOF}).Draw(t, "error")
	err := m.state.Update(func(tx *store.Tx) error {
		for _, seq := range rapid.SliceOfN(rapid.Uint64Range(1, 12), 1, 5).Draw(t, "seqs") {
			// The adjacent buckets must not appear in the history.
			noError(t, errors.Join(tx.PutNode(model.Node{ID: "n"}), tx.PutAudit(&model.AuditEntry{Seq: seq})))
			deliveries[seq] = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "id")
			if deliveries[seq] == "" {
				delete(deliveries, seq)
				noError(t, tx.DeleteDelivery(seq))
			} else {
				noError(t, tx.PutDelivery(&model.Delivery{Seq: seq, ID: deliveries[seq]}))
			}
		}
		return fail
	})
	if !errors.Is(err, fail) {
		t.Fatal(err)
	}
	if err == nil {
		m.deliveries = deliveries
	}
}

func (m *historyModel) Sync(t *rapid.T) {
	noError(t, m.state.Sync())
	m.synced = m.deliveries
}

func (m *historyModel) Crash(t *rapid.T) {
	size, _, err := m.state.Size()
	noError(t, err)
	f, err := os.Open(m.path)
	noError(t, err)
	b, err := io.ReadAll(io.LimitReader(f, size))
	noError(t, errors.Join(err, f.Close(), m.state.Close(), os.WriteFile(m.path, b, 0o600)))
	m.state, err = store.OpenState(m.path, noSync)
	noError(t, err)
	m.deliveries = m.synced
}

func (m *historyModel) Check(t *rapid.T) {
	limit, before := rapid.IntRange(1, 13).Draw(t, "limit"), rapid.Uint64Max(14).Draw(t, "before")
	expectSeqs := func(deliveries iter.Seq2[*model.Delivery, error], want []uint64) {
		var got []uint64
		for d, err := range deliveries {
			if err != nil || d.ID != m.deliveries[d.Seq] {
				t.Fatalf("got delivery %+v (error: %v), want one of %v", d, err, m.deliveries)
			}
			got = append(got, d.Seq)
			if len(got) == limit {
				break
			}
		}
		if !slices.Equal(got, want[:min(limit, len(want))]) {
			t.Fatalf("sequence numbers = %v, want %v", got, want)
		}
	}
	noError(t, m.state.View(func(tx *store.Tx) error {
		want := slices.Sorted(maps.Keys(m.deliveries))
		expectSeqs(tx.OldestDeliveries(), want)
		slices.Reverse(want)
		expectSeqs(tx.Deliveries(before), slices.DeleteFunc(want, func(n uint64) bool { return before > 0 && n >= before }))
		return nil
	}))
}

func TestUnsyncedChangesAgainstAMap(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		m := &historyModel{path: statePath(t), deliveries: map[uint64]string{}, synced: map[uint64]string{}}
		var err error
		m.state, err = store.OpenState(m.path, noSync)
		noError(rt, err)
		defer func() { noError(rt, m.state.Close()) }()
		rt.Repeat(rapid.StateMachineActions(m))
	})
}

// Readers always see the result of a whole update, even during a sync.
func TestReadersDuringSyncs(t *testing.T) {
	t.Parallel()
	s := openState(t, statePath(t), noSync)
	checkConsistent := func(tx *store.Tx) error {
		m, err := tx.Meta()
		deliveries := uint64(0)
		for range tx.Deliveries(0) {
			deliveries++
		}
		if deliveries != m.HistorySeq {
			t.Errorf("a reader saw %d deliveries with HistorySeq %d, want them equal", deliveries, m.HistorySeq)
		}
		return err
	}
	const updates = 300
	seq := uint64(0)
	add := func(tx *store.Tx) error {
		seq++
		return errors.Join(tx.PutDelivery(&model.Delivery{Seq: seq}), tx.PutMeta(store.Meta{HistorySeq: seq}))
	}
	runConcurrently(t, updates, s.Sync, func() error { return s.View(checkConsistent) }, func() error { return s.Update(add) })
	noError(t, s.View(checkConsistent))
	if metaOf(t, s).HistorySeq != updates {
		t.Errorf("Meta = %+v, want HistorySeq %d", metaOf(t, s), updates)
	}
}

// runConcurrently calls each function n times, each on its own goroutine.
func runConcurrently(t *testing.T, n int, fns ...func() error) {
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
