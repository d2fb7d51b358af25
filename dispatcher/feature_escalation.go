package dispatcher

import (
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// A stage is a receiver that a group notifies besides the route's own: an escalation level, a fallback receiver or a
// member of a rotation. It "opens" when its turn comes. The first line is who is notified before any escalation. The
// escalation timer measures how long the group's alerts have gone unacknowledged.

// escalationGroup describes the view, a snapshot of the group, to package escalation, which has the rules.
func (v *view) escalationGroup() *escalation.Group {
	g := v.group
	return &escalation.Group{
		Receiver: g.route.Receiver, GroupWait: g.route.GroupWait, GroupInterval: g.route.GroupInterval,
		Stages: g.stages, Shifts: v.shifts, Rebuilt: g.rebuilt,
		Tick: escalation.Instant{Mono: v.tick, Wall: v.now}, Now: escalation.Instant{Mono: time.Now(), Wall: g.opts.Now()},
		Firing: v.firing, Restored: v.kept, Owed: v.owedToAny(), Timer: v.timer, Facts: v,
	}
}

// Alert implements escalation.Facts.
func (v *view) Alert(h model.AlertHash) (escalation.Alert, bool) {
	s := v.find(h)
	if s == nil {
		return escalation.Alert{}, false
	}
	a := escalation.Alert{StartsAt: alert.Time(s.alert.StartsAt), Resolved: s.resolved, Muted: s.muted != due.NotMuted}
	a.AckedBy, a.AckEnd = v.group.opts.Acks.Last(s.alert)
	return a, true
}

// AckChanged implements escalation.Facts.
func (v *view) AckChanged(h model.AlertHash, since time.Time) bool {
	return v.group.opts.Acks.Changed(h, since, v.now)
}

// WasMuted implements escalation.Facts.
func (v *view) WasMuted(h model.AlertHash, after time.Time) bool {
	return v.group.run.wasMuted(v.group.route, after, v.now) || v.wasSuppressed(v.find(h).alert, after)
}

// wasSuppressed reports whether a silence or an inhibition of the alert has ended after the given time. The inhibitor
// remembers an inhibiting alert (the source) for only a few minutes after it has resolved.
func (v *view) wasSuppressed(a *alert.Alert, after time.Time) bool {
	run := v.group.run
	// The time was rounded down to milliseconds, but the source's endsAt is not.
	if source, ok := run.inhibitor.Inhibits(a, after.Add(time.Millisecond)); ok && source.Resolved(v.asOf) {
		// If the source was restored at a restart and never posted again, it certainly fired only until its last
		// update.
		if !source.Outlived(v.asOf) || alert.Time(source.UpdatedAt).After(after) {
			return true
		}
	}
	return run.opts.Silences.Ended(a, after, v.now)
}

// OldestStart implements escalation.Facts.
func (v *view) OldestStart() model.Millis {
	oldest := model.MillisOf(v.now)
	for i := range v.alerts {
		oldest = min(oldest, model.MillisOf(alert.Time(v.alerts[i].alert.StartsAt)))
	}
	return oldest
}

// Targets implements escalation.Facts.
func (v *view) Targets() []escalation.Target {
	all := make([]escalation.Target, len(v.group.deliveries))
	for i, d := range v.group.deliveries {
		all[i] = d.target(d.knownBeforeRenotifying(v))
		all[i].BetweenTicks = v.isBetweenTicks(&all[i].Known)
	}
	return all
}

func (d *delivery) target(known model.Entry) escalation.Target {
	to := escalation.Target{
		Receiver:     d.key.Receiver,
		Stage:        d.stage,
		Known:        known,
		FailingSince: d.failingSince(),
		RateLimited:  d.limited.Load(),
	}
	to.Type, _, _ = strings.Cut(d.key.Integration, "/")
	if at := d.waitedUntil.Load(); at != nil {
		to.WaitedUntil = *at
	}
	return to
}

// isFirstLine reports whether r is the route's receiver or, if that is a rotation, its member on call.
func (r *recipient) isFirstLine(v *view) bool { return v.shifts.IsFirstLine(r.stage) }

// takesOver reports whether r is a member on call who has yet to be notified of a group that another member had.
func (r *recipient) takesOver(v *view, base *model.Entry) bool {
	return r.stage != nil && v.escalationGroup().TakesOver(r.stage, base)
}

// lastTimer returns the escalation timer of the group's last tick, which may be from before the group resolved.
func (g *group) lastTimer() escalation.Timer {
	if t := g.timer.Load(); t != nil {
		return *t
	}
	return g.dispatcher.resolvedGroupTimers.get(g.baseKey())
}

// nextTimer returns the escalation timer for the tick of v.
func (g *group) nextTimer(v *view) escalation.Timer {
	prev := g.lastTimer()
	return v.escalationGroup().NextTimer(prev.WithMuted(v.muted, v.firing, model.MillisOf(v.now), v.lastKnownMute))
}

// lastKnownMute returns the last time at which a muted alert was certainly muted, or 0 if the escalation timer need not
// remember it. That is not always now, because this node may have missed that the mute has ended. If the timer took the
// alert for muted after that, the first line would get a second reminder, and all nodes would restart the timer.
func (v *view) lastKnownMute(h model.AlertHash) model.Millis {
	switch s, opts := v.find(h), v.group.opts; s.muted {
	case due.Silenced:
		// A silence stores when it ended, unless it recurs: the next window overwrites that time.
		return opts.Silences.WindowStart(s.by.silence)
	case due.Inhibited:
		// An inhibiting alert that was restored at a restart may have resolved at any time since its last update.
		if source, ok := opts.Store.Get(s.by.source); ok && source.Load().Kept(v.now) {
			return model.MillisOf(alert.Time(source.Load().UpdatedAt))
		}
	}
	return model.MillisOf(v.now)
}

// postponeEscalationTimer keeps the escalation timer from counting while a message waits for a lost quorum (I10). The
// timer counts from the first attempt, so the group escalates even if the receiver is never reached.
func (d *delivery) postponeEscalationTimer(dec *decision) {
	s := &d.state
	s.tried = s.tried || dec.Entry.Claim != nil || dec.Entry.Attempt > 0
	waitsForOthers := dec.Step == sender.Hold || dec.Mode.PeersSend
	if dec.Step == sender.Done || waitsForOthers || s.tried {
		return
	}
	s.lostQuorum = s.lostQuorum || dec.Mode.NoQuorum
	if s.lostQuorum {
		d.waitedUntil.Store(new(dec.Now))
		s.tried = dec.Step == sender.Send
	}
}

// scheduleStages makes the group tick at the moment when its next stage opens, or a shift ends.
func (g *group) scheduleStages() {
	if g.run.ctx.Err() != nil {
		return
	}
	switch next, schedule := g.nextOpening(), g.dispatcher.schedule; {
	case next.IsZero():
	case next.After(time.Now()):
		schedule.pushEarlier(&g.stageSlot, next)
	default:
		schedule.advance(&g.tickSlot, next)
	}
}

// nextOpening returns the monotonic time at which the next stage opens or a shift ends, or the zero time.
func (g *group) nextOpening() time.Time {
	v := g.lastView.Load()
	if v == nil {
		return time.Time{}
	}
	p := v.escalationGroup()
	p.Timer = p.NextTimer(p.Timer) // the ledger may have recorded a start since the tick
	return p.NextOpening()
}

// gateStage is the filter that applies the escalation rules to s. A stage gets no new alerts or repeats before it opens
// or after an acknowledgement, and resolved notifications only for alerts that it was notified of. The filter also asks
// for a reminder, for example when an acknowledgement has ended. base is what the receiver has been notified of.
func (r *recipient) gateStage(v *view, s due.Situation, base *model.Entry) due.Situation {
	if r.stage != nil {
		s = s.WithoutUnknownResolved(base)
	} else if !r.group.escalates || r.forwards() {
		return s
	}
	p := v.escalationGroup()
	if !r.isFirstLine(v) && v.hasPausedSinceTick() {
		p.Timer = escalation.Timer{} // the next tick starts it again
	}
	return s.WithGate(base, p.Gate(r.stage, base, s.Firing))
}

// hasPausedSinceTick reports whether all alerts were acknowledged or muted at some time since the view's tick. A retry
// can come much later than that tick, and must not escalate what somebody has dealt with meanwhile.
func (v *view) hasPausedSinceTick() bool {
	current := *v
	current.now = v.group.opts.Now()
	return current.escalationGroup().HasPausedSince(v.now)
}

// These annotations tell a receiver why it is notified.
const (
	escalationAnnotation = "escalation"
	reminderAnnotation   = "reminder"
)

// recordStage adds to a message why its receiver is notified, and prepares the timer's state for the ledger.
func (d *delivery) recordStage(v *view, s *due.Situation, base *model.Entry, out *sender.Outgoing) {
	if len(d.group.stages) == 0 {
		return
	}
	r := v.escalationGroup().Record(new(d.target(*base)), out.Firing, out.Message.Reminds)
	d.timerData = r.Data
	out.TimerStart = r.TimerStart
	out.Record.Rotation = r.Rotation
	switch {
	case r.Escalation != nil:
		out.Record.Escalation = r.Escalation
		out.Message.Escalation = r.Escalation
		annotate(out.Message.Alerts, escalationAnnotation, notify.EscalationText(r.Escalation))
	case s.Reminder == model.ReasonAckEnded:
		annotate(out.Message.Alerts, reminderAnnotation, s.EndedAckBy+"'s acknowledgement ended.")
	case s.Reminder == model.ReasonUnmuted:
		annotate(out.Message.Alerts, reminderAnnotation, "This is no longer silenced, inhibited or muted.")
	}
}

// annotate replaces the alerts by copies that have one more annotation.
func annotate(alerts []notify.MessageAlert, name, text string) {
	for i := range alerts {
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		annotations[name] = text
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
}
