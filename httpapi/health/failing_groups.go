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
	var unreported, rest []dispatcher.Undelivered
	for _, r := range c.reporter.dueRetries(func(model.DeliveryKey) bool { return true }) {
		if slices.ContainsFunc(reported, func(f doctor.FailingIntegration) bool {
			return f.Receiver == r.Key.Receiver && f.Integration == r.Key.Integration && !f.Partly
		}) {
			rest = append(rest, r)
		} else {
			unreported = append(unreported, r)
		}
	}
	all := slices.Concat(unreported, rest)
	for _, r := range all[:min(len(all), maxFailingGroups)] {
		node, lastErr := c.lastFailure(r.Key)
		groups = append(groups, doctor.FailingGroup{
			Receiver: r.Key.Receiver, Integration: r.Key.Integration, Group: model.TruncateText(r.Group.Labels.String()),
			Since: r.FailingSince, Node: model.SenderName(peers, node), Error: lastErr,
		})
	}
	return groups, len(all) - len(groups)
}

// dueRetries returns the selected failed notifications that are still due. It asks the dispatcher, because the
// history does not show that a silence or an edit has ended the retries.
func (r *Reporter) dueRetries(selects func(model.DeliveryKey) bool) []dispatcher.Undelivered {
	return slices.DeleteFunc(r.opts.Dispatcher.Undelivered(selects), func(u dispatcher.Undelivered) bool { return u.Failures == 0 })
}

// lastFailure returns the node and the error of the last failed attempt for key, from the delivery history.
func (c *Collector) lastFailure(key model.DeliveryKey) (model.NodeID, string) {
	last, err := c.reporter.opts.WithUnmerged(model.HistoryQuery{
		Group: key.Group, Receiver: key.Receiver, Integration: key.Integration, Outcome: model.OutcomeFailed, Limit: 1,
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
