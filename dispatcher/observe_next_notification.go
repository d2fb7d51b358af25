package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Outlook is what `tocsin why` and the web UI show for one integration of a group: its last notification, any failures
// since, and when and why the next notification is expected.
type Outlook struct {
	// Integration identifies the integration within its receiver, and Key in the ledger.
	Integration string
	Key         model.DeliveryKey
	// Rotation is the route's receiver if that is a rotation, and the integration belongs to its member on call.
	Rotation string
	// Last is when the last message was delivered, or zero. Notified is set if Known is not empty.
	Last     time.Time
	Notified bool
	// Known has the alerts that the integration was certainly notified of, and still takes for firing.
	Known        model.AlertSet
	SendResolved bool
	Partner      PartnerOutlook
	// ForwardTTL is how long forwarded alerts fire in the other cluster, or 0 if the integration does not forward.
	ForwardTTL time.Duration
	// Failures counts the failed attempts since the last delivered message, and FailingSince is the time of the first.
	// Attempts that other nodes made without a quorum are not included.
	Failures     int
	FailingSince time.Time
	// Sending is set while a send is in flight; Node is then the sender, and SendingSince is its start.
	Sending      bool
	Node         model.NodeID
	SendingSince time.Time
	// Next is when the next message is due, or zero if no timer runs for it. Reason is why it will be
	// sent, and NextFiring holds its firing alerts.
	Next       time.Time
	Reason     model.Reason
	NextFiring model.AlertSet
	// Due is set if that message is needed already, unlike a later repeat or escalation.
	Due bool
	// Postponed has the resolved alerts whose notification waits, because it would close an incident still in use
	// (I32).
	Postponed model.AlertSet
	// Distrusted has the alerts that are left out because this node's copy of them may be outdated (I17).
	Distrusted []due.Distrusted
	// HasTicked is set once the group's group_wait has passed.
	HasTicked bool
	// Opens is set if the next message begins an escalation or a fallback, rather than updating or repeating one.
	Opens bool
	// OnCallOnly is set for a member of the route's own rotation who was not escalated to.
	OnCallOnly bool
	// Handover is the next change of shift in a rotation that the group can notify, or zero.
	Handover time.Time
	// Limit is set while a message waits for the receiver's rate limit. Next is then unknown.
	Limit *config.Limit
	// AwaitsPermit is set while a message waits because this node has too many requests in flight.
	AwaitsPermit bool
	// ComingMute is set instead of Next if a time interval or silences will prevent the next message.
	ComingMute *ComingMute
}

// Outlook returns the last and the next notification of each integration of the group's receiver, in the order of the
// configuration. For a rotation, those of the member on call follow.
func (d *Dispatcher) Outlook(v *GroupView) []Outlook {
	if v.group == nil || len(v.group.deliveries) == 0 {
		return nil
	}
	t := d.readTimers(v)
	all := t.stageOutlooks(nil)
	if s := t.memberOnCall(); s != nil {
		for _, o := range t.stageOutlooks(s) {
			o.Rotation = v.Receiver
			all = append(all, o)
		}
	}
	return all
}

// memberOnCall returns the stage of the member who is on call for the route's receiver, or nil.
func (t *timers) memberOnCall() *escalation.Stage {
	g := t.group
	if g.run.setup.Extensions.Receivers[g.route.Receiver].Rotation == nil {
		return nil
	}
	member := g.run.shiftAt(g.route.Receiver, t.view.now).Member
	if i := slices.IndexFunc(g.stages, func(s escalation.Stage) bool { return s.Receiver == member }); i >= 0 {
		return &g.stages[i]
	}
	return nil
}

// Escalation has the Outlooks of a stage: an escalation level, a fallback receiver or a member of a rotation.
type Escalation struct {
	Stage escalation.Stage
	// Trigger is the condition that will notify the stage first, or nil if no timer runs.
	Trigger  *escalation.Trigger
	Outlooks []Outlook
}

