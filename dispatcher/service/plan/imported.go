package plan

import (
	"sync"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

// resolveImported makes in's ledger name alerts by their own hashes, also in entries from Alertmanager.
func (in *Input) resolveImported(records []*alert.Record) {
	byImportedHash := sync.OnceValue(func() map[model.AlertHash]*alert.Alert {
		all := make(map[model.AlertHash]*alert.Alert, len(records))
		for _, r := range records {
			all[r.Load().Labels.ImportedHash()] = r.Load()
		}
		return all
	})
	find := func(imported model.AlertSet) (found []*alert.Alert) {
		for _, h := range imported {
			if a := byImportedHash()[h]; a != nil {
				found = append(found, a)
			}
		}
		return found
	}
	entry, entries := in.Entry, in.Entries
	in.Entry = func(key model.DeliveryKey) (*model.Entry, bool) {
		e, ok := entry(key)
		if !ok {
			return nil, false
		}
		return new(regroup.WithoutImported(*e, find)), true
	}
	in.Entries = func(yield func(*model.Entry) bool) {
		entries(func(e *model.Entry) bool { return yield(new(regroup.WithoutImported(*e, find))) })
	}
}
