package health

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// maxFailingGroups limits the groups that `tocsin doctor` names, because an outage of a service fails all.
const maxFailingGroups = 10

// failingGroups describes the groups whose notification has failed and is still due, and counts those beyond
// maxFailingGroups. The groups of the reported integrations come last, so that they hide no other failure.
func (c *Collector) failingGroups(reported []doctor.FailingIntegration, peers []model.Peer) (groups []doctor.FailingGroup, more int) {
	var unreported, rest []retry
	for _, r := range c.reporter.dueRetries(func(*model.Entry) bool { return true }) {
		key := r.entry.Key
		if slices.ContainsFunc(reported, func(f doctor.FailingIntegration) bool {
			return f.Receiver == key.Receiver && f.Integration == key.Integration && !f.Partly
		}) {
			rest = append(rest, r)
		} else {
			unreported = append(unreported, r)
		}
	}
	all := slices.Concat(unreported, rest)
	for _, r := range all[:min(len(all), maxFailingGroups)] {
		node, lastErr := c.lastFailure(r.entry)
		groups = append(groups, doctor.FailingGroup{
			Receiver: r.entry.Key.Receiver, Integration: r.entry.Key.Integration, Group: model.TruncateText(r.group.Labels.String()),
			Since: r.entry.Failing.Time(), Node: model.SenderName(peers, node), Error: lastErr,
		})
	}
	return groups, len(all) - len(groups)
}

// retry is a group's notification whose last attempt has failed.
type retry struct {
	group *dispatcher.GroupView
	entry *model.Entry
}

// dueRetries returns the selected failed notifications that are still due. It starts from the ledger, because the
// history does not show that a silence or an edit has ended the retries.
func (r *Reporter) dueRetries(selects func(*model.Entry) bool) (all []retry) {
	failed := make(map[model.DeliveryKey]*model.Entry)
	groupsOf := make(map[string]map[string]bool) // ledger keys, by the route's receiver
	for e := range r.opts.Entries() {
		if e.Attempt == 0 || !selects(e) {
			continue
		}
		receiver, group := e.Key.Routed()
		if groupsOf[receiver] == nil {
			groupsOf[receiver] = make(map[string]bool)
		}
		failed[e.Key], groupsOf[receiver][group] = e, true
	}
	if len(failed) == 0 {
		return nil
	}
	hasFailed := func(receiver string) bool { return groupsOf[receiver] != nil }
	d := r.opts.Dispatcher
	for _, g := range d.Groups(dispatcher.GroupFilter{Receiver: hasFailed, Resolved: true}) {
		if !groupsOf[g.Receiver][g.LedgerKey] {
			continue
		}
		outlooks := d.Outlook(&g)
		for _, e := range d.Escalations(&g) {
			outlooks = append(outlooks, e.Outlooks...)
		}
		for _, o := range outlooks {
			if e := failed[o.Key]; e != nil && (o.Due || o.Limit != nil) {
				all = append(all, retry{&g, e})
			}
		}
	}
	return all
}

// lastFailure returns the node and the error of the last failed attempt of e, from the delivery history.
func (c *Collector) lastFailure(e *model.Entry) (model.NodeID, string) {
	last, err := c.reporter.opts.History(model.HistoryQuery{
		Group: e.Key.Group, Receiver: e.Key.Receiver, Integration: e.Key.Integration, Outcome: model.OutcomeFailed, Limit: 1,
	})
	switch {
	case err != nil:
		return "", err.Error()
	case len(last) == 0:
		return "", "the error is no longer in the delivery history"
	default:
		return last[0].Node, last[0].Error
	}
}
