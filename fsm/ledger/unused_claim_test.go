package ledger_test

import (
	"slices"
	"testing"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Every node was isolated and sent the same notification. After the partition ends, an unused claim
// from before it is released. That changes the revision but not the receiver's knowledge, so the
// overlays are merged without any doubt.
func TestUnusedClaimPutsNoOverlayInDoubt(t *testing.T) {
	for _, tt := range []struct {
		name     string
		notified bool // a notification was sent before the partition
		floor    uint64
		merged   bool // the overlays are merged while the claim is live
		doubt    string
	}{
		{"earlier notification", true, 0, false, ""},
		{"no earlier notification", false, 0, false, ""},
		{"earlier entry deleted", false, 7, false, ""},
		{"merged during the claim, earlier notification", true, 0, true, "b"},
		{"merged during the claim, no earlier notification", false, 0, true, ""},
		{"merged during the claim, earlier entry deleted", false, 7, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := model.Entry{Key: testKey}
			claim := func(tok, firing string) {
				var g model.Grant
				e, g = ledger.Grant(e, model.ClaimRequest{
					Key: testKey, Token: token(tok), Node: "n1", BaseRev: e.Rev, Firing: alerts(firing),
				}, ledger.ClusterState{Member: true, Floor: tt.floor})
				if g.Denied != model.Granted {
					t.Fatalf("claim is denied: %v", g.Denied)
				}
			}
			release := func(tok string) {
				e, _ = ledger.Release(e, model.Release{Key: testKey, Token: token(tok), Node: "n1"})
			}
			if tt.notified {
				claim("t1", "a")
				e, _ = ledger.Settle(e, model.Settlement{Key: testKey, Token: token("t1"), Node: "n1", Firing: alerts("a")}, 1)
			}
			base := e.Rev
			claim("t2", "ab")
			release("t2")
			claim("t3", "ab")
			if !tt.merged {
				release("t3")
			}
			for _, n := range []model.NodeID{"n1", "n2", "n3"} {
				e, _ = ledger.Merge(e, model.Overlay{Key: testKey, Origin: n, Epoch: 1, Seq: 1, BaseRev: base, Must: alerts("ab")}, tt.floor)
			}
			if !e.Maybe.Equal(alerts(tt.doubt)) || !e.Must.Equal(alerts("ab").Minus(alerts(tt.doubt))) {
				t.Errorf("must %v, maybe %v; want %q in doubt", e.Must, e.Maybe, tt.doubt)
			}
			if !tt.merged {
				return
			}
			// Two nodes propose concurrently, so a merge may directly follow a grant that its
			// proposer has not seen.
			release("t3")
			if !e.Must.Equal(alerts("ab")) || len(e.Maybe) > 0 {
				t.Errorf("after the release: must %v, maybe %v; want nothing in doubt", e.Must, e.Maybe)
			}
		})
	}
}

// An overlay supersedes the ledger's branch that it was built on, even if an unused claim had
// pinned that branch.
func TestUnusedClaimUnpinsLedgerBranch(t *testing.T) {
	terms := ledger.ClusterState{Member: true}
	claim := func(e model.Entry, tok string) model.Entry {
		e, _ = ledger.Grant(e, model.ClaimRequest{Key: testKey, Token: token(tok), Node: "n1", BaseRev: e.Rev, Firing: alerts("a")}, terms)
		return e
	}
	e := claim(model.Entry{Key: testKey}, "t1")
	e, _ = ledger.Settle(e, model.Settlement{Key: testKey, Token: token("t1"), Node: "n1", Firing: alerts("a")}, 1)
	base := e.Rev
	e = claim(e, "t2")
	merge := func(origin model.NodeID, base uint64) {
		e, _ = ledger.Merge(e, model.Overlay{Key: testKey, Origin: origin, Epoch: 1, Seq: 1, BaseRev: base, Must: alerts("ab")}, 0)
	}
	merge("n2", base-1) // unaware of the first notification
	e, _ = ledger.Release(e, model.Release{Key: testKey, Token: token("t2"), Node: "n1"})
	if !e.Maybe.Equal(alerts("b")) {
		t.Errorf("maybe %v, want b, which the ledger's own branch lacks", e.Maybe)
	}
	merge("n3", base)
	if !e.Must.Equal(alerts("ab")) || len(e.Maybe) > 0 {
		t.Errorf("must %v, maybe %v, want nothing in doubt", e.Must, e.Maybe)
	}
}

// The notification of an expired claim is still the last if the next claim was released unused. It
// is certain, whether its settlement or its overlay arrives first.
func TestUnusedClaimOvertakesNothing(t *testing.T) {
	for _, inLease := range []bool{true, false} {
		for _, overlayFirst := range []bool{true, false} {
			e := model.Entry{Key: testKey}
			claim := func(tok string) {
				e, _ = ledger.Grant(e, model.ClaimRequest{Key: testKey, Token: token(tok), Node: "n1", BaseRev: e.Rev, Firing: alerts("a")}, ledger.ClusterState{Member: true})
			}
			claim("t1")
			base := e.Rev
			e, _ = ledger.Expire(e, model.Expiry{Key: testKey, Token: token("t1")})
			claim("t2")
			e, _ = ledger.Release(e, model.Release{Key: testKey, Token: token("t2"), Node: "n1"})
			delivery := model.Delivery{Token: token("t1"), Outcome: model.OutcomeSent, InLease: inLease}
			reports := []func(){
				func() {
					e, _ = ledger.Settle(e, model.Settlement{Key: testKey, Token: token("t1"), Node: "n1", Firing: alerts("a"), Delivery: delivery}, 1)
				},
				func() {
					e, _ = ledger.Merge(e, model.Overlay{Key: testKey, Origin: "n1", Epoch: 1, Seq: 1, BaseRev: base, Must: alerts("a"), Delivery: delivery}, 0)
				},
			}
			if overlayFirst {
				slices.Reverse(reports)
			}
			for i, report := range reports {
				report()
				if !e.Must.Equal(alerts("a")) || len(e.Maybe) > 0 {
					t.Errorf("in lease %t, overlay first %t, report %d: must %v, maybe %v; want must a and nothing in doubt", inLease, overlayFirst, i, e.Must, e.Maybe)
				}
			}
		}
	}
}