// Escalations returns the group's stages, except for the member on call. Dispatcher.Outlook covers that.
func (d *Dispatcher) Escalations(v *GroupView) []Escalation {
	if v.group == nil || len(v.group.stages) == 0 {
		return nil
	}
	t := d.readTimers(v)
	all, onCall := make([]Escalation, 0, len(v.group.stages)), t.memberOnCall()
	for i := range v.group.stages {
		s := &v.group.stages[i]
		if s == onCall {
			continue
		}
		e := Escalation{Stage: *s, Outlooks: t.stageOutlooks(s)}
		if o := t.opening(s); !o.At.IsZero() {
			e.Trigger = &o.Trigger
		}
		all = append(all, e)
	}
	return all
}

// timers predicts a group's next notifications from the timers that are running: its next tick, the back-off of a
// retry, repeat_interval, and the timers of escalations and fallbacks.
//
// It never evaluates the group at a future time, which would take a second implementation of the dispatcher. So it says
// nothing about what follows a change of shift, the end of a mute or an acknowledgement, or the next notification.
type timers struct {
	group *group
	// view is the snapshot that a tick would take now. reach says whether this node is cut off from its peers.
	view  *view
	reach reach
	// tick is the group's next tick, on the wall clock.
	tick      time.Time
	hasTicked bool
}

func (d *Dispatcher) readTimers(v *GroupView) *timers {
	g, now := v.group, d.opts.Now()
	m := g.run.newMuterAsOf(g.route, now, d.liveness.asOf(v.mode, now))
	m.dryRun = true
	t := &timers{group: g, view: g.newView(g.records(), time.Now(), m), tick: now}
	t.reach = d.liveness.reach(v.mode, t.view.tick)
	g.mu.Lock()
	t.hasTicked = g.hasTicked
	g.mu.Unlock()
	t.view.findOwed()
	if g.escalates {
		// If only this query's snapshot starts the escalation timer, the timer is not running yet. The next tick starts
		// it.
		if timer := g.nextTimer(t.view); timer.StartedBefore(t.view.tick) {
			t.view.timer = timer
		}
	}
	if at, ok := d.schedule.due(&g.tickSlot); ok {
		t.tick = model.MaxTime(now, t.wall(at))
	}
	return t
}

// opening returns when and why stage s is first notified as an escalation or a fallback, if a timer runs for that.
func (t *timers) opening(s *escalation.Stage) escalation.Opening {
	if s == nil {
		return escalation.Opening{}
	}
	return t.view.escalationGroup().Countdown(s)
}

// wall converts a monotonic time to the wall clock.
func (t *timers) wall(at time.Time) time.Time { return t.view.now.Add(at.Sub(t.view.tick)) }

// stageOutlooks returns the outlooks of stage s, or those of the route's receiver if s is nil.
func (t *timers) stageOutlooks(s *escalation.Stage) (all []Outlook) {
	pausedUntil := t.group.dispatcher.PausedUntil()
	for _, d := range t.group.deliveries {
		if d.stage != s {
			continue
		}
		if all == nil {
			all = make([]Outlook, 0, len(t.group.deliveries))
		}
		o := t.outlook(d)
		if !o.Next.IsZero() {
			o.Next = model.MaxTime(o.Next, pausedUntil)
		}
		t.applyComingMute(&o, d)
		all = append(all, o)
	}
	return all
}

// isForMessage reports whether c is the claim for a message, and not only for an update of the ledger.
func isForMessage(c *model.Claim, sendResolved bool) bool {
	if c == nil || c.Reason == model.ReasonNone {
		return false
	}
	return len(c.Firing) > 0 || sendResolved
}

