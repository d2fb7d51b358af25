package dispatcher

import (
	"iter"
	"slices"
	"sync"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

// A configuration has one route for each of 5,000 services, all with the same receiver and no group_by labels, so
// all groups have the same audience (regroup.Audience). An edit of the parent route leaves that audience 5,000 former
// keys. If each group tried them all at each tick, the node would fall behind with its notifications.
//
// So this file indexes the former keys by alert, and a group tries only those that list one of its alerts.

// maxUnindexedKeys is the number of former keys up to which trying all of them costs no more than an index.
const maxUnindexedKeys = 8

// formerKeys has the ledger keys whose alerts may have moved to another group. Its maps don't change after a scan.
type formerKeys struct {
	byAudience map[regroup.Audience]*audienceKeys
	// byName has the indexed values of byAudience, by receiver and ledger key.
	byName map[model.DeliveryKey]*audienceKeys
}

// audienceKeys holds the former keys of one audience.
type audienceKeys struct {
	// all is sorted.
	all []string

	unreadMu sync.Mutex // acquired after mu, and never held for long
	// unread holds the keys whose entries may have alerts that byAlert lacks.
	unread map[string]bool

	mu sync.Mutex // guards the fields below
	// byAlert holds the keys whose entries have listed an alert since the scan.
	byAlert map[model.AlertHash][]string
	// hasImported is set if some of those hashes are Alertmanager's.
	hasImported bool
}

// newFormerKeys takes the audience of each former key, by receiver and ledger key.
func newFormerKeys(audiences map[model.DeliveryKey]regroup.Audience) *formerKeys {
	f := &formerKeys{make(map[regroup.Audience]*audienceKeys), make(map[model.DeliveryKey]*audienceKeys)}
	for name, audience := range audiences {
		if f.byAudience[audience] == nil {
			f.byAudience[audience] = new(audienceKeys)
		}
		f.byAudience[audience].all = append(f.byAudience[audience].all, name.Group)
	}
	for audience, keys := range f.byAudience {
		slices.Sort(keys.all)
		if len(keys.all) <= maxUnindexedKeys {
			continue
		}
		keys.byAlert = make(map[model.AlertHash][]string)
		for _, key := range keys.all {
			f.byName[model.DeliveryKey{Receiver: audience.Receiver, Group: key}] = keys
			keys.markUnread(key)
		}
	}
	return f
}

// onEntriesChanged makes the next lookup read these entries again. It does not block.
func (f *formerKeys) onEntriesChanged(changed []model.DeliveryKey) {
	for _, key := range changed {
		receiver, group := key.Routed()
		if keys := f.byName[model.DeliveryKey{Receiver: receiver, Group: group}]; keys != nil {
			keys.markUnread(group)
		}
	}
}

func (k *audienceKeys) markUnread(key string) {
	k.unreadMu.Lock()
	defer k.unreadMu.Unlock()
	if k.unread == nil {
		k.unread = make(map[string]bool)
	}
	k.unread[key] = true
}

// readEntries adds the unread keys to the index. g is any group of the audience, because all have the same
// integrations. What a node without a quorum sends later (an overlay) is indexed once it is merged into the ledger, or
// after the next scan. The caller must hold k.mu.
func (k *audienceKeys) readEntries(g *group) {
	k.unreadMu.Lock()
	unread := k.unread
	k.unread = nil
	k.unreadMu.Unlock()
	for key := range unread {
		var listed model.AlertSet
		for _, d := range g.deliveries {
			e := g.dispatcher.sending.Known(d.key.Under(key))
			listed = listed.Union(regroup.Notified(&e)).Union(e.Resolved)
		}
		_, imported := listed.CutImported()
		k.hasImported = k.hasImported || len(imported) > 0
		for _, h := range listed {
			if !slices.Contains(k.byAlert[h], key) {
				k.byAlert[h] = append(k.byAlert[h], key)
			}
		}
	}
}

// listing returns the keys whose entries list one of the alerts of g, and perhaps others, in sorted order.
func (k *audienceKeys) listing(g *group, alerts iter.Seq[*alert.Alert]) []string {
	// Without a quorum, overlays add alerts to the keys, and the index does not learn of them.
	if len(k.all) <= maxUnindexedKeys || !g.opts.Peers.Quorum().Held {
		return k.all
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.readEntries(g)
	var keys []string
	for a := range alerts {
		keys = append(keys, k.byAlert[a.Hash]...)
		if k.hasImported {
			keys = append(keys, k.byAlert[a.Labels.ImportedHash()]...)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// formerKeys returns the ledger keys under which the alerts, which are or were the group's, may have been
// notified. The caller must not modify the slice.
func (g *group) formerKeys(alerts iter.Seq[*alert.Alert]) []string {
	var keys []string
	if k := g.run.formerKeys.Load().byAudience[g.audience()]; k != nil && !g.isHidden() {
		keys = k.listing(g, alerts)
	}
	if g.previousKey != "" && !slices.Contains(keys, g.previousKey) {
		keys = append(slices.Clip(keys), g.previousKey)
	}
	return keys
}

// allMembers is an iterator over the group's members.
func (g *group) allMembers(yield func(*alert.Alert) bool) {
	for _, r := range g.records() {
		if !yield(r.Load()) {
			return
		}
	}
}

// allAlerts is an iterator over the view's alerts.
func (v *view) allAlerts(yield func(*alert.Alert) bool) {
	for i := range v.alerts {
		if !yield(v.alerts[i].alert) {
			return
		}
	}
}
