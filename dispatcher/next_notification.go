package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Outlook describes the last notification of one integration of a group, and predicts the next,
// assuming that nothing changes.
type Outlook struct {
	// Integration is the identity within the receiver, and Key is the ledger key.
	Integration string
	Key         model.DeliveryKey
	// Rotation is set if the integration belongs to the member who is on call for the route's
	// receiver. It is then the name of that receiver.
	Rotation string
	// Last is when the last message was delivered, or zero. Notified is set if the receiver knows
	// of a firing alert.
	Last     time.Time
	Notified bool
	// Known holds the alerts that the receiver certainly knows as firing.
	Known model.AlertSet
	// Partner describes the role of the partner cluster.
	Partner PartnerOutlook
	// ForwardTTL is how long forwarded alerts fire at the target, or 0 if the integration does not
	// forward.
	ForwardTTL time.Duration
	// Failures counts the failed attempts since the last delivered message. Sending is set while a
	// send is in flight; Node is then the sender, and SendingSince is the start of the send.
	Failures     int
	Sending      bool
	Node         model.NodeID
	SendingSince time.Time
	// Next is when the next message is due, or zero if none is expected. Reason is why it will be
	// sent.
	Next   time.Time
	Reason model.Reason
	// Opens is set if the next message is an escalation or a fallback, and not a sequel to one.
	Opens bool
	// Handover is set if the next message goes to a member who takes over the group from another.
	// OnCallOnly is set for a member of the route's own rotation who was not escalated to.
	Handover, OnCallOnly bool
	// Limit is set while a message waits for the receiver's rate limit. Next is then unknown.
	Limit *config.Limit
	// MayWait is set if the next message is subject to that limit, and so may be later than Next.
	MayWait bool
}

// Outlook returns the outlook for each integration of the group's receiver, in the order of the
// configuration. For a rotation, those of the member on call follow. It uses the same functions that
// decide what is sent.
func (d *Dispatcher) Outlook(v *GroupView) []Outlook {
	if v.group == nil || len(v.group.deliveries) == 0 {
		return nil
	}
	f := d.newForecast(v)
	all := f.stageOutlooks(nil)
	if s := f.memberOnCall(); s != nil {
		for _, o := range f.stageOutlooks(s) {
			o.Rotation = v.Receiver
			all = append(all, o)
		}
	}
	return all
}

// memberOnCall returns the stage of the member who is on call for the route's receiver, or nil.
func (f *forecast) memberOnCall() *escalation.Stage {
	g := f.group
	if g.run.setup.Extensions.Receivers[g.route.Receiver].Rotation == nil {
		return nil
	}
	member := g.run.shiftAt(g.route.Receiver, f.now).Member
	if i := slices.IndexFunc(g.stages, func(s escalation.Stage) bool { return s.Receiver == member }); i >= 0 {
		return &g.stages[i]
	}
	return nil
}

// Escalation is the outlook for one stage of a group.
type Escalation struct {
	Stage escalation.Stage
	// Trigger is the trigger that will hold first if nothing changes, or nil if none will.
	Trigger  *escalation.Trigger
	Outlooks []Outlook
}

// Escalations returns the outlook for each stage of the group, except for the one that Outlook covers.
func (d *Dispatcher) Escalations(v *GroupView) []Escalation {
	if v.group == nil || len(v.group.stages) == 0 {
		return nil
	}
	f := d.newForecast(v)
	all, onCall := make([]Escalation, 0, len(v.group.stages)), f.memberOnCall()
	for i := range v.group.stages {
		s := &v.group.stages[i]
		if s == onCall {
			continue
		}
		e := Escalation{Stage: *s, Outlooks: f.stageOutlooks(s)}
		if o := f.openings[s]; !o.At.IsZero() {
			e.Trigger = &o.Trigger
		}
		all = append(all, e)
	}
	return all
}

