package ui

import (
	"slices"
	"time"

	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
)

// resolvedGroup is a group that has no firing alerts left.
type resolvedGroup struct {
	ID, Title, Receiver string
	At                  time.Time
	key                 model.DeliveryKey
}

// maxResolved limits the resolved groups shown.
const maxResolved = 40

// resolvedGroups returns the groups that resolved within the last 24 hours, newest first. A group
// counts as resolved if its last notification left no alert firing.
func (vb *viewBuilder) resolvedGroups() []resolvedGroup {
	since := model.MillisOf(vb.now.Add(-24 * time.Hour))
	var newest []resolvedGroup
	indexByID := make(map[string]int)
	for e := range vb.ui.svc.Ledger.Entries() {
		if e.IsOpen() || len(e.Resolved) == 0 || e.Stamp < since {
			continue
		}
		id := why.GroupID(e.Key.Routed())
		if i, known := indexByID[id]; known {
			newest[i].At = later(newest[i].At, e.Stamp.Time())
			continue
		}
		indexByID[id] = len(newest)
		newest = append(newest, resolvedGroup{ID: id, At: e.Stamp.Time(), key: e.Key})
	}
	return newestFirst(newest)
}

// newestFirst sorts and truncates groups, and fills in their texts.
func newestFirst(all []resolvedGroup) []resolvedGroup {
	slices.SortFunc(all, func(a, b resolvedGroup) int { return b.At.Compare(a.At) })
	all = all[:min(len(all), maxResolved)]
	for i := range all {
		all[i].Title, all[i].Receiver = groupTitle(all[i].key.Group), clip(all[i].key.Receiver)
	}
	return all
}
