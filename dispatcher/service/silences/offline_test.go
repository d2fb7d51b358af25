package silences_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/service/silences"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// As in Alertmanager, a silence is stored as it was requested, whether or not the other nodes are up.
func TestSilenceIsUnchangedWithoutQuorum(t *testing.T) {
	n := newNode(t)
	existing := n.mustPut(t, ann, newSilence("job", "db", 24*time.Hour))
	n.LoseQuorum()

	extended, otherMatchers, tomorrow := existing, existing, newSilence("job", "mail", 32*time.Hour)
	extended.EndsAt += model.Millis(time.Hour.Milliseconds())
	otherMatchers.MatcherSets = newSilence("job", "web", time.Hour).MatcherSets
	tomorrow.StartsAt = existing.EndsAt
	for name, want := range map[string]model.Silence{
		"new": newSilence("job", "dns", 8*time.Hour), "extended": extended, "other matchers": otherMatchers, "tomorrow": tomorrow,
	} {
		n.Offline = nil
		if _, err := n.silences.Put(t.Context(), ann, want, false); err != nil || len(n.Offline) == 0 {
			t.Fatalf("%s: err = %v, %d offline writes; want an offline write", name, err, len(n.Offline))
		}
		if got := n.Offline[0].Command.(command.PutSilence).Silence; got.EndsAt != want.EndsAt || got.Comment != want.Comment {
			t.Errorf("%s: got %+v, want the end and the comment of %+v", name, got, want)
		}
	}
}

// newNodeWithoutQuorum returns a node on which count changes of the given total size are waiting.
func newNodeWithoutQuorum(t *testing.T, count, bytes int) *node {
	n := newNode(t)
	waiting := &model.OfflineChanges{Records: make(map[string]model.Record), Bytes: bytes}
	for i := range count {
		waiting.Records[fmt.Sprint(i)] = model.Record{}
	}
	view := func() silences.View { return silences.View{State: n.Log.Machine.View(), Offline: waiting} }
	n.Store = silences.NewStore(silences.StoreOptions{View: view, Proposer: n, Now: time.Now})
	n.LoseQuorum()
	catchUp := func(ctx context.Context) error {
		_, err := n.Propose(ctx, model.Actor{})
		return err
	}
	n.silences = silences.New(n.Store, catchUp, 0, time.Now)
	return n
}

func TestImportWithoutQuorumLeavesRoom(t *testing.T) {
	for name, c := range map[string]struct {
		waiting, waitingBytes int
		batch                 silences.Batch
		wantWrites            int
	}{
		"half of the queue":        {0, 0, largeImport(500, 1), 500},
		"too many":                 {0, 0, largeImport(501, 1), 0},
		"too large":                {0, 0, largeImport(3, 400<<10), 0},
		"after other changes":      {499, 0, largeImport(2, 1), 0},
		"after other large ones":   {1, 1 << 20, largeImport(1, 1), 0},
		"one silence, by a person": {999, 1 << 20, batchOf(keyed("k", "db", time.Hour)), 1},
	} {
		n := newNodeWithoutQuorum(t, c.waiting, c.waitingBytes)
		for _, c.batch.DryRun = range []bool{true, false} {
			_, err := n.silences.Apply(t.Context(), ann, c.batch)
			isRefused := errors.Is(err, model.ErrUnavailable) && strings.HasPrefix(err.Error(), "nothing was written")
			if c.wantWrites == 0 && !isRefused || c.wantWrites > 0 && err != nil {
				t.Errorf("%s, dry run %t: Apply() = %v, want %d writes", name, c.batch.DryRun, err, c.wantWrites)
			}
		}
		if len(n.Offline) != c.wantWrites {
			t.Errorf("%s: got %d writes, want %d", name, len(n.Offline), c.wantWrites)
		}
	}
}
