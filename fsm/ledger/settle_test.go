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
	tell := func(firing, resolved model.AlertSet) {
		e, _ = ledger.Grant(e, model.ClaimRequest{Token: token(fmt.Sprint(e.Rev)), BaseRev: e.Rev}, ledger.Terms{Member: true})
		e, _ = ledger.Settle(e, model.Settlement{
			Token: e.Claim.Token, Firing: firing, Resolved: resolved, Delivery: model.Delivery{Outcome: model.OutcomeSent},
		}, 1)
	}
	tell(nil, many)
	if !e.Resolved.Equal(many) {
		t.Error("a message's own alerts were dropped")
	}
	tell(nil, alerts("a"))
	if !e.Resolved.Equal(alerts("a")) {
		t.Errorf("%d resolved alerts are kept", len(e.Resolved))
	}
	tell(alerts("b"), alerts("b c"))
	if !e.Must.Equal(alerts("b")) || !e.Resolved.Equal(alerts("a c")) {
		t.Errorf("an alert that is both counts as must %v, resolved %v", e.Must, e.Resolved)
	}
}

// An imported hash that stayed in doubt would keep the entry open forever.
func TestMessageDropsImportedHashes(t *testing.T) {
	e := model.Entry{Must: alerts("a").Union(model.AlertSet{model.ImportedHash(1)}), Resolved: model.AlertSet{model.ImportedHash(2)}}
	e = ledger.Delivered(e, nil, alerts("b"))
	if len(e.Must) > 0 || !e.Maybe.Equal(alerts("a")) || !e.Resolved.Equal(alerts("b")) {
		t.Errorf("must %v, maybe %v, resolved %v", e.Must, e.Maybe, e.Resolved)
	}
}
