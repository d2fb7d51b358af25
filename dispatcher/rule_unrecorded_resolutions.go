package dispatcher

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// Without send_resolved, the ledger records no end while another alert of the group fires, so the ended
// alert's next firing counts as notified. Alertmanager does the same. But once the other alerts are muted,
// a resent end makes it flush the group as resolved, and it notifies of the next firing. Tocsin's groups
// ignore resends, so this file has that effect instead.

// unrecordedResolutions returns the alerts that have left the group and that the ledger must forget, because no
// unmuted alert fires and Prometheus still resends one of their ends. That end must be unmuted, unless the group's
// last alerts have ended while muted: the group then has no later tick, and the resends may outlast the muting.
func (r *recipient) unrecordedResolutions(v *view, s due.Situation, base *model.Entry) model.AlertSet {
	if s.SendResolved || len(s.Firing)+len(v.firing) > 0 || s.StaleView || r.group.closer != nil {
		return nil
	}
	gone := slices.DeleteFunc(slices.Clone(base.Must), func(h model.AlertHash) bool { return v.find(h) != nil })
	isLastTick := len(s.Muted) == 0 && len(s.ResolvedMuted) > 0
	isResent := isLastTick && slices.ContainsFunc(s.ResolvedMuted, func(h model.AlertHash) bool { return v.isStillResent(v.find(h).alert) })
	for _, rec := range r.dispatcher.storedRecords(gone) {
		a := rec.Load()
		if !a.Resolved(v.now) { // it was rerouted, or has just fired again
			gone = gone.Minus(model.AlertSet{a.Hash})
		} else if !a.Resolved(base.Tick().Time()) { // an older end is that of a node that missed a firing
			isResent = isResent || v.isStillResent(a) && (isLastTick || v.isUnmuted(a))
		}
	}
	if !isResent {
		return nil
	}
	return gone
}

// isStillResent reports whether Prometheus still resends the end of a.
func (v *view) isStillResent(a *alert.Alert) bool {
	return isResolvedBySource(a, v.now) && !a.Resolved(v.now.Add(-resendTTL))
}

// isUnmuted reports whether nothing mutes a, which need not be in the view.
func (v *view) isUnmuted(a *alert.Alert) bool {
	m := v.group.run.newMuter(v.group.route, v.now)
	m.dryRun = true
	reason, _ := m.check(a)
	return reason == due.NotMuted
}