func (d *Dispatcher) newForecast(v *GroupView) *forecast {
	g := v.group
	f := &forecast{group: g, records: g.records(), now: d.opts.Now(), monoNow: time.Now()}
	f.tick, f.asOf = f.now, d.liveness.asOf(v.mode, f.now)
	if at, ok := d.schedule.due(&g.tickSlot); ok {
		f.tick = later(f.now, f.now.Add(time.Until(at)))
	}
	if len(g.stages) > 0 {
		f.predictOpenings()
	}
	f.predictEarlyTick()
	return f
}

// predictEarlyTick finds the first end of a silence that makes the group tick early; see onUnblock.
// That tick serves every integration, not only the one that lacks an alert, and moves the later ticks.
func (f *forecast) predictEarlyTick() {
	current := f.viewAt(f.now)
	for _, end := range f.silenceEnds() {
		at := end.Add(f.group.route.GroupWait)
		if !at.After(f.now) || !at.Before(f.tickFrom(end)) || !f.ticksEarly(f.viewAt(at), current.muted) {
			continue
		}
		if at.Before(f.tick) && len(f.group.stages) > 0 { // the escalation timer may start sooner, too
			f.tick, f.views, f.extraTicks = at, nil, nil
			f.predictOpenings()
		}
		f.extraTicks = append(f.extraTicks, at)
		slices.SortFunc(f.extraTicks, time.Time.Compare)
		return
	}
}

// silenceEnds returns the ends of the silences that mute the group's alerts now, in ascending order.
func (f *forecast) silenceEnds() (all []time.Time) {
	_, blockers := f.viewAt(f.now).blockers()
	for b := range blockers {
		if b.silence != "" {
			all = append(all, f.group.opts.Silences.EndsAt(b.silence))
		}
	}
	slices.SortFunc(all, time.Time.Compare)
	return all
}

// predictOpenings finds when the escalation timer starts, and when each stage opens.
func (f *forecast) predictOpenings() {
	g := f.group
	if at := g.nextOpening(); !at.IsZero() { // the group ticks then, even if its alerts have changed
		f.tick = earlier(f.tick, later(f.now, f.wall(at)))
	}
	f.timer = g.lastTimer()
	v := f.viewAt(f.tick)
	f.timer = v.timer
	if g.escalates && !f.timer.Running() {
		if resumed := f.firstWithTimer(); resumed != nil {
			v, f.timer = resumed, resumed.timer
		}
	}
	f.openings, f.reopenings = make(map[*escalation.Stage]escalation.Opening), make(map[*escalation.Stage]time.Time)
	handover := v.shifts.NextHandover()
	if !handover.IsZero() {
		f.horizon = f.viewAt(handover).shifts.NextHandover()
	}
	policy := v.policy()
	policy.Timer = f.timer
	for i := range g.stages {
		s := &g.stages[i]
		o, known := policy.Opening(s, v.firing), v.tick
		if (s.DependsOnShift() || v.shifts.WatchedBy(s)) && (o.At.IsZero() || !f.wall(o.At).Before(handover)) {
			next := f.viewAt(handover)
			o, known = next.policy().Opening(s, next.firing), next.tick
		} else if s.DependsOnShift() {
			f.predictReopening(s, f.viewAt(handover))
		}
		if !o.At.IsZero() {
			o.At = later(o.At, known) // the group does not know of the opening any sooner
			f.extraTicks = append(f.extraTicks, f.wall(o.At))
		}
		f.openings[&g.stages[i]] = o
	}
	// Each handover before the next repeat moves the ticks.
	const maxHandovers = 100
	for at, n := f.viewAt(f.tick).shifts.NextHandover(), 0; !at.IsZero() && n < maxHandovers; n++ {
		if f.extraTicks = append(f.extraTicks, at); at.Sub(f.tick) > g.route.RepeatInterval {
			break
		}
		at = g.shiftsAt(at).NextHandover()
	}
	slices.SortFunc(f.extraTicks, time.Time.Compare)
}

