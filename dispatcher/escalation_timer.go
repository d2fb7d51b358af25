package dispatcher

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// A group that escalates has one timer. It runs while the group has an alert that is neither
// acknowledged nor muted, and it starts when the route's receiver is notified (I22). If that receiver
// is a rotation, its member on call counts as part of it (see rotation.go).
//
// Every notification to that receiver records the timer's start in the integration's data. So the
// start reaches every place that the ledger entry does: overlays, backups and the partner cluster.
// Nothing is written when the timer stops. Nodes can disagree about acknowledgements and silences,
// and would then undo each other's writes. Instead, each node checks whether the alerts of the last
// notification were acknowledged or muted since. If they were, the record is obsolete, and the
// receiver is due a reminder, which records a new start.
//
// An attempt that fails records the start in Entry.TimerStart instead, because its reminder is still
// due. Until the first attempt has ended there is no record, and a node counts from its own tick.

// timer is the escalation timer of a group, as of one view.
type timer struct {
	// since is the start on the wall clock, or 0 if the timer is stopped. start is the same moment
	// on the monotonic clock, so that a running timer ignores changes of the wall clock.
	since model.Millis
	start time.Time
	// recorded is set if since comes from the ledger.
	recorded bool
	// firstTick is when the group first evaluated the timer since the last start or reload, or 0.
	firstTick model.Millis
	// stoppedAt is the last time at which this node knows that no alert needed an acknowledgement.
	stoppedAt model.Millis
	// mutedAt holds the last tick at which this node saw each alert muted by a cause that may leave
	// no trace, such as a removed inhibition rule. The map is immutable.
	mutedAt map[model.AlertHash]model.Millis
}

func (t *timer) running() bool { return t.since != 0 }

func (t *timer) observed() bool { return t.firstTick != 0 }

// lastTimer returns the timer of the group's last tick.
func (g *group) lastTimer() timer {
	if t := g.timer.Load(); t != nil {
		return *t
	}
	return timer{}
}

// withMuted returns t with mutedAt updated for v.
func (t *timer) withMuted(v *view) timer {
	updated := *t
	if len(t.mutedAt)+len(v.muted) == 0 {
		return updated
	}
	updated.mutedAt = make(map[model.AlertHash]model.Millis, len(v.muted))
	for h, at := range t.mutedAt {
		if v.firing.Has(h) && at <= millis(v.now) { // the clock may have been set back
			updated.mutedAt[h] = at
		}
	}
	for _, h := range v.muted {
		// A silence records its end, and this node may have learned of that end late.
		if s := v.find(h); s.muted != mutedSilenced {
			updated.mutedAt[h] = millis(v.now)
		}
	}
	return updated
}

