package regroup

import (
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// WithoutImported translates an entry that was imported from Alertmanager's notification log. Alertmanager hashes
// alerts differently (see model.AlertHash), so after a migration, every firing alert would look new and be notified
// again. The result has Tocsin's hashes for the alerts that find returns. If e has an alert under both hashes,
// Tocsin's is newer and takes precedence.
func WithoutImported(e model.Entry, find func(imported model.AlertSet) []*alert.Alert) model.Entry {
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
	for _, a := range find(found) {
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
