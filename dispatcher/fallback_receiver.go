package dispatcher

import (
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// undelivered describes a message that nodes have tried to send without success.
type undelivered struct {
	since time.Time // monotonic
	// prevStamp is the ledger entry's stamp when the timer started. Once the stamp changes, a
	// message has been delivered and the timer is obsolete.
	prevStamp model.Millis
}

// startFallbackTimer records that some node is trying to send the due message. The timer starts
// before the wait for a permit. Starting it at the first failure would be too late, because a hung
// receiver takes minutes to fail and holds all its permits meanwhile. A message counts as delivered
// if it reached at least one recipient.
func (d *delivery) startFallbackTimer(v *view, dec *decision) {
	if dec.reason == model.ReasonNone || dec.reason == model.ReasonDoubt {
		return
	}
	if u := d.undelivered.Load(); u != nil && u.prevStamp == dec.lastStamp {
		return
	}
	since := time.Now()
	// If recipients are pending, the recorded failures may be those of resends, which don't count.
	if d.group.rebuilt && v.seq == 1 && dec.base.Failing > 0 && !notify.HasPendingRecipients(dec.base.Data) {
		since = v.tick.Add(min(0, model.AtMillis(dec.base.Failing).Sub(v.now)))
	}
	d.undelivered.Store(&undelivered{since, dec.lastStamp})
	d.group.scheduleStages()
}

// isRetried reports whether some node is retrying a failed message of e. A failure does not count if
// its retry is overdue by a group interval, for example because a silence began. The next attempt then
// starts the fallback timer, as it does for a receiver that has not failed.
func (v *view) isRetried(e *model.Entry) bool {
	return e.Attempt > 0 && v.now.Sub(max(e.Changed, e.NotBefore).Time()) <= v.group.route.GroupInterval
}

// failingSince returns the monotonic time since which the delivery's message has been
// undeliverable. It returns the zero time if the message was delivered, or if none is due.
func (d *delivery) failingSince() time.Time {
	if u := d.undelivered.Load(); u != nil && u.prevStamp == d.knownEntry().Stamp {
		return u.since
	}
	return time.Time{}
}

func (d *delivery) integrationType() string {
	kind, _, _ := strings.Cut(d.key.Integration, "/")
	return kind
}

// deliveriesTo returns the group's deliveries to a receiver, in a new slice.
func (g *group) deliveriesTo(receiver string) []*delivery {
	return slices.DeleteFunc(slices.Clone(g.deliveries), func(d *delivery) bool { return d.key.Receiver != receiver })
}

// watchedBy returns the deliveries to the receiver that a fallback stands in for. For a rotation,
// they include those to the member on call.
func (v *view) watchedBy(t *Trigger) []*delivery {
	all := v.group.deliveriesTo(t.From)
	if s, ok := v.shifts[t.From]; ok {
		all = append(all, v.group.deliveriesTo(s.Member)...)
	}
	return all
}

// watchesRotation reports whether a stage is the fallback of a rotation.
func (v *view) watchesRotation(s *Stage) bool {
	return slices.ContainsFunc(s.Triggers, func(t Trigger) bool { return t.Fallback && v.shifts[t.From].Member != "" })
}

// countedBy returns the deliveries whose failure triggers a fallback. A team can remove the named
// integrations from its own file. All integrations count then, so that the fallback still works.
func (v *view) countedBy(t *Trigger) []*delivery {
	all := v.watchedBy(t)
	isNamed := func(d *delivery) bool { return slices.Contains(t.Integrations, d.integrationType()) }
	if !slices.ContainsFunc(all, isNamed) {
		return all
	}
	return slices.DeleteFunc(all, func(d *delivery) bool { return !isNamed(d) })
}

// unreachedSince returns the monotonic time at which the first of the integrations that count for
// a fallback started failing, or the zero time if none is failing.
func (v *view) unreachedSince(t *Trigger) (since time.Time) {
	for _, d := range v.countedBy(t) {
		since = soonest(since, d.failingSince())
		if !v.assumedTick.IsZero() && d.beganFailingElsewhere() {
			since = soonest(since, v.assumedTick)
		}
	}
	return since
}

// beganFailingElsewhere reports whether another node's message has begun to fail since this node's
// last tick. This node then starts its fallback timer at its next tick.
func (d *delivery) beganFailingElsewhere() bool {
	last := d.group.lastView.Load()
	return last != nil && d.knownEntry().Failing > millis(last.now)
}

// failingTypes returns the types of the integrations that have failed for long enough to trigger
// the fallback at the view's tick. It returns nil if all integrations of the receiver have.
func (v *view) failingTypes(t *Trigger) (types []string) {
	all := v.watchedBy(t)
	for _, d := range all {
		// Integrations that fail together start their timers a few turns apart.
		if since := d.failingSince(); !since.IsZero() && v.tick.Sub(since) >= t.After-t.After/10 {
			types = append(types, d.integrationType())
		}
	}
	if len(types) == len(all) {
		return nil
	}
	slices.Sort(types)
	return slices.Compact(types)
}
