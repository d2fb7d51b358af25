package dispatcher

import (
	"slices"

	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// Some receivers keep an incident open until they get a resolved notification. They get it as soon
// as all the alerts that they know in a group have resolved. That holds even if the alerts are
// muted by then, or a route edit has moved them elsewhere. See wasOnlyRejected and rule_shared_incident.go
// for the exceptions.

// resolvesMuted reports whether the receiver gets resolved notifications even for muted alerts.
func (r *recipient) resolvesMuted() bool {
	return r.integration.SendResolved() && r.run.setup.Extensions.ResolvesMuted(r.key)
}

// closesIncidents reports whether the receiver gets them even for alerts that were routed elsewhere.
func (r *recipient) closesIncidents() bool {
	return r.integration.SendResolved() && r.run.setup.Extensions.ClosesIncidents(r.key)
}

// withMutedResolutions is the filter that notifies alerts as resolved although they are muted.
func (r *recipient) withMutedResolutions(s due.Situation, base *model.Entry) due.Situation {
	if len(s.ResolvedMuted) == 0 || !r.resolvesMuted() || wasOnlyRejected(base) {
		return s
	}
	return s.WithMutedResolutions(base)
}

// wasOnlyRejected reports whether the receiver has rejected every attempt since the entry was opened. It then
// normally has no incident to close (I29). After a silenced flood, resolved notifications for such entries would
// use up its rate limit, and delay new alerts.
func wasOnlyRejected(e *model.Entry) bool {
	// A merge or an import can hide a delivery.
	wasDelivered := len(e.Must)+len(e.Doubt.Delivered)+len(e.Merged) > 0 || e.Stamp >= e.Opened
	return e.Doubt.Cause == model.CauseRejected && e.Claim == nil && !wasDelivered
}

// hasYetToResolve reports whether the group still has to notify an integration that alert h has
// resolved. key selects the receiver and the integration. The notification is owed until their
// delivery has concluded a view in which the alert is resolved. Other deliveries are ignored, so
// that a failing integration cannot keep the incident of another open.
func (g *group) hasYetToResolve(key model.DeliveryKey, h model.AlertHash) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.members[h] != nil && slices.ContainsFunc(g.deliveries, func(d *delivery) bool {
		if d.key.Receiver != key.Receiver || d.key.Integration != key.Integration {
			return false
		}
		if g.view == nil || d.concluded.Load() < g.view.seq {
			return true
		}
		a := g.view.find(h)
		return a == nil || !a.resolved
	})
}
