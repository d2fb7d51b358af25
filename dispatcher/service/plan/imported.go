package plan

import (
	"sync"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// resolveImported makes in's ledger name alerts by their own hashes, also in entries from Alertmanager.
func (in *Input) resolveImported(records []*alert.Record) {
	byImportedHash := sync.OnceValue(func() map[model.AlertHash]*alert.Record {
		all := make(map[model.AlertHash]*alert.Record, len(records))
		for _, r := range records {
			all[r.Load().Labels.ImportedHash()] = r
		}
		return all
	})
	find := func(imported model.AlertSet) (found []*alert.Record) {
		for _, h := range imported {
			if r := byImportedHash()[h]; r != nil {
				found = append(found, r)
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
		return new(dispatcher.WithoutImported(*e, find)), true
	}
	in.Entries = func(yield func(*model.Entry) bool) {
		entries(func(e *model.Entry) bool { return yield(new(dispatcher.WithoutImported(*e, find))) })
	}
}