// timerAt returns the timer for v, given the current ledger and the previous timer. It changes
// nothing.
func (g *group) timerAt(v *view, prev timer) timer {
	t := timer{firstTick: cmp.Or(prev.firstTick, millis(v.now)), stoppedAt: millis(v.now), mutedAt: prev.mutedAt}
	if !g.escalates || !slices.ContainsFunc(v.firing, func(h model.AlertHash) bool { return !v.isAcked(h) }) {
		return t
	}
	t.stoppedAt = g.lastStop(v, &prev)
	var (
		newest model.Entry  // has the latest record
		tried  model.Millis // the first of the attempts that have failed
		failed model.Millis // the latest start that such an attempt has recorded
	)
	limited, hasEntries := true, false
	for _, d := range g.deliveries {
		if d.stage != nil && !d.isMember() {
			continue
		}
		e, firstLine := d.withInherited(v, g.withoutImported(d.knownEntry())), d.isFirstLine(v)
		if firstLine || v.concerns(&e) { // the timer outlasts a handover
			newest, tried, failed = newerRecord(&newest, &e), cmp.Or(tried, firstFailure(&e)), max(failed, e.TimerStart)
		}
		if firstLine {
			// A notification that keeps failing returns to the queue.
			limited, hasEntries = limited && d.limited.Load() && d.failingSince().IsZero(), true
		}
	}
	if limited = limited && hasEntries; !hasEntries && g.rebuilt { // there is no entry to record the start in
		tried = min(v.oldestStart()+model.Millis(g.route.GroupWait.Milliseconds()), millis(v.now))
	}
	since, asOf := recordedTimer(&newest)
	obsolete := v.findPause(newest.Must, asOf, &t).stopped
	if !obsolete {
		t.since = since
	}
	if prev.running() && !prev.recorded && tried == 0 {
		prev = g.afterWait(v, prev)
	}
	lastedSince := func(since model.Millis) bool { return since != 0 && !v.findPause(v.firing, since, &t).stopped }
	if failed > asOf && lastedSince(failed) {
		t.since = failed
	}
	switch {
	case t.running():
		t.recorded, t.start = true, v.monotonic(t.since)
		// If the record is far from the start that this node saw itself, some clock is wrong.
		if prev.since == t.since || prev.running() && !prev.recorded && t.start.Sub(prev.start).Abs().Milliseconds() > int64(maxClockSkew) {
			t.start = prev.start
		}
	case limited && tried == 0: // the receiver has not been tried yet
	case (!prev.recorded || !obsolete && tried != 0) && lastedSince(prev.since):
		t.since, t.start = prev.since, prev.start
	case !prev.observed() && lastedSince(tried):
		t.since, t.start = tried, v.monotonic(tried)
	case v.firing.SubsetOf(v.kept): // restored alerts wait for Prometheus to post them again
	default:
		t.since, t.start = millis(v.now), v.tick
		t = g.afterWait(v, t)
	}
	return t
}

// lastStop returns the value of stoppedAt for a view in which the timer runs.
func (g *group) lastStop(v *view, prev *timer) model.Millis {
	switch {
	case !prev.observed() && !g.rebuilt:
		// A new group had no alerts before these, whatever a restored ledger says. The margin allows
		// for the sources' clocks, and for nodes that have notified the same alerts already.
		return v.oldestStart() - maxClockSkew - model.Millis(g.route.GroupInterval.Milliseconds())
	case prev.stoppedAt > millis(v.now): // the clock was set back
		return 0
	default:
		return prev.stoppedAt
	}
}

// oldestStart returns the start of the view's oldest alert, or the view's time if that is earlier.
func (v *view) oldestStart() model.Millis {
	oldest := millis(v.now)
	for i := range v.alerts {
		oldest = min(oldest, millis(alert.Time(v.alerts[i].alert.StartsAt)))
	}
	return oldest
}

// afterWait returns t with its start postponed to the end of the last wait for a rate limit or for
// the quorum. A notification that waits is sent between two ticks, and the timer starts then.
func (g *group) afterWait(v *view, t timer) timer {
	for _, d := range g.deliveries {
		if at := d.waitedUntil.Load(); at != nil && at.After(t.start) && d.isFirstLine(v) {
			t.since, t.start = v.wall(*at), *at
		}
	}
	return t
}

// postponeTimer moves an unrecorded start along while a message waits after a quorum loss (I10).
// It stops at the first attempt, so the group escalates even if the receiver is never reached.
func (d *delivery) postponeTimer(dec *decision) {
	turn := &dec.state.turn
	turn.tried = turn.tried || dec.entry.Claim != nil || dec.entry.Attempt > 0
	if dec.action == actionConclude || dec.limit.wait || dec.leftToPartner || dec.mode.peersSend || turn.tried {
		return
	}
	if turn.lostQuorum = turn.lostQuorum || dec.mode.degraded; turn.lostQuorum {
		d.waitedUntil.Store(new(dec.now))
		turn.tried = dec.action != actionWait && !dec.probe
	}
}

// monotonic converts a wall-clock time to the monotonic clock. A time in the future comes from a
// wrong clock, and counts as now.
func (v *view) monotonic(at model.Millis) time.Time {
	return earlier(v.tick.Add(at.Time().Sub(v.now)), later(v.tick, time.Now()))
}

// wall converts a monotonic time to the wall clock.
func (v *view) wall(at time.Time) model.Millis { return millis(v.now.Add(at.Sub(v.tick))) }

