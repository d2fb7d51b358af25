package fsm_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
	"tocsin/store"
)

func TestBatch(t *testing.T) {
	r := newReplica(t)
	n := func(id model.NodeID) command.Command { return command.PutNode{Node: model.Node{ID: id}} }
	results := r.apply(
		logEntry(t, 3, 1, n("a"), n("b")),
		fsm.LogEntry{Index: 4, Term: 2},
		fsm.LogEntry{Index: 6, Term: 2, Data: []byte("junk")},
		logEntry(t, 7, 1, command.RemoveNode{ID: "a"}, command.Expire{Expiry: model.Expiry{Key: testKey, Token: token("t")}}),
	)
	var codes []command.Code
	for _, rs := range results {
		if rs == nil {
			t.Error("ApplyBatch returned nil for an entry, want a non-nil slice of results")
		}
		for _, r := range rs {
			codes = append(codes, r.Code)
		}
	}
	want := []command.Code{command.CodeOK, command.CodeOK, command.CodeInvalid, command.CodeOK, command.CodeNotFound}
	if !slices.Equal(codes, want) {
		t.Errorf("codes are %v, want %v", codes, want)
	}
	if v := r.View(); v.Index() != 7 || v.Term() != 1 || len(slices.Collect(v.Nodes())) != 1 {
		t.Errorf("view is at index %d, term %d; want index 7, term 1, with one node", v.Index(), v.Term())
	}
	hash := r.View().StateHash()
	// Entries that are already applied are skipped, with a result for each command.
	again := r.apply(logEntry(t, 3, 1, n("a"), n("b")), logEntry(t, 7, 1, n("a")), logEntry(t, 8, 1, n("c")), fsm.LogEntry{Index: 2})
	if len(again[0]) != 2 || again[0][1].Code != command.CodeSkipped || again[0][1].Index != 3 ||
		again[1][0].Code != command.CodeSkipped || again[2][0].Code != command.CodeOK || len(again[3]) != 0 {
		t.Errorf("results of a partly applied batch = %+v, want entries 3 and 7 skipped and entry 8 applied", again)
	}
	if _, ok := r.View().Node("a"); ok {
		t.Error("a skipped entry was applied")
	}
	if r.View().StateHash() == hash {
		t.Error("the state hash did not change after a new entry")
	}
	if got := r.apply(logEntry(t, 5, 1, n("x"))); got[0][0].Code != command.CodeSkipped {
		t.Errorf("results of an already applied batch = %+v, want CodeSkipped", got)
	}
}

// A no-op advances the index but not the hash, because Raft does not pass the same no-ops to every
// node's state machine.
func TestNoopMovesOnlyTheIndex(t *testing.T) {
	r := newReplica(t)
	r.applyCommands(1, command.BootstrapCluster{ID: "c"})
	hash := r.View().StateHash()
	r.apply(fsm.LogEntry{Index: 50, Term: 3})
	if v := r.View(); v.Index() != 50 || v.Term() != 3 || v.StateHash() != hash {
		t.Errorf("after a no-op: index %d, term %d, hash %x; want index 50, term 3, hash %x", v.Index(), v.Term(), v.StateHash(), hash)
	}
}

func TestTooNewStopsTheMachine(t *testing.T) {
	r := newReplica(t)
	r.applyCommands(1, command.BootstrapCluster{ID: "c"})
	before := r.dump()
	_, err := r.ApplyBatch([]fsm.LogEntry{
		logEntry(t, 2, 1, command.PutNode{Node: model.Node{ID: "a"}}), {Index: 3, Term: 1, Data: wire.Encode(&command.Envelope{Version: command.Version + 1})},
	})
	if !errors.Is(err, command.ErrTooNew) {
		t.Errorf("ApplyBatch with a newer command version = %v, want ErrTooNew", err)
	}
	if !bytes.Equal(r.dump(), before) || r.View().Index() != 1 {
		t.Error("part of the batch was applied")
	}
}

