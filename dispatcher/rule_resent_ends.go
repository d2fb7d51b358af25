package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// Hosts a and b fail together, and GoAlert opens the incident "DiskFull a,b". Host a recovers at 10:05, and b at 10:10.
//
// Without this rule, the last message would list only b. GoAlert identifies an incident by the listed alerts, so it
// would stay open, and the next failure of both hosts would page nobody. Alertmanager's message has both ends, because
// Prometheus resends a resolved alert for 15 minutes, and each resend puts it back into its group.
//
// So a message to a webhook also lists the ends that were resent since the last tick. They never make a message due,
// and the ledger doesn't record them again.

// resentEnds returns the ends that the receiver already knows, and that Alertmanager would list again in out.
func (r *recipient) resentEnds(v *view, base *model.Entry, out *sender.Outgoing) (ends []notify.MessageAlert) {
	hasOnlyMutedEnds := len(out.Firing) == 0 && out.Resolved.SubsetOf(v.resolvedMuted) // Alertmanager has no such message
	if !r.isWebhook() || !r.integration.SendResolved() || hasOnlyMutedEnds {
		return nil
	}
	g := r.group
	since := v.now.Add(-g.route.GroupInterval)
	if out.Reason == model.ReasonFirst {
		// Alertmanager's group is new. It has the posts of its group_wait, and the one that began it a moment before.
		since = v.now.Add(-g.route.GroupWait - time.Second)
	}
	m := g.run.newMuter(g.route, v.now)
	m.dryRun = true
	for _, rec := range r.dispatcher.storedRecords(base.Resolved.Minus(out.Firing).Minus(out.Resolved)) {
		a := rec.Load()
		if !isResolvedBySource(a, v.now) || !alert.Time(a.UpdatedAt).After(since) {
			continue
		}
		isRouted := slices.Contains(g.run.world.RoutesTo(g.audience(), a), g.route) // an edit may have moved it
		if reason, _ := m.check(a); isRouted && reason == due.NotMuted {
			ends = append(ends, notify.MessageAlert{Alert: a, Resolved: true})
		}
	}
	return ends
}
