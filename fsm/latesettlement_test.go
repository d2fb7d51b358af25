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
		{"in time", true, false, ""},
		{"in time, by an overlay", true, true, ""},
		{"late", false, false, "a"},
		{"late, by an overlay", false, true, "a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newReplica(t)
			r.ok(0, command.PutNode{Node: model.Node{ID: "n1"}})
			r.ok(0, command.PutNode{Node: model.Node{ID: "n2"}})
			rev := func() uint64 {
				e, _ := r.View().Entry(theKey)
				if e == nil {
					return 0
				}
				return e.Rev
			}
			claim := func(tok string, of model.NodeID, firing, resolved string) {
				r.ok(0, command.Claim{ClaimRequest: model.ClaimRequest{
					Key: theKey, Token: token(tok), Node: of, BaseRev: rev(), Firing: alerts(firing), Resolved: alerts(resolved),
				}})
			}
			row := model.Delivery{Outcome: model.OutcomeSent, InLease: true}
			settle := func(tok string, of model.NodeID, firing, resolved string, row model.Delivery) {
				r.ok(0, command.Settle{Settlement: model.Settlement{
					Key: theKey, Token: token(tok), Node: of, Firing: alerts(firing), Resolved: alerts(resolved), Delivery: row,
				}})
			}
			claim("t1", "n1", "a", "")
			granted := rev()
			r.ok(0, command.Expire{Expiry: model.Expiry{Key: theKey, Token: token("t1")}})
			claim("t2", "n2", "a", "")
			settle("t2", "n2", "a", "", row)
			claim("t3", "n2", "", "a")
			settle("t3", "n2", "", "a", row)

			before := *must(t)(r.View().Entry(theKey))
			late := model.Delivery{Token: token("t1"), Outcome: model.OutcomeSent, InLease: tt.inLease}
			if tt.overlay {
				r.ok(0, command.MergeOverlay{Overlay: model.Overlay{
					Key: theKey, Origin: "n1", Epoch: 1, Seq: 1, BaseRev: granted, Must: alerts("a"), Delivery: late,
				}})
			}
			settle("t1", "n1", "a", "", late)

			e := *must(t)(r.View().Entry(theKey))
			if !e.Maybe.Equal(alerts(tt.doubt)) || len(e.Must) > 0 || e.Resolved.Has('a') == (tt.doubt != "") {
				t.Errorf("entry %+v", e)
			}
			if same := e.Rev == before.Rev && e.Gen == before.Gen; same == (tt.doubt != "") {
				t.Errorf("revision %d, generation %d; before %d, %d", e.Rev, e.Gen, before.Rev, before.Gen)
			}
			if len(e.ExpiredClaims) != 0 {
				t.Errorf("the claim is still waited for: %+v", e.ExpiredClaims)
			}
		})
	}
}

func must(t *testing.T) func(*model.Entry, bool) *model.Entry {
	t.Helper()
	return func(e *model.Entry, ok bool) *model.Entry {
		t.Helper()
		if !ok {
			t.Fatal("no entry")
		}
		return e
	}
}