// Keys of the dispatcher's own values in an integration's data. All are in Unix milliseconds.
const (
	// timerDatum is the start of the timer, or 0 if it was stopped. timerAsOfDatum is the tick at
	// which that was true.
	timerDatum     = "tocsin.timer"
	timerAsOfDatum = "tocsin.timer_as_of"
	// escalatedDatum is when a stage was last notified while it was open.
	escalatedDatum = "tocsin.escalated"
	// onCallDatum is when a member of a rotation was first notified in the current shift.
	onCallDatum = "tocsin.on_call"
)

func isTimerDatum(d model.Datum) bool {
	return d.Key == timerDatum || d.Key == timerAsOfDatum || d.Key == escalatedDatum || d.Key == onCallDatum
}

func timeDatum(key string, at model.Millis) model.Datum {
	return model.Datum{Key: key, Kind: model.DatumInt, Int: int64(at)}
}

// withTime returns a copy of data in which key has the given time. The copy is not sorted.
func withTime(data model.Data, key string, at model.Millis) model.Data {
	return append(slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == key }), timeDatum(key, at))
}

// timeIn returns the time under key, or otherwise if there is none.
func timeIn(data model.Data, key string, otherwise model.Millis) model.Millis {
	if i := slices.IndexFunc(data, func(d model.Datum) bool { return d.Key == key }); i >= 0 {
		return model.Millis(data[i].Int)
	}
	return otherwise
}

