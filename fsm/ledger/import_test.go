package ledger_test

import (
	"testing"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

func TestImport(t *testing.T) {
	set := model.NewAlertSet
	for name, c := range map[string]struct {
		ours, theirs          model.Entry
		must, maybe, resolved model.AlertSet
	}{
		"no entry": {
			theirs: model.Entry{Stamp: 1, Must: set(1), Maybe: set(2), Resolved: set(3)},
			must:   set(1), maybe: set(2), resolved: set(3),
		},
		"different alerts": {
			ours: model.Entry{Rev: 4, Stamp: 2, Must: set(1, 2)}, theirs: model.Entry{Stamp: 1, Must: set(2, 3)},
			must: set(1, 2, 3),
		},
		"contradiction": {
			ours: model.Entry{Rev: 4, Stamp: 2, Must: set(1), Resolved: set(2)}, theirs: model.Entry{Stamp: 1, Must: set(1, 2)},
			must: set(1), maybe: set(2),
		},
		"group resolved last": {
			ours: model.Entry{Rev: 4, Stamp: 2, Resolved: set(1)}, theirs: model.Entry{Stamp: 1, Must: set(2)},
			maybe: set(2), resolved: set(1),
		},
		"group resolved first": {
			ours: model.Entry{Rev: 4, Stamp: 1, Resolved: set(1)}, theirs: model.Entry{Stamp: 2, Must: set(2)},
			must: set(2), resolved: set(1),
		},
	} {
		o, due := ledger.Import(c.ours, c.theirs, "b")
		e, _ := ledger.Merge(c.ours, o, 0)
		if !due || !e.Must.Equal(c.must) || !e.Maybe.Equal(c.maybe) || !e.Resolved.Equal(c.resolved) || e.Stamp != max(c.ours.Stamp, c.theirs.Stamp) {
			t.Errorf("%s: entry after the import = %+v, want must %v, maybe %v, resolved %v (due: %t)", name, e, c.must, c.maybe, c.resolved, due)
		}
		if _, due := ledger.Import(e, c.theirs, "b"); due {
			t.Errorf("%s: the import is not idempotent", name)
		}
	}
}

func TestConcurrentImportsAreRepaired(t *testing.T) {
	entry := func(alert model.AlertHash) model.Entry {
		return model.Entry{Rev: 2, Stamp: 1, Must: model.NewAlertSet(alert)}
	}
	e := entry(1)
	for round := 0; ; round++ {
		b, dueB := ledger.Import(e, entry(2), "b")
		c, dueC := ledger.Import(e, entry(3), "c")
		if !dueB && !dueC {
			break
		}
		if round == 2 {
			t.Fatalf("the imports do not converge: %+v", e)
		}
		e, _ = ledger.Merge(e, b, 0)
		e, _ = ledger.Merge(e, c, 0)
	}
	if !e.Must.Equal(model.NewAlertSet(1, 2, 3)) || len(e.Maybe)+len(e.Doubt.Alerts) > 0 {
		t.Errorf("entry = %+v, want must [1 2 3] and nothing in doubt", e)
	}
}
