package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Outlook is what one integration of a group was notified of, and when it is notified next
// if nothing changes until then.
type Outlook struct {
	// Integration is its identity within the receiver, Key the ledger's name for it.
	Integration string
	Key         model.DeliveryKey
	// Last is when the last message arrived; zero if none did. Notified: the receiver
	// knows of something that fires.
	Last     time.Time
	Notified bool
	// Told are the alerts that it was certainly notified of as firing.
	Told model.AlertSet
	// Partner is the part of the partner cluster.
	Partner PartnerOutlook
	// Valid is how long forwarded alerts fire at the target; 0 unless it forwards.
	Valid time.Duration
	// Failures counts the failed tries since then. Sending: Node has been sending since Began,
	// and has no result yet.
	Failures int
	Sending  bool
	Node     model.NodeID
	Began    time.Time
	// Next is when the next message is due, Reason why; the zero time if none is to come.
	Next   time.Time
	Reason model.Reason
	// Limit is the limit of the receiver while a message waits for it. Next is not known then.
	Limit *config.Limit
}

// Outlook returns one for each integration of the group's receiver, in the order of the
// configuration. It asks the same functions that decide what is sent.
func (d *Dispatcher) Outlook(v *GroupView) []Outlook {
	if v.group == nil || len(v.group.direct) == 0 {
		return nil
	}
	return d.forecast(v).ofStage(nil)
}

// Escalation is the outlook of a further receiver of a group.
type Escalation struct {
	Stage
	// Trigger is the first of its triggers to hold if nothing changes; nil if none will.
	Trigger  *Trigger
	Outlooks []Outlook
}

// Escalations returns one for each further receiver of the group.
func (d *Dispatcher) Escalations(v *GroupView) []Escalation {
	if v.group == nil || len(v.group.stages) == 0 {
		return nil
	}
	f := d.forecast(v)
	next := f.viewAt(f.tick)
	f.unacked = v.group.unackedAt(next)
	next.unacked = f.unacked
	all := make([]Escalation, len(v.group.stages))
	for i := range all {
		s := &v.group.stages[i]
		all[i].Stage, f.opens = *s, time.Time{}
		if at, why := s.opens(next, next.firing); !at.IsZero() {
			all[i].Trigger, f.opens = &why, f.now.Add(max(0, at.Sub(f.began)))
		}
		all[i].Outlooks = f.ofStage(s)
	}
	return all
}

func (d *Dispatcher) forecast(v *GroupView) *forecast {
	g := v.group
	f := &forecast{group: g, records: g.records(), now: d.opts.Now(), began: time.Now()}
	f.tick, f.asOf = f.now, d.sources.asOf(v.mode, f.now)
	if at, ok := d.schedule.due(&g.slot); ok {
		f.tick = later(f.now, f.now.Add(time.Until(at)))
	}
	return f
}

// ofStage returns the outlooks of a stage, or with nil those of the route's receiver.
func (f *forecast) ofStage(s *Stage) (all []Outlook) {
	held := f.group.epoch.core.HeldUntil()
	for _, to := range f.group.deliveries {
		if to.stage != s {
			continue
		}
		o := f.of(to)
		if !o.Next.IsZero() {
			o.Next = later(o.Next, held)
		}
		all = append(all, o)
	}
	return all
}

// forecast finds the next message of a group. It assumes that alerts stay as they are, and
// looks at the moments at which something becomes due by time alone: the next tick, the
// repeat interval, and the end of a silence, an acknowledgement or the time intervals.
type forecast struct {
	group   *group
	records []*alert.Record
	// now and tick, the group's next, are by the wall clock.
	now, tick time.Time
	// began is now by the monotonic clock.
	began time.Time
	// unacked are the counts at the next tick; opens is when the stage in question does.
	unacked unacked
	opens   time.Time
	// asOf is the time at which timeouts and inhibition are evaluated.
	asOf time.Time
	// views are those made so far, by their time.
	views []*view
}