func TestMinVersionBeyondThisRelease(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	state, err := store.OpenState(path, store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	err = state.Update(func(tx *store.Tx) error { return tx.PutMeta(store.Meta{MinVersion: command.Version + 1}) })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fsm.Open(fsm.Options{State: state}); !errors.Is(err, command.ErrTooNew) {
		t.Errorf("Open = %v, want ErrTooNew", err)
	}
}

func TestWaitApplied(t *testing.T) {
	r := newReplica(t)
	r.applyCommands(1, command.BootstrapCluster{ID: "c"})
	ctx := context.Background()
	if err := r.WaitApplied(ctx, 1); err != nil {
		t.Errorf("WaitApplied for an applied index = %v, want nil", err)
	}
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() {
				if err := r.WaitApplied(ctx, 3); err != nil {
					t.Error(err)
				}
				if got := r.View().Index(); got < 3 {
					t.Errorf("WaitApplied(3) returned at index %d", got)
				}
			})
		}
		cancelableCtx, cancel := context.WithCancelCause(ctx)
		cause := errors.New("why")
		wg.Go(func() {
			if err := r.WaitApplied(cancelableCtx, 9); !errors.Is(err, cause) {
				t.Errorf("canceled WaitApplied = %v, want the cause of the cancellation", err)
			}
		})
		wg.Go(func() {
			if err := r.WaitApplied(ctx, 1000); !errors.Is(err, fsm.ErrClosed) {
				t.Errorf("WaitApplied during Close = %v, want ErrClosed", err)
			}
		})
		synctest.Wait()
		for i := range 4 {
			r.applyCommands(model.Millis(i), command.PutNode{Node: model.Node{ID: "n"}})
			synctest.Wait()
		}
		cancel(cause)
		synctest.Wait()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		wg.Wait()
		if _, err := r.ApplyBatch([]fsm.LogEntry{logEntry(t, 5, 1, command.GC{})}); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("ApplyBatch after Close = %v, want ErrClosed", err)
		}
		if err := r.WaitApplied(ctx, 4); err != nil {
			t.Errorf("WaitApplied for an applied index after Close = %v, want nil", err)
		}
		if r.View().Index() != 4 {
			t.Error("View after Close does not return the last state")
		}
	})
}

func TestObserve(t *testing.T) {
	r := newReplica(t)
	var changes []fsm.Change
	cancel := r.Observe(func(c fsm.Change) {
		if r.View().Index() != c.Index {
			t.Error("the observer was called before the new view was published")
		}
		changes = append(changes, c)
	})
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.mustApply(1, putConfigCommand("a", "1"))
	r.mustApply(1, command.PutSilence{Silence: model.Silence{ID: "s"}})
	r.applyCommands(1, command.Release{Release: model.Release{Key: testKey, Token: token("t"), Node: "n1"}})
	k2 := model.DeliveryKey{Group: "a"}
	claim := func(k model.DeliveryKey) command.Command {
		return command.Claim{ClaimRequest: model.ClaimRequest{Key: k, Token: token("t"), Node: "n1", ConfigRev: 1}}
	}
	r.applyCommands(1, claim(testKey), claim(k2), claim(testKey))
	cancel()
	cancel()
	r.mustApply(1, command.RemoveNode{ID: "n1"})
	want := []fsm.Change{
		{Index: 1, Nodes: true},
		{Index: 2, Config: true},
		{Index: 3},
		{Index: 4},
		{Index: 5, Keys: []model.DeliveryKey{k2, testKey}},
	}
	if !slices.EqualFunc(changes, want, func(a, b fsm.Change) bool {
		ka, kb := a.Keys, b.Keys
		a.Keys, b.Keys = nil, nil
		return slices.Equal(ka, kb) && a.Index == b.Index && a.Config == b.Config && a.Nodes == b.Nodes
	}) {
		t.Errorf("changes are\n%+v, want\n%+v", changes, want)
	}
}