func (t *timers) outlook(d *delivery) Outlook {
	base := d.knowledge(t.view, d.knownEntry(), t.reach)
	o := Outlook{
		Integration: d.key.Integration, Key: d.key, Notified: len(base.Must) > 0, HasTicked: t.hasTicked,
		Known: base.Must, SendResolved: d.integration.SendResolved(),
		ForwardTTL: d.forwardTTL(), Partner: d.partnerOutlook(&base), Handover: t.view.shifts.NextHandover(),
	}
	o.OnCallOnly = d.stage.IsMember() && !escalation.WasEscalated(&base)
	if isForMessage(base.Claim, o.SendResolved) {
		o.Sending = true
		o.Node = base.Claim.Node
		o.SendingSince = model.AtMillis(base.Claim.GrantedStamp).Time
	} else if began, ok := d.sender.SendingSince(); ok { // without a quorum there is no claim
		o.Sending = true
		o.Node = d.opts.Node
		o.SendingSince = t.wall(began)
	}
	failures := d.dispatcher.sending.Failures(d.key)
	o.Failures, o.FailingSince = failures.Count, model.AtMillis(failures.Since).Time
	base.NotBefore = failures.RetryAt
	if base.Stamp > 0 {
		o.Last = time.UnixMilli(int64(base.Stamp)).UTC()
	}
	if d.limited.Load() {
		o.Limit = d.rateLimiter.limit
	} else {
		t.addNext(&o, d, &base)
		o.AwaitsPermit = o.Due && d.awaitsPermit.Load()
	}
	return o
}

// addNext adds to o when and why the next message to d is sent: because it is due already, as an escalation, or as a
// repeat. It adds no time if no timer is running. base is what the integration has been notified of.
func (t *timers) addNext(o *Outlook, d *delivery, base *model.Entry) {
	v := t.view
	s := d.situationToDecide(v, base, reach{})
	if len(s.Firing) > 0 || s.SendResolved { // otherwise only the ledger is updated
		o.Reason = due.NeedsUpdate(base, s)
	}
	o.NextFiring, o.Postponed, o.Distrusted = s.Firing, s.Postponed, s.Distrusted
	outlastsShift := func(at time.Time) bool { return !o.Handover.IsZero() && !at.Before(o.Handover) }
	opening := t.opening(d.stage)
	opensLater := opening.At.After(v.tick)
	switch {
	case o.Reason != model.ReasonNone:
		o.Next, o.Due = t.tick, true
		if d.pending.Load() || o.Partner.Due {
			o.Next = v.now
		}
		o.Next = model.MaxTime(o.Next, base.NotBefore.Time())
		o.Opens = !d.isFirstLine(v) && s.Reminder != model.ReasonNone
	case opensLater && (!v.firing.SubsetOf(base.Must) || v.escalationGroup().NeedsNotification(&opening, base)):
		if opening.Trigger.OwnAfter > 0 && outlastsShift(t.wall(opening.At)) {
			return // a member's personal escalation steps end with the shift
		}
		o.Next = t.wall(opening.At)
		o.Reason = model.ReasonEscalatedAgain
		o.NextFiring = v.firing
		o.Opens = !d.isFirstLine(v)
	case opensLater, len(s.Firing) > 0 && !s.Acked && !s.OnlyTimedOut:
		at := t.tickAfter(base.Stamp.Time().Add(s.Repeat))
		if opensLater {
			at = model.MaxTime(at, t.wall(opening.At))
		}
		if d.stage != nil && d.stage.DependsOnShift() && outlastsShift(at) {
			return
		}
		o.Next = at
		o.Reason = model.ReasonRepeat
	}
}

// tickAfter returns the group's first regular tick after the given time.
func (t *timers) tickAfter(at time.Time) time.Time {
	if at.Before(t.tick) {
		return t.tick
	}
	return t.tick.Add(due.TickAfter(t.group.route, at.Sub(t.tick)))
}

const week = 7 * 24 * time.Hour

// MutingIntervals returns the names of the time intervals that mute the groups of rt now, and the
// time at which the muting ends. That time is zero if it is more than a week away.
func (d *Dispatcher) MutingIntervals(rt *route.Route) (by []string, until time.Time) {
	run := d.readyRun()
	if run == nil || rt == nil {
		return nil, time.Time{}
	}
	reason, by := run.mutingIntervals(rt, d.opts.Now())
	if reason == due.NotMuted {
		return nil, time.Time{}
	}
	until, _ = run.nextUnmuted(rt, d.opts.Now(), week)
	return by, until
}