// predictReopening finds when a stage that opens in this shift opens again in the next, which begins
// with the view next. A member's own steps start over then, even if that member stays on call.
func (f *forecast) predictReopening(s *escalation.Stage, next *view) {
	if o := next.policy().Opening(s, next.firing); o.At.After(next.tick) {
		f.reopenings[s], f.extraTicks = f.wall(o.At), append(f.extraTicks, f.wall(o.At))
	}
}

// firstWithTimer returns the view of the first tick at which the escalation timer runs, or nil.
func (f *forecast) firstWithTimer() *view {
	for _, at := range f.candidateTimes(&model.Entry{}) {
		isDue := func(d *delivery) bool {
			return d.isFirstLine(f.viewAt(at)) && f.predict(new(Outlook), d, new(f.baseOf(d)), at, false)
		}
		if v := f.viewAt(at); v.timer.Running() && (f.isTick(at) || slices.ContainsFunc(f.group.deliveries, isDue)) {
			return v
		}
	}
	return nil
}

// wall converts a monotonic time to the wall clock.
func (f *forecast) wall(at time.Time) time.Time { return f.now.Add(at.Sub(f.monoNow)) }

// stageOutlooks returns the outlooks of stage s, or those of the route's receiver if s is nil.
func (f *forecast) stageOutlooks(s *escalation.Stage) (all []Outlook) {
	pausedUntil := f.group.dispatcher.PausedUntil()
	for _, d := range f.group.deliveries {
		if d.stage != s {
			continue
		}
		o := f.outlook(d)
		if !o.Next.IsZero() {
			o.Next = later(o.Next, pausedUntil)
		}
		all = append(all, o)
	}
	return all
}

// forecast predicts the next message of a group. It assumes that the alerts do not change. A
// message can then become due only at a few times, and forecast checks each of them: the next tick,
// the next repeat, and the end of a silence, an acknowledgement or a time interval.
type forecast struct {
	group   *group
	records []*alert.Record
	// now is the time of the forecast, and tick is the group's next tick. Both are on the wall
	// clock.
	now, tick time.Time
	// monoNow is the time of the forecast on the monotonic clock.
	monoNow time.Time
	// timer is the escalation timer, which may start in the future. openings says when each stage
	// opens. extraTicks lists the future openings and the first early tick on the wall clock, in
	// ascending order. The group ticks at each of them, and counts its interval from there.
	timer      escalation.Timer
	openings   map[*escalation.Stage]escalation.Opening
	extraTicks []time.Time
	// reopenings says when a stage opens again after the next handover, on the wall clock.
	reopenings map[*escalation.Stage]time.Time
	// horizon is the handover after the next, or zero. Nothing that depends on who is on call is
	// predicted from then on.
	horizon time.Time
	// asOf is the time at which timeouts and inhibition are evaluated.
	asOf time.Time
	// views caches the results of viewAt.
	views []*view
}

// baseOf returns what the receiver of d knows.
func (f *forecast) baseOf(d *delivery) model.Entry {
	base := d.group.withoutImported(d.knownEntry())
	if len(d.group.formerKeys()) > 0 {
		base = d.withInherited(f.viewAt(f.now), base)
	}
	return base
}

// isForMessage reports whether c is the claim for a message, and not only for an update of the ledger.
func isForMessage(c *model.Claim, sendResolved bool) bool {
	return c != nil && c.Reason != model.ReasonNone && (len(c.Firing) > 0 || sendResolved)
}

