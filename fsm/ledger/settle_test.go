package ledger_test

import (
	"fmt"
	"testing"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Resolved keeps only a limited number of alerts from before the last notification.
func TestResolvedIsBounded(t *testing.T) {
	var e model.Entry
	many := make(model.AlertSet, model.MaxResolved+1)
	for i := range many {
		many[i] = model.AlertHash(i + 1000)
	}
	claimAndSettle := func(firing, resolved model.AlertSet) {
		e, _ = ledger.Grant(e, model.ClaimRequest{Token: token(fmt.Sprint(e.Rev)), BaseRev: e.Rev}, ledger.ClusterState{Member: true})
		e, _ = ledger.Settle(e, model.Settlement{
			Token: e.Claim.Token, Firing: firing, Resolved: resolved, Delivery: model.Delivery{Outcome: model.OutcomeSent},
		}, 1)
	}
	claimAndSettle(nil, many)
	if !e.Resolved.Equal(many) {
		t.Error("Resolved lacks alerts of the last notification, which are exempt from the limit")
	}
	claimAndSettle(nil, alerts("a"))
	if !e.Resolved.Equal(alerts("a")) {
		t.Errorf("Resolved has %d alerts, want only the alert of the last notification", len(e.Resolved))
	}
	claimAndSettle(alerts("b"), alerts("b c"))
	if !e.Must.Equal(alerts("b")) || !e.Resolved.Equal(alerts("a c")) {
		t.Errorf("after notifying b as both firing and resolved: must %v, resolved %v; want must b, resolved a and c", e.Must, e.Resolved)
	}
}

// An imported hash that stayed in doubt would keep the entry open forever.
func TestMessageDropsImportedHashes(t *testing.T) {
	e := model.Entry{Must: alerts("a").Union(model.AlertSet{model.ImportedHash(1)}), Resolved: model.AlertSet{model.ImportedHash(2)}}
	e = ledger.Delivered(e, nil, alerts("b"))
	if len(e.Must) > 0 || !e.Maybe.Equal(alerts("a")) || !e.Resolved.Equal(alerts("b")) {
		t.Errorf("must %v, maybe %v, resolved %v; want only maybe a and resolved b", e.Must, e.Maybe, e.Resolved)
	}
}