func (f *forecast) of(d *delivery) Outlook {
	base := d.group.withoutImported(d.known())
	if len(d.group.formerKeys()) > 0 {
		base = d.withInherited(f.viewAt(f.now), base)
	}
	o := Outlook{
		Integration: d.key.Integration, Key: d.key, Notified: len(base.Must) > 0,
		Told: base.Must, Failures: int(base.Attempt), Sending: base.Claim != nil, Valid: d.forwardValid(), Partner: d.partnerOutlook(&base),
	}
	if o.Sending {
		o.Node, o.Began = base.Claim.Node, model.AtMillis(base.Claim.GrantedStamp).Time
	} else if began, ok := d.group.epoch.core.lasting.of(d); ok { // without a quorum there is no claim
		o.Sending, o.Node, o.Began = true, d.group.epoch.core.opts.Node, f.now.Add(began.Sub(f.began))
	}
	if base.Stamp > 0 {
		o.Last = time.UnixMilli(int64(base.Stamp)).UTC()
	}
	if d.limited.Load() {
		o.Limit = d.budget.limit
		return o
	}
	if d.pending.Load() || o.Partner.Due {
		if o.Reason = f.reason(d, &base, f.now); o.Reason != model.ReasonNone {
			o.Next = later(f.now, time.UnixMilli(int64(base.NotBefore)))
			return o
		}
	}
	for _, at := range f.moments(&base) {
		if o.Reason = f.reason(d, &base, at); o.Reason != model.ReasonNone {
			o.Next = at
			return o
		}
	}
	return o
}

// reason is why a message would be due at a tick at that time.
func (f *forecast) reason(d *delivery, base *model.Entry, at time.Time) model.Reason {
	v := f.viewAt(at)
	s := d.situation(v, false, base)
	s.Now = millis(at)
	if len(s.Firing) == 0 && !s.SendResolved {
		return model.ReasonNone // the ledger is told, and the receiver is not
	}
	return NeedsUpdate(base, s)
}

// viewAt is the group as a tick at that time would see it.
func (f *forecast) viewAt(at time.Time) *view {
	for _, v := range f.views {
		if v.now.Equal(at) {
			return v
		}
	}
	m := f.group.epoch.muterAsOf(f.group.route, at, f.asOf)
	m.quiet = true
	v := f.group.newView(f.records, f.began.Add(at.Sub(f.now)), m)
	v.unacked = f.unacked
	f.views = append(f.views, v)
	return v
}

// moments are the times at which something may become due, in order.
func (f *forecast) moments(base *model.Entry) []time.Time {
	rt := f.group.route
	repeat := time.UnixMilli(int64(base.Stamp)).Add(rt.RepeatInterval + time.Millisecond)
	all := []time.Time{f.open(f.tick), f.open(f.tickFrom(repeat))}
	if len(base.Must) == 0 {
		all = append(all, f.opens)
	}
	v := f.viewAt(f.now)
	if end := v.ackedUntil(v.firing); !end.IsZero() {
		all = append(all, f.open(f.tickFrom(later(end, repeat))))
	}
	silences := f.group.epoch.core.opts.Silences
	for b := range v.blockers() {
		if b.silence != "" {
			end := silences.EndsAt(b.silence)
			all = append(all, f.open(earlier(end.Add(rt.GroupWait), f.tickFrom(end))))
		}
	}
	all = slices.DeleteFunc(all, time.Time.IsZero)
	slices.SortFunc(all, time.Time.Compare)
	return all
}

// tickFrom is the group's first regular tick that is not before at.
func (f *forecast) tickFrom(at time.Time) time.Time {
	wait := at.Sub(f.tick)
	if wait <= 0 {
		return f.tick
	}
	every := f.group.route.GroupInterval
	return f.tick.Add((wait + every - 1) / every * every)
}

// open is at, or when the time intervals of the route stop to mute it after that; zero if
// they do not within a week.
func (f *forecast) open(at time.Time) time.Time {
	until, ok := f.group.epoch.openFrom(f.group.route, at, week)
	if !ok {
		return time.Time{}
	}
	return until
}

const week = 7 * 24 * time.Hour

// Muted returns the time intervals that mute the groups of a route now, and until when: the
// zero time if that is more than a week away.
func (d *Dispatcher) Muted(rt *route.Route) (by []string, until time.Time) {
	e := d.reading()
	if e == nil || rt == nil {
		return nil, time.Time{}
	}
	why, by := e.hours(rt, d.opts.Now())
	if why == notMuted {
		return nil, time.Time{}
	}
	until, _ = e.openFrom(rt, d.opts.Now(), week)
	return by, until
}