// A restore wakes all waiters, because it may include the entries that they wait for.
func TestRestoreWakes(t *testing.T) {
	source := newReplica(t)
	source.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	source.mustApply(1, command.Claim{ClaimRequest: model.ClaimRequest{Key: testKey, Token: token("t"), Node: "n1"}})
	source.apply(fsm.LogEntry{Index: 40, Term: 2})
	snap := source.dump()
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		oldKey := model.DeliveryKey{Group: "old"}
		r.mustApply(1, command.PutNode{Node: model.Node{ID: "n2"}})
		r.mustApply(1, command.Claim{ClaimRequest: model.ClaimRequest{Key: oldKey, Token: token("t"), Node: "n2"}})
		var last fsm.Change
		defer r.Observe(func(c fsm.Change) { last = c })()
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := r.WaitApplied(context.Background(), 40); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		oldView := r.View()
		if err := r.Restore(bytes.NewReader(snap)); err != nil {
			t.Fatal(err)
		}
		wg.Wait()
		if !last.Restored || !last.Config || !last.Nodes || last.Index != 40 || len(last.Keys) != 2 ||
			!slices.Contains(last.Keys, testKey) || !slices.Contains(last.Keys, oldKey) {
			t.Errorf("observed change = %+v, want all flags set, index 40, and the keys of both ledgers", last)
		}
		if _, ok := oldView.Entry(oldKey); !ok || oldView.Index() != 2 {
			t.Error("Restore modified a view that was obtained earlier")
		}
		if v := r.View(); v.ClaimCount() != 1 || v.StateHash() != source.View().StateHash() {
			t.Errorf("restored state has %d claims, want 1 and the hash of the source", v.ClaimCount())
		}
	})
}

func TestFailedRestoreKeepsTheView(t *testing.T) {
	source := newReplica(t)
	source.mustApply(1, command.BootstrapCluster{ID: "c1"})
	snap := source.dump()
	r := newReplica(t)
	r.mustApply(1, command.BootstrapCluster{ID: "c2"})
	before := r.View()
	observed := false
	defer r.Observe(func(fsm.Change) { observed = true })()
	for _, f := range []struct {
		in   io.Reader
		want error
	}{
		{bytes.NewReader(snap), store.ErrOtherCluster},
		{bytes.NewReader(snap[:len(snap)-1]), store.ErrOtherCluster},
		{strings.NewReader("junk"), store.ErrNotSnapshot},
	} {
		if err := r.Restore(f.in); !errors.Is(err, f.want) {
			t.Errorf("restore returned %v, want %v", err, f.want)
		}
	}
	if r.View() != before || observed {
		t.Error("a failed restore changed the view or called an observer")
	}
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n"}})
}

func TestSnapshotWhileApplying(t *testing.T) {
	r := newReplica(t)
	r.mustApply(1, command.BootstrapCluster{ID: "c1"})
	s, err := r.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n"}})
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	target := newReplica(t)
	if err := target.Restore(&b); err != nil {
		t.Fatal(err)
	}
	if v := target.View(); s.Index() != 1 || s.Term() != 1 || v.Index() != 1 || len(slices.Collect(v.Nodes())) != 0 {
		t.Errorf("snapshot has index %d and restores to index %d, want 1 and no later changes", s.Index(), v.Index())
	}
}

func TestMetrics(t *testing.T) {
	state, err := store.OpenState(filepath.Join(t.TempDir(), "state.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	reg := prometheus.NewRegistry()
	m, err := fsm.Open(fsm.Options{State: state, Registerer: reg, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{t: t, Machine: m}
	r.applyCommands(1, command.BootstrapCluster{ID: "c"}, command.RemoveNode{ID: "n"}, command.Expire{Expiry: model.Expiry{Key: testKey, Token: token("t")}})
	r.apply(fsm.LogEntry{Index: 2, Term: 1, Data: []byte("junk")})
	want := `
# HELP tocsin_fsm_commands_total Total number of commands applied by this node, by command and result.
# TYPE tocsin_fsm_commands_total counter
tocsin_fsm_commands_total{command="expire",result="not_found"} 1
tocsin_fsm_commands_total{command="found_cluster",result="ok"} 1
tocsin_fsm_commands_total{command="remove_node",result="ok"} 1
tocsin_fsm_commands_total{command="unreadable",result="invalid"} 1
`
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "tocsin_fsm_commands_total"); err != nil {
		t.Error(err)
	}
	if problems, err := testutil.GatherAndLint(reg); err != nil || len(problems) > 0 {
		t.Errorf("GatherAndLint = %v, %v; want no problems", problems, err)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	if n, err := testutil.GatherAndCount(reg); err != nil || n != 0 {
		t.Errorf("GatherAndCount after Close = %d, %v; want 0", n, err)
	}
}
