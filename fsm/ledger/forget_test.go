package ledger_test

import (
	"slices"
	"testing"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

func TestForget(t *testing.T) {
	e := ledger.MaybeDelivered(model.Entry{Rev: 7, Must: model.AlertSet{1, 2}}, model.CauseRejected, model.AlertSet{3, 4}, model.AlertSet{2})
	e = ledger.Stamped(e, 100)

	used, changed := ledger.Forget(e, model.AlertSet{1, 2, 3}, false)
	if !changed || !slices.Equal(used.Must, model.AlertSet{1}) || !slices.Equal(used.Maybe, model.AlertSet{4}) {
		t.Errorf("must = %v, maybe = %v; want [1] and [4] (changed: %t)", used.Must, used.Maybe, changed)
	}
	if !slices.Equal(used.Doubt.Alerts, model.AlertSet{4}) || len(used.Doubt.Delivered) > 0 {
		t.Errorf("doubt = %v, want only alert 4", used.Doubt)
	}
	if used.Rev != e.Rev || used.Changed != e.Changed {
		t.Errorf("revision %d of %d became %d of %d", e.Rev, e.Changed, used.Rev, used.Changed)
	}
	if _, changed := ledger.Forget(used, model.AlertSet{1, 2, 3}, false); changed {
		t.Error("forgetting the same alerts again changed the entry")
	}
	if unused, _ := ledger.Forget(used, model.AlertSet{1, 4}, true); unused.IsOpen() || unused.Opened != 0 {
		t.Errorf("the unused entry is still open: %+v", unused)
	}
}

// A refused connection leaves an alert in Must. Its next firing must not count as notified.
func TestForgetAfterGivingUp(t *testing.T) {
	e := ledger.Stamped(model.Entry{Must: model.AlertSet{1}, Attempt: 4000}, 100)
	e, _ = ledger.Forget(e, model.AlertSet{1}, false)
	if e.IsOpen() || e.Attempt != 0 || e.Failing != 0 {
		t.Errorf("entry = %+v, want neither alerts nor failures", e)
	}
}
