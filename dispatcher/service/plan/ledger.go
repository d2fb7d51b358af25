package plan

import (
	"sync"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// ledger is a copy of the ledger, in which entries from Alertmanager name the alerts by Tocsin's hashes.
type ledger struct {
	entries map[model.DeliveryKey]*model.Entry
	// These cover only the entries with a notified alert. keysByAlert has the ledger keys that list an alert, as
	// firing or as resolved.
	keysByAlert map[audienceAlert][]string
	byGroupKey  map[string][]*model.Entry
}

func readLedger(in *Input, records []*alert.Record) *ledger {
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
	l := &ledger{make(map[model.DeliveryKey]*model.Entry), make(map[audienceAlert][]string), make(map[string][]*model.Entry)}
	for e := range in.Entries {
		e = new(regroup.WithoutImported(*e, find))
		l.entries[e.Key] = e
		if notified := regroup.Notified(e); len(notified) > 0 {
			_, key := e.Key.Routed()
			audience, groupKey := regroup.AudienceOf(e.Key), route.GroupKeyOf(key)
			for _, h := range notified.Union(e.Resolved) {
				l.keysByAlert[audienceAlert{audience, h}] = append(l.keysByAlert[audienceAlert{audience, h}], key)
			}
			l.byGroupKey[groupKey] = append(l.byGroupKey[groupKey], e)
		}
	}
	return l
}

func (l *ledger) entry(key model.DeliveryKey) model.Entry {
	if e := l.entries[key]; e != nil {
		return *e
	}
	return model.Entry{Key: key}
}
