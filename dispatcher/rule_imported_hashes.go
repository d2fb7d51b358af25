package dispatcher

import "tocsin/fsm/model"

// withoutImported replaces the imported hashes in e (see model.AlertHash) with the hashes of the
// group's alerts. That way, alerts already notified by Alertmanager are not notified again. If e
// has an alert under both hashes, the alert's own hash is newer and takes precedence. The caller
// must not hold g.mu.
func (g *group) withoutImported(e model.Entry) model.Entry {
	sets := [...]*model.AlertSet{&e.Must, &e.Maybe, &e.Resolved}
	found := false
	for _, set := range sets {
		_, imported := set.CutImported()
		found = found || len(imported) > 0
	}
	if !found {
		return e
	}
	var replaced model.AlertSet
	var added [len(sets)]model.AlertSet
	for _, r := range g.records() {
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
