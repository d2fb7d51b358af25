package fsm_test

import (
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A sender is suspended after its send, and settles only after other nodes have sent the firing and
// the resolved notification. If it sent within its lease, the resolution stays certain. Otherwise
// the order is in doubt.
func TestLateSettlementWithinLease(t *testing.T) {
	for _, tt := range []struct {
		name    string
		inLease bool
		overlay bool // the send is reported by an overlay
		doubt   string
	}{
		{"sent within the lease", true, false, ""},
		{"sent within the lease, reported by an overlay", true, true, ""},
		{"sent after the lease", false, false, "a"},
		{"sent after the lease, reported by an overlay", false, true, "a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newReplica(t)
			r.mustApply(0, command.PutNode{Node: model.Node{ID: "n1"}})
			r.mustApply(0, command.PutNode{Node: model.Node{ID: "n2"}})
			rev := func() uint64 {
				e, _ := r.View().Entry(testKey)
				if e == nil {
					return 0
				}
				return e.Rev
			}
			claim := func(tok string, node model.NodeID, firing, resolved string) {
				r.mustApply(0, command.Claim{ClaimRequest: model.ClaimRequest{
					Key: testKey, Token: token(tok), Node: node, BaseRev: rev(), Firing: alerts(firing), Resolved: alerts(resolved),
				}})
			}
			delivery := model.Delivery{Outcome: model.OutcomeSent, InLease: true}
			settle := func(tok string, node model.NodeID, firing, resolved string, delivery model.Delivery) {
				r.mustApply(0, command.Settle{Settlement: model.Settlement{
					Key: testKey, Token: token(tok), Node: node, Firing: alerts(firing), Resolved: alerts(resolved), Delivery: delivery,
				}})
			}
			claim("t1", "n1", "a", "")
			granted := rev()
			r.mustApply(0, command.Expire{Expiry: model.Expiry{Key: testKey, Token: token("t1")}})
			claim("t2", "n2", "a", "")
			settle("t2", "n2", "a", "", delivery)
			claim("t3", "n2", "", "a")
			settle("t3", "n2", "", "a", delivery)

			before := *mustExist(t)(r.View().Entry(testKey))
			late := model.Delivery{Token: token("t1"), Outcome: model.OutcomeSent, InLease: tt.inLease}
			if tt.overlay {
				r.mustApply(0, command.MergeOverlay{Overlay: model.Overlay{
					Key: testKey, Origin: "n1", Epoch: 1, Seq: 1, BaseRev: granted, Must: alerts("a"), Delivery: late,
				}})
			}
			settle("t1", "n1", "a", "", late)

			e := *mustExist(t)(r.View().Entry(testKey))
			if !e.Maybe.Equal(alerts(tt.doubt)) || len(e.Must) > 0 || e.Resolved.Has('a') == (tt.doubt != "") {
				t.Errorf("entry = %+v, want %q in doubt, and otherwise a resolved", e, tt.doubt)
			}
			if same := e.Rev == before.Rev && e.Gen == before.Gen; same == (tt.doubt != "") {
				t.Errorf("revision and generation are %d, %d and were %d, %d; want a change only if an alert is in doubt", e.Rev, e.Gen, before.Rev, before.Gen)
			}
			if len(e.ExpiredClaims) != 0 {
				t.Errorf("ExpiredClaims after the late settlement = %+v, want none", e.ExpiredClaims)
			}
		})
	}
}

func mustExist(t *testing.T) func(*model.Entry, bool) *model.Entry {
	t.Helper()
	return func(e *model.Entry, ok bool) *model.Entry {
		t.Helper()
		if !ok {
			t.Fatal("the ledger entry does not exist")
		}
		return e
	}
}
