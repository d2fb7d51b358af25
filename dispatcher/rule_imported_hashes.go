package dispatcher

import (
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// withoutImported is WithoutImported for the group's alerts. The caller must not hold g.mu.
func (g *group) withoutImported(e model.Entry) model.Entry {
	return WithoutImported(e, func(model.AlertSet) []*alert.Record { return g.records() })
}

// WithoutImported replaces the imported hashes in e (see model.AlertHash) with the hashes of the
// alerts that records returns. That way, alerts already notified by Alertmanager are not notified again. If e
// has an alert under both hashes, the alert's own hash is newer and takes precedence.
func WithoutImported(e model.Entry, records func(imported model.AlertSet) []*alert.Record) model.Entry {
	sets := [...]*model.AlertSet{&e.Must, &e.Maybe, &e.Resolved}
	var found model.AlertSet
	for _, set := range sets {
		_, imported := set.CutImported()
		found = found.Union(imported)
	}
	if len(found) == 0 {
		return e
	}
	var replaced model.AlertSet
	var added [len(sets)]model.AlertSet
	for _, r := range records(found) {
		a := r.Load()
		imported := a.Labels.ImportedHash()
		replaced = append(replaced, imported)
		if e.Must.Has(a.Hash) || e.Maybe.Has(a.Hash) || e.Resolved.Has(a.Hash) {
			continue
		}
		for i, set := range sets {
			if set.Has(imported) {
				added[i] = append(added[i], a.Hash)
			}
		}
	}
	replaced = model.NewAlertSet(replaced...)
	for i, set := range sets {
		*set = set.Minus(replaced).Union(model.NewAlertSet(added[i]...))
	}
	return e
}