func (f *forecast) outlook(d *delivery) Outlook {
	base := f.baseOf(d)
	o := Outlook{
		Integration: d.key.Integration, Key: d.key, Notified: len(base.Must) > 0,
		Known: base.Must, Failures: int(base.Attempt), Sending: isForMessage(base.Claim, d.integration.SendResolved()),
		ForwardTTL: d.forwardTTL(), Partner: d.partnerOutlook(&base),
	}
	o.OnCallOnly = d.stage.IsMember() && !escalation.WasEscalated(&base)
	if o.Sending {
		o.Node, o.SendingSince = base.Claim.Node, model.AtMillis(base.Claim.GrantedStamp).Time
	} else if began, ok := d.dispatcher.longSends.startOf(d); ok { // without a quorum there is no claim
		o.Sending, o.Node, o.SendingSince = true, d.opts.Node, f.now.Add(began.Sub(f.monoNow))
	}
	if base.Stamp > 0 {
		o.Last = time.UnixMilli(int64(base.Stamp)).UTC()
	}
	if d.limited.Load() {
		o.Limit = d.rateLimiter.limit
		return o
	}
	if (d.pending.Load() || o.Partner.Due) && f.predict(&o, d, &base, f.now, true) {
		return o
	}
	times := f.candidateTimes(&base)
	if opens := f.openings[d.stage].At; !opens.IsZero() {
		times = append(times, f.wall(opens))
		if again, ok := f.reopenings[d.stage]; ok {
			times = append(times, again)
		}
		slices.SortFunc(times, time.Time.Compare)
	}
	for _, at := range times {
		if d.stage != nil && d.stage.DependsOnShift() && !at.Before(f.horizon) || f.predict(&o, d, &base, at, f.isTick(at)) {
			break
		}
	}
	return o
}

// predict reports whether a message would be due at the given time, and if so describes it in o. If
// ticks is false, the group ticks then only for an alert that was never notified.
func (f *forecast) predict(o *Outlook, d *delivery, base *model.Entry, at time.Time, ticks bool) bool {
	v := f.viewAt(at)
	s := d.situation(v, base, false, nil)
	s.Now = millis(at)
	if len(s.Firing) == 0 && !s.SendResolved {
		return false // only the ledger is updated
	}
	if !ticks && (!v.hasNeverNotified(s.Firing, base) || !d.isFirstLine(v) && !f.ticksEarly(v, v.firing)) {
		return false
	}
	if o.Reason = due.NeedsUpdate(base, s); o.Reason == model.ReasonNone {
		return false
	}
	reminds := s.Reminder != model.ReasonNone
	o.Next, o.Opens = later(at, time.UnixMilli(int64(base.NotBefore))), !d.isFirstLine(v) && reminds
	o.Handover = d.stage != nil && d.isFirstLine(v) && len(s.Firing) > 0 && !s.Acked &&
		(o.Reason == model.ReasonHandover || d.takesOver(v, base) || !d.isFirstLine(f.viewAt(f.now)))
	o.MayWait = d.rateLimiter != nil && d.rateLimiter.applies(v, s.Firing, base.Must)
	// The ledger delays a message that follows the last one too closely, as after a late retry.
	if e := d.knownEntry(); e.IsOpen() && e.Stamp <= millis(f.now) {
		o.Next = later(o.Next, (e.Stamp + model.Millis(d.minGap(o.Reason, reminds))).Time())
	}
	// A message that has to wait beyond a handover may not be due any longer.
	if handover := v.shifts.NextHandover(); d.stage != nil && d.stage.DependsOnShift() && !o.Next.Before(handover) {
		o.Next, o.Reason, o.Opens, o.Handover, o.MayWait = time.Time{}, model.ReasonNone, false, false, false
		return f.predict(o, d, base, handover, true)
	}
	return true
}

// ticksEarly reports whether the group ticks for one of the given alerts, if it is unmuted at the
// time of v. An alert that only an escalation lacks waits for the next regular tick.
func (f *forecast) ticksEarly(v *view, alerts model.AlertSet) bool {
	return slices.ContainsFunc(f.group.deliveries, func(d *delivery) bool {
		base := f.baseOf(d)
		return d.isFirstLine(v) && v.hasNeverNotified(d.situation(v, &base, false, nil).Firing.Intersect(alerts), &base)
	})
}

