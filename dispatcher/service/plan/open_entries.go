package plan

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// openEntries indexes the ledger entries whose integration may know an alert as firing.
type openEntries struct {
	// byAlert covers the sets Must and Maybe, and notified has their union by ledger key.
	byAlert    map[audienceAlert][]*model.Entry
	notified   map[audienceKey]model.AlertSet
	byGroupKey map[string][]*model.Entry
}

func findOpenEntries(in *Input) openEntries {
	open := openEntries{make(map[audienceAlert][]*model.Entry), make(map[audienceKey]model.AlertSet), make(map[string][]*model.Entry)}
	for e := range in.Entries {
		alerts := e.Must.Union(e.Maybe)
		if len(alerts) == 0 {
			continue
		}
		to := dispatcher.AudienceOf(e.Key)
		for _, h := range alerts {
			open.byAlert[audienceAlert{to, h}] = append(open.byAlert[audienceAlert{to, h}], e)
		}
		_, ledgerKey := e.Key.Routed()
		open.notified[audienceKey{to, ledgerKey}] = open.notified[audienceKey{to, ledgerKey}].Union(alerts)
		key := route.GroupKeyOf(ledgerKey)
		open.byGroupKey[key] = append(open.byGroupKey[key], e)
	}
	return open
}

// entriesWith returns the entries of the group's audience that have any of its firing alerts, sorted by key.
func (open openEntries) entriesWith(g *group) []*model.Entry {
	entries := withAny(open.byAlert, g.audience, g.firing)
	slices.SortFunc(entries, func(a, b *model.Entry) int { return a.Key.Compare(b.Key) })
	return entries
}

// keysWith returns the distinct ledger keys of those entries, sorted.
func (open openEntries) keysWith(g *group) (keys []string) {
	for _, e := range open.entriesWith(g) {
		_, key := e.Key.Routed()
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
