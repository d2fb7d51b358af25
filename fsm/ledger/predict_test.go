package ledger_test

import (
	"testing"

	"pgregory.net/rapid"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// receiverState records for each alert whether the receiver's last notification showed it as
// firing.
type receiverState map[model.AlertHash]bool

// checkEntry fails the test unless e describes the receiver correctly.
func (receiver receiverState) checkEntry(t *rapid.T, e *model.Entry) {
	for _, h := range e.Must {
		if !receiver[h] {
			t.Fatalf("alert %c is in Must, but was not notified as firing; entry %+v, receiver %v", rune(h), e, receiver)
		}
	}
	for h, fires := range receiver {
		if fires && !e.Must.Has(h) && !e.Maybe.Has(h) {
			t.Fatalf("alert %c was notified as firing, but is in neither Must nor Maybe; entry %+v, receiver %v", rune(h), e, receiver)
		}
	}
	if e.Must.Intersects(e.Maybe) {
		t.Fatalf("Must and Maybe overlap: %+v", e)
	}
}

// Two partitioned nodes send notifications that may or may not arrive. Each node's view of the
// receiver stays correct, and so does their predicted merge once they exchange overlays (I8).
func TestPredictedMergeIsCorrect(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		receiver := receiverState{}
		send := func(e model.Entry) model.Entry {
			firing, resolved := drawMessage(t)
			arrives, answered := rapid.Bool().Draw(t, "arrives"), rapid.Bool().Draw(t, "answered")
			if arrives {
				for _, h := range firing {
					receiver[h] = true
				}
				for _, h := range resolved {
					receiver[h] = false
				}
			}
			if arrives && answered {
				return ledger.Delivered(e, firing, resolved)
			}
			return ledger.MaybeDelivered(e, model.CauseFailed, firing, resolved)
		}
		e := model.Entry{Rev: 7}
		for range rapid.IntRange(0, 3).Draw(t, "together") {
			e = send(e)
			receiver.checkEntry(t, &e)
		}
		sides := []model.Entry{e, e}
		for range rapid.IntRange(0, 5).Draw(t, "apart") {
			i := rapid.IntRange(0, 1).Draw(t, "side")
			sides[i] = send(sides[i])
		}
		all := ledger.WithOverlays(e, []model.Overlay{overlayOf("a", 7, &sides[0]), overlayOf("b", 7, &sides[1])})
		receiver.checkEntry(t, &all)
	})
}

func overlayOf(n model.NodeID, base uint64, e *model.Entry) model.Overlay {
	return model.Overlay{
		Origin: n, Epoch: 1, Seq: 1, BaseRev: base, Stamp: e.Stamp, Data: e.Data,
		Must: e.Must, Maybe: e.Maybe, Resolved: e.Resolved, Doubt: e.Doubt,
	}
}

func TestWithOverlays(t *testing.T) {
	e := model.Entry{Rev: 7, Gen: 3, Must: alerts("a"), Stamp: 100, Data: model.Data{{Key: "old"}}}
	fresh := model.Overlay{Origin: "n1", Epoch: 1, Seq: 1, BaseRev: 7, Must: alerts("b"), Stamp: 200, Data: model.Data{{Key: "new"}}}
	stale := fresh
	stale.BaseRev = 6
	for _, tt := range []struct {
		name        string
		overlays    []model.Overlay
		must, maybe string
		stamp       model.Millis
		data        string
	}{
		{"no overlays", nil, "a", "", 100, "old"},
		{"based on the current revision", []model.Overlay{fresh}, "b", "", 200, "new"},
		{"based on an older revision", []model.Overlay{stale}, "", "ab", 100, "new"},
	} {
		f := ledger.WithOverlays(e, tt.overlays)
		if !f.Must.Equal(alerts(tt.must)) || !f.Maybe.Equal(alerts(tt.maybe)) || f.Stamp != tt.stamp || f.Data[0].Key != tt.data {
			t.Errorf("%s: WithOverlays = %+v, want %+v", tt.name, f, tt)
		}
		if f.Rev != 7 || f.Gen != 3 {
			t.Errorf("%s: revision %d, generation %d; want 7 and 3, unchanged", tt.name, f.Rev, f.Gen)
		}
	}
}

// One of two nodes without a quorum is a revision behind. Both send the same alerts, so nothing is
// in doubt.
func TestOverlayOnOlderRevisionIsNotInDoubt(t *testing.T) {
	e := model.Entry{Rev: 10, Must: alerts("a")}
	after := model.Entry{Must: alerts("ab")}
	f := ledger.WithOverlays(e, []model.Overlay{overlayOf("n1", 10, &after), overlayOf("n2", 9, &after)})
	if !f.Must.Equal(alerts("ab")) || len(f.Maybe) > 0 {
		t.Errorf("must %s, maybe %s; want must ab and nothing in doubt", letters(f.Must), letters(f.Maybe))
	}
}

// A claim that nobody can end does not put later degraded notifications in doubt, even if an
// overlay was merged during it.
func TestLiveClaimDoesNotAffectPrediction(t *testing.T) {
	e, _ := ledger.Grant(model.Entry{Rev: 4, Must: alerts("a")}, model.ClaimRequest{
		Token: token("t"), Node: "n1", BaseRev: 4, Firing: alerts("ab"),
	}, ledger.ClusterState{Member: true})
	concurrent := model.Entry{Must: alerts("ac")}
	merged, _ := ledger.Merge(e, overlayOf("n2", 4, &concurrent), 0)
	for _, e := range []model.Entry{e, merged} {
		degraded := model.Entry{Must: alerts("abc")}
		f := ledger.WithOverlays(e, []model.Overlay{overlayOf("n3", e.Rev, &degraded)})
		if !f.Must.Equal(alerts("abc")) || len(f.Maybe) > 0 {
			t.Errorf("overlay based on revision %d: must %s, maybe %s; want must abc and nothing in doubt", e.Rev, letters(f.Must), letters(f.Maybe))
		}
		if f.Claim == nil {
			t.Error("WithOverlays removed the live claim")
		}
	}
}

// A settlement that has not reached the ledger yet is joined with concurrent overlays, whether or
// not they are merged already.
func TestPendingSettlementCounts(t *testing.T) {
	e, _ := ledger.Grant(model.Entry{Rev: 4}, model.ClaimRequest{
		Token: token("t"), Node: "n1", BaseRev: 4, Firing: alerts("ab"),
	}, ledger.ClusterState{Member: true})
	concurrent := model.Entry{Must: alerts("c")}
	e, _ = ledger.Merge(e, overlayOf("n2", 4, &concurrent), 0)
	e = ledger.WithSettlement(e, model.Settlement{
		Token: token("t"), Node: "n1", Firing: alerts("ab"), Delivery: model.Delivery{Outcome: model.OutcomeSent, At: 9},
	})
	if e.Claim != nil || len(e.Must) > 0 || !e.Maybe.Equal(alerts("abc")) {
		t.Fatalf("after the settlement: must %s, maybe %s, claim %+v; want only maybe abc", letters(e.Must), letters(e.Maybe), e.Claim)
	}
	other := model.Entry{Must: alerts("d")}
	if f := ledger.WithOverlays(e, []model.Overlay{overlayOf("n3", 4, &other)}); !f.Maybe.Equal(alerts("abcd")) {
		t.Errorf("with one more overlay: maybe %s, want abcd", letters(f.Maybe))
	}
}
