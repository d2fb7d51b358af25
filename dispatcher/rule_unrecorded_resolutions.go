package dispatcher

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// Slack, without send_resolved, is notified of DiskFull and HighLatency in one group. DiskFull resolves at 10:02. That
// causes no message, so the ledger still lists it as firing, as Alertmanager's notification log would. HighLatency is
// silenced at 10:10, and DiskFull fires again at 10:30.
//
// Without this rule, that firing would count as already notified. Alertmanager does notify it: Prometheus reposts a
// resolved alert for 15 minutes, and a repost after 10:10 makes it flush the group as resolved, which clears the log.
//
// Tocsin's groups ignore such reposts, so this rule removes DiskFull from the ledger entry in the same situation.

// unrecordedResolutions returns the resolved alerts that the group has dropped, but that base still lists as firing. It
// does so only if no unmuted alert fires, and Prometheus still reposts one of the resolved alerts. That alert must be
// unmuted, unless the group's last alerts have resolved while muted: the group then has no later tick, and the reposts
// may outlast the muting.
func (r *recipient) unrecordedResolutions(v *view, s due.Situation, base *model.Entry) model.AlertSet {
	if s.SendResolved || len(s.Firing)+len(v.firing) > 0 || s.StaleView || r.group.closer != nil {
		return nil
	}
	gone := slices.DeleteFunc(slices.Clone(base.Must), func(h model.AlertHash) bool { return v.find(h) != nil })
	isLastTick := len(s.Muted) == 0 && len(s.ResolvedMuted) > 0
	isReposted := isLastTick && slices.ContainsFunc(s.ResolvedMuted, func(h model.AlertHash) bool {
		return v.isStillReposted(v.find(h).alert)
	})
	for _, rec := range r.dispatcher.storedRecords(gone) {
		a := rec.Load()
		if !a.Resolved(v.now) { // it was rerouted, or has just fired again
			gone = gone.Minus(model.AlertSet{a.Hash})
		} else if !a.Resolved(base.Tick().Time()) { // if it resolved before the message, this node has missed a firing
			isReposted = isReposted || v.isStillReposted(a) && (isLastTick || v.isUnmuted(a))
		}
	}
	if !isReposted {
		return nil
	}
	return gone
}

// isStillReposted reports whether Prometheus has resolved a, and still reposts it.
func (v *view) isStillReposted(a *alert.Alert) bool {
	return isResolvedBySource(a, v.now) && !a.Resolved(v.now.Add(-repostTTL))
}

// isUnmuted reports whether nothing mutes a, which need not be in the view.
func (v *view) isUnmuted(a *alert.Alert) bool {
	m := v.group.run.newMuter(v.group.route, v.now)
	m.dryRun = true
	reason, _ := m.check(a)
	return reason == due.NotMuted
}
