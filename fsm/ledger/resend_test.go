package ledger_test

import (
	"testing"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

func TestResendRequests(t *testing.T) {
	sent := &model.Resend{ID: "old", At: 100_000, Outcome: model.OutcomeSent}
	for name, c := range map[string]struct {
		last    *model.Resend
		request model.Resend
		baseGen uint64
		want    ledger.Verdict
		wantID  string
	}{
		"first":                    {nil, model.Resend{ID: "new"}, 3, ledger.Accepted, "new"},
		"later":                    {sent, model.Resend{ID: "new", At: 110_000}, 3, ledger.Accepted, "new"},
		"clock was set back":       {sent, model.Resend{ID: "new", At: 1}, 3, ledger.Accepted, "new"},
		"right after another":      {sent, model.Resend{ID: "new", At: 109_999}, 2, ledger.Repeated, "old"},
		"same ID":                  {sent, model.Resend{ID: "old", At: 900_000}, 3, ledger.Repeated, "old"},
		"another still waits":      {&model.Resend{ID: "old"}, model.Resend{ID: "new", At: 900_000}, 3, ledger.Accepted, "old"},
		"notified since the check": {sent, model.Resend{ID: "new", At: 900_000}, 2, ledger.Unknown, "old"},
	} {
		e, verdict := ledger.Resend(model.Entry{Rev: 6, Gen: 3, Resend: c.last}, c.request, c.baseGen, 0)
		if verdict != c.want || e.Resend.ID != c.wantID || e.Rev != 6 {
			t.Errorf("%s: Resend() = request %s at revision %d, %v; want %s at 6, %v", name, e.Resend.ID, e.Rev, verdict, c.wantID, c.want)
		}
	}
	if e, _ := ledger.Resend(model.Entry{}, model.Resend{ID: "new", At: 5}, 0, 40); e.Gen != 40 || !e.NeverNotified || e.IsUnusedSince(5) {
		t.Errorf("a new entry is %+v, want it to count on from the floor, as one that was never notified", e)
	}
}

// A settlement and its overlay give a request the same outcome.
func TestResendOutcomes(t *testing.T) {
	one, token, request := model.NewAlertSet(1), model.Token{1}, &model.Resend{ID: "new"}
	for name, c := range map[string]struct {
		firing, resolved model.AlertSet
		answers          *model.Resend
		want             model.Outcome
	}{
		"its message":                    {one, nil, request, model.OutcomeSent},
		"a message that was in flight":   {one, nil, nil, 0},
		"the message of another request": {one, nil, &model.Resend{ID: "old"}, 0},
		"the resolved notification":      {nil, one, nil, model.OutcomeEnded},
	} {
		e := model.Entry{Rev: 3, Must: one, Resend: request, Claim: &model.Claim{Token: token, Node: "a", Rev: 3}}
		d := model.Delivery{Token: token, Outcome: model.OutcomeSent, InLease: true, Resend: c.answers}
		settlement := model.Settlement{Token: token, Firing: c.firing, Resolved: c.resolved, Delivery: d}
		overlay := model.Overlay{Origin: "a", Epoch: 1, Seq: 1, BaseRev: 3, Must: c.firing, Resolved: c.resolved, Delivery: d}
		for way, got := range map[string]model.Entry{"settlement": ledger.WithSettlement(e, settlement), "overlay": ledger.WithOverlays(e, []model.Overlay{overlay})} {
			if got.Resend.Outcome != c.want {
				t.Errorf("%s as %s: outcome = %v, want %v", name, way, got.Resend.Outcome, c.want)
			}
		}
	}
	if e, _ := ledger.Forget(model.Entry{Must: one, Resend: request}, one, true); e.Resend.IsWaiting() {
		t.Error("the request still waits after its alerts were forgotten")
	}
}