// viewAt returns the view that a tick at the given time would take.
func (f *forecast) viewAt(at time.Time) *view {
	i := slices.IndexFunc(f.views, func(v *view) bool { return v.now.Equal(at) })
	if i < 0 {
		m := f.group.run.newMuterAsOf(f.group.route, at, f.asOf)
		m.dryRun = true
		v := f.group.newView(f.recordsAt(at), f.monoNow.Add(at.Sub(f.now)), m)
		v.assumedTick = f.monoNow.Add(f.tick.Sub(f.now))
		i, f.views = len(f.views), append(f.views, v)
	}
	v := f.views[i]
	v.timer = v.policy().NextTimer(f.timer)
	return v
}

// recordsAt returns the alerts that are in the group at the given time. The next tick drops those
// that are resolved and muted, unless a receiver still waits for their resolution.
func (f *forecast) recordsAt(at time.Time) []*alert.Record {
	if !at.After(f.tick) {
		return f.records
	}
	v := f.viewAt(f.tick)
	dropped := v.endedMuted
	if len(dropped) == 0 {
		return f.records
	}
	for _, d := range f.group.deliveries {
		base := d.knownEntry()
		dropped = dropped.Minus(d.situation(v, &base, false, nil).Retain.Alerts)
	}
	return slices.DeleteFunc(slices.Clone(f.records), func(r *alert.Record) bool { return dropped.Has(r.Load().Hash) })
}

// candidateTimes returns the times at which a message may become due, in ascending order.
func (f *forecast) candidateTimes(base *model.Entry) []time.Time {
	rt := f.group.route
	repeat := time.UnixMilli(int64(base.Stamp)).Add(rt.RepeatInterval + time.Millisecond)
	all := []time.Time{f.unmutedFrom(f.tick), f.unmutedFrom(f.tickFrom(repeat))}
	v := f.viewAt(f.now)
	if end := v.ackedUntil(v.firing); !end.IsZero() {
		all = append(all, f.unmutedFrom(f.tickFrom(later(end, repeat))))
	}
	if at := v.shifts.NextHandover(); !at.IsZero() {
		all = append(all, f.unmutedFrom(at))
	}
	for _, end := range f.silenceEnds() {
		all = append(all, f.unmutedFrom(earlier(end.Add(rt.GroupWait), f.tickFrom(end))))
	}
	if f.group.escalates { // the end of any acknowledgement may cause a reminder
		ends := make(map[model.Millis]bool)
		for i := range v.alerts {
			if end := f.group.opts.Acks.Until(v.alerts[i].alert, f.now); !end.IsZero() && !ends[millis(end)] {
				ends[millis(end)], all = true, append(all, f.unmutedFrom(f.tickFrom(end)))
			}
		}
	}
	all = slices.DeleteFunc(all, time.Time.IsZero)
	for _, at := range all { // what does not cause an early tick waits for the next regular one
		all = append(all, f.tickFrom(at))
	}
	slices.SortFunc(all, time.Time.Compare)
	return slices.CompactFunc(all, time.Time.Equal)
}

// isTick reports whether the group ticks at the given time, even if nothing else happens.
func (f *forecast) isTick(at time.Time) bool { return f.tickFrom(at).Equal(at) }

// tickFrom returns the group's first tick at or after the given time. Of the early ticks for unmuted
// alerts, it counts only the one in extraTicks.
func (f *forecast) tickFrom(at time.Time) time.Time {
	every := f.group.route.GroupInterval
	regular := func(first time.Time) time.Time {
		return first.Add((max(0, at.Sub(first)) + every - 1) / every * every)
	}
	tick := regular(f.tick)
	for _, extra := range f.extraTicks {
		if extra.Before(tick) {
			tick = regular(extra)
		}
	}
	return tick
}

// unmutedFrom returns the earliest time, starting at the given one, at which no time interval mutes
// the route. It returns the zero time if that is more than a week later, or beyond calendarHorizon.
func (f *forecast) unmutedFrom(at time.Time) time.Time {
	until, ok := f.group.run.nextUnmuted(f.group.route, at, week)
	if !ok {
		return time.Time{}
	}
	return until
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