// withTimerData returns data with its timer values replaced by those in from. They are left out if
// they don't fit, because the ledger would reject the settlement.
func withTimerData(data, from model.Data) model.Data {
	if !slices.ContainsFunc(from, isTimerDatum) && !slices.ContainsFunc(data, isTimerDatum) {
		return data
	}
	others := slices.DeleteFunc(slices.Clone(data), isTimerDatum)
	all := slices.Concat(others, slices.DeleteFunc(slices.Clone(from), func(d model.Datum) bool { return !isTimerDatum(d) }))
	size := 0
	for _, d := range all {
		size += len(d.Key) + len(d.Str)
	}
	if size > model.MaxDataBytes {
		return others
	}
	slices.SortFunc(all, func(a, b model.Datum) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

// recordedTimer returns the start of the timer according to the last notification in e, or 0, and
// the time at which that was true. If the receiver did not escalate at the time, the timer counts
// from the group's first notification.
func recordedTimer(e *model.Entry) (since, asOf model.Millis) {
	if len(e.Must) == 0 {
		return 0, 0
	}
	return timeIn(e.Data, timerDatum, min(cmp.Or(e.Opened, e.Stamp), e.Stamp)), timeIn(e.Data, timerAsOfDatum, e.Stamp)
}

// newerRecord returns the entry with the later record of the timer, or a if both are as old.
func newerRecord(a, b *model.Entry) model.Entry {
	_, asOfA := recordedTimer(a)
	if _, asOfB := recordedTimer(b); asOfB > asOfA {
		return *b
	}
	return *a
}

// firstFailure returns the time of the first attempt since the last delivery that failed or was
// abandoned, or 0.
func firstFailure(e *model.Entry) model.Millis {
	if len(e.Must) == 0 && e.Opened > e.Stamp {
		return e.Opened
	}
	return e.Failing
}

// TimerStart returns the start of a group's escalation timer according to the entries of its
// receiver's integrations, or the zero time. It assumes that no alert was acknowledged or muted
// since the last notification.
func TimerStart(entries []model.Entry) time.Time {
	var (
		newest        model.Entry
		tried, failed model.Millis
	)
	for i := range entries {
		newest, tried = newerRecord(&newest, &entries[i]), cmp.Or(tried, firstFailure(&entries[i]))
		failed = max(failed, entries[i].TimerStart)
	}
	start, asOf := recordedTimer(&newest)
	if failed > asOf {
		start = failed
	}
	return model.AtMillis(cmp.Or(start, tried)).Time
}

// pause describes whether the timer has stopped at some time.
type pause struct {
	stopped bool
	// reason is set if an alert needs an acknowledgement again. ackedBy is the author of the ended
	// acknowledgement, if that is the reason.
	reason  model.Reason
	ackedBy string
}

// findPause reports whether the timer has stopped after asOf, when the given alerts were firing.
// It has if some of them were acknowledged or muted since, and no other kept the timer running. An
// alert that has just resolved keeps it running for its successors, so that a group whose alerts
// are replaced still escalates. If t has seen the timer stopped, only an alert that has fired
// throughout refutes that.
func (v *view) findPause(alerts model.AlertSet, asOf model.Millis, t *timer) (p pause) {
	if len(alerts) == 0 {
		return p
	}
	after, run := asOf.Time(), v.group.run
	byInterval := run.wasMuted(v.group.route, after, v.now)
	handedOver, sawStop := false, t.stoppedAt >= asOf
	for _, h := range alerts {
		s := v.find(h)
		if s == nil {
			continue
		}
		by, ackEnd := run.opts.Acks.Last(s.alert)
		began := alert.Time(s.alert.StartsAt)
		switch {
		case s.muted != notMuted, ackEnd.After(v.now):
			p.stopped = true
		case ackEnd.After(after) && ackEnd.After(began):
			if p.stopped = true; !s.resolved {
				p.reason, p.ackedBy = model.ReasonAckEnded, by
			}
		case byInterval, t.mutedAt[h] > asOf, v.wasSuppressed(s.alert, after):
			if p.stopped = true; !s.resolved {
				p.reason = cmp.Or(p.reason, model.ReasonUnmuted)
			}
		case s.resolved:
			handedOver = true
		case ackEnd.After(after), sawStop && began.After(after): // the alert has fired again
			p.stopped, p.reason = true, cmp.Or(p.reason, model.ReasonNewAlerts)
		default:
			return pause{}
		}
	}
	p.stopped = sawStop || p.stopped && (p.reason != model.ReasonNone || !handedOver)
	return p
}

// wasSuppressed reports whether a silence or an inhibition of the alert has ended after the given
// time. The inhibitor remembers a resolved source for a few minutes only.
func (v *view) wasSuppressed(a *alert.Alert, after time.Time) bool {
	run := v.group.run
	// The time was rounded down to milliseconds, but the end of a source is not.
	if source, ok := run.inhibitor.Inhibits(a, after.Add(time.Millisecond)); ok && source.Resolved(v.asOf) {
		return true
	}
	return run.opts.Silences.Ended(a, after, v.now)
}

// remind is the filter of a receiver that escalates. It asks for a reminder if the timer has
// stopped since the last notification, and must run again.
func (d *delivery) remind(v *view, s Situation, base *model.Entry) Situation {
	if !d.group.escalates || !d.isFirstLine(v) || d.forwards() || s.Acked || len(s.Firing) == 0 {
		return s
	}
	_, asOf := recordedTimer(base)
	p := v.findPause(base.Must, asOf, &v.timer)
	s.Reminder, s.endedAckBy = cmp.Or(p.reason, s.Reminder), p.ackedBy
	return s
}

// reminderAnnotation is the annotation that tells the route's receiver why it is notified again.
const reminderAnnotation = "reminder"

// recordTimer prepares a message to the route's receiver: it sets the timer values to record, and
// explains a reminder.
func (d *delivery) recordTimer(v *view, s *Situation, out *outgoing) {
	if !d.group.escalates {
		return
	}
	t := d.group.timerAt(v, v.timer)
	if s.Reminder != model.ReasonNone {
		t.since = cmp.Or(t.since, millis(v.now))
	}
	switch s.Reminder {
	case model.ReasonAckEnded:
		annotate(out.message.Alerts, reminderAnnotation, s.endedAckBy+"'s acknowledgement ended.")
	case model.ReasonUnmuted:
		annotate(out.message.Alerts, reminderAnnotation, "This is no longer silenced, inhibited or muted.")
	default:
	}
	out.timerData = withTime(withTime(out.timerData, timerDatum, t.since), timerAsOfDatum, millis(v.now))
}
