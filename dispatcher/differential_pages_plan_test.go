package dispatcher_test

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// editPlan is the result of `tocsin config plan` right before an edit.
type editPlan struct {
	plan.Plan
	at            time.Duration
	running, next *config.Config
}

func (tc *testCluster) planEdit(k *acks, running, next *config.Config) editPlan {
	n, silencer := tc.nodes[0], silence.NewSilencer(tc.silences.view)
	acked := ack.NewIndex(func() ack.RecordView { return k }, slog.New(slog.DiscardHandler))
	return editPlan{at: time.Since(tc.t0), running: running, next: next, Plan: orPanic(plan.Compute(plan.Input{
		Old: running, New: next, Alerts: n.store.All(), Entries: tc.ledger.all(), Now: time.Now(),
		Silenced: func(a *alert.Alert, at time.Time) bool { return len(silencer.Mutes(a, at)) > 0 },
		Acked:    func(a *alert.Alert, at time.Time) bool { return !acked.Until(a, at).IsZero() },
		Sent:     func(string) []model.Delivery { return nil },
	}))}
}

// isFrom reports whether the message comes from the integration of c that a ledger key names.
func (m pagedMessage) isFrom(c *config.Config, key model.DeliveryKey) bool {
	return m.receiver == key.Receiver && slices.ContainsFunc(c.Integrations(key.Receiver), func(i *notify.Integration) bool {
		return i.Identity() == key.Integration && i.Index() == m.index
	})
}

// planFaults compares a plan with the messages that follow its edit.
func (r *pagesResult) planFaults(p editPlan, tally pagesTally) []string {
	tally[totalPlans]++
	return append(r.wrongNotifications(p, tally), r.wrongMissedEnds(p, tally)...)
}

// wrongNotifications checks the list of notifications that the edit causes.
func (r *pagesResult) wrongNotifications(p editPlan, tally pagesTally) (faults []string) {
	// A plan knows nothing of later events, so it holds only until the next one.
	from, until := r.calmAround(p.at)
	end := p.at + r.lag()
	follows := func(m pagedMessage) bool { return p.at <= m.at && m.at < min(end, until) && m.numFiring() > 0 }
	announces := func(n plan.Notification, m pagedMessage) bool {
		return m.isFrom(p.next, n.Key) && (r.maxAlerts > 0 || m.fires(n.Example.Get("alertname")))
	}
	for _, n := range p.Notifications {
		switch {
		case slices.ContainsFunc(r.tocsin.received, func(m pagedMessage) bool { return follows(m) && announces(n, m) }):
			tally[totalPlanned]++
		case until < end || r.outageAt(p.at) != nil:
			tally[totalUnplanned]++
		default:
			faults = append(faults, fmt.Sprintf("lists a notification that is not sent: %v for %v", n.Key, n.Example))
		}
	}
	// A plan omits what is due anyway, because of a recent event or a failure.
	hasFailed := slices.ContainsFunc(r.tocsin.received, func(m pagedMessage) bool { return !m.isAccepted() && from <= m.at && m.at < p.at })
	if p.at-from <= r.lag() || hasFailed || r.outageAt(p.at) != nil {
		return faults
	}
	for i, m := range r.tocsin.received {
		isListed := slices.ContainsFunc(p.Notifications, func(n plan.Notification) bool { return announces(n, m) })
		if follows(m) && !isListed && !r.inContext(i).hasOldNews() && !r.inContext(i).followsOldEnd(p.at) {
			faults = append(faults, fmt.Sprint("lacks a notification: ", m))
		}
	}
	return faults
}

// hasOldNews reports whether the message may be due for an alert that has ended, such as one whose end a time
// interval has held back. A plan is only about the alerts that fire.
func (x sentMessage) hasOldNews() bool {
	if x.m.isCut {
		return slices.ContainsFunc(x.firings, func(f plannedFiring) bool { return x.previous.at < f.ends && f.ends < x.m.at })
	}
	if !x.sendsResolved() { // the message lists no end, but may record that of an alert which was notified late
		last := x.last(func(o pagedMessage) bool { return o.isAccepted() && o.hasSenderOf(x.m) })
		if slices.ContainsFunc(x.firings, func(f plannedFiring) bool { return f.ends < last.at && last.at < f.next && last.fires(f.name()) }) {
			return true
		}
	}
	return x.hasAlert(func(f plannedFiring) bool { return f.ends < x.m.at && (x.reportsEnd(f) || x.reportsFiring(f)) })
}

// followsOldEnd reports whether the end of other alerts was unreported at the edit, or the edit has released it under the
// message's key or its integration's last one. The group then cannot continue its former key. A plan doesn't look at
// alerts that have ended.
func (x sentMessage) followsOldEnd(edit time.Duration) bool {
	former := x.last(func(o pagedMessage) bool { return o.at < edit && o.isAccepted() && o.hasSenderOf(x.m) })
	isUnreported := func(f plannedFiring) bool {
		told := x.last(func(o pagedMessage) bool {
			return o.at < edit && o.isAccepted() && o.hasSenderOf(x.m) && (o.fires(f.name()) || o.ends(f.name()))
		})
		return f.ends < edit && edit < f.next && told.fires(f.name()) && told.key == former.key && x.sendsResolved()
	}
	isReleased := func(o pagedMessage) bool {
		isBetween := edit <= o.at && o.at <= x.m.at
		return isBetween && o.numFiring() == 0 && o.hasSenderOf(x.m) && (o.key == x.m.key || o.key == former.key)
	}
	return x.m.key != former.key && (slices.ContainsFunc(x.firings, isUnreported) || slices.ContainsFunc(x.tocsin.received, isReleased))
}

// wrongMissedEnds checks the list of resolved notifications that would never be sent.
func (r *pagesResult) wrongMissedEnds(p editPlan, tally pagesTally) (faults []string) {
	isLastEdit := r.versions[len(r.versions)-1].since == p.at
	mayFail := r.rejection != 0 || slices.ContainsFunc(r.outages, func(o plannedOutage) bool { return o.to > p.at })
	if !isLastEdit || mayFail || !r.sendsResolved() || r.maxAlerts > 0 || r.byOwner {
		return nil // something else can decide whether an end arrives
	}
	for _, m := range r.lastMessages(p.at) {
		for _, f := range r.firings {
			if !f.covers(p.at) || !m.fires(f.name()) || p.at <= m.at+r.delay { // a send in flight is not recorded yet
				continue
			}
			ends := slices.DeleteFunc(acceptedOf(r.tocsin.received), func(o pagedMessage) bool { return o.at < p.at || !o.ends(f.name()) })
			i := slices.IndexFunc(p.MissedResolved, func(missed plan.MissedResolved) bool { return m.isFrom(p.running, missed.Key) })
			switch {
			case i < 0:
				if !slices.ContainsFunc(ends, func(o pagedMessage) bool { return o.hasSenderOf(m) || o.service == m.service }) {
					faults = append(faults, fmt.Sprintf("lacks an end that is never sent: %s of %v", f.name(), m))
				}
			case p.MissedResolved[i].Example.Get("alertname") != f.name():
			case slices.ContainsFunc(ends, func(o pagedMessage) bool { return o.isFrom(p.next, p.MissedResolved[i].Key) && o.key == m.key }):
				faults = append(faults, fmt.Sprintf("lists an end that is sent: %s of %v", f.name(), m))
			default:
				tally[totalMissedEnds]++
			}
		}
	}
	return faults
}

// lastMessages returns the last accepted message of each integration and key before an edit, if it came after the
// previous edit.
func (r *pagesResult) lastMessages(edit time.Duration) (last []pagedMessage) {
	for _, m := range acceptedOf(r.tocsin.received) {
		if r.lastEdit(edit-1) <= m.at && m.at < edit {
			last = append(slices.DeleteFunc(last, func(o pagedMessage) bool { return o.hasSenderOf(m) && o.key == m.key }), m)
		}
	}
	return last
}

// calmAround returns the times of the nearest other events before and after the given time.
func (s *pageScenario) calmAround(at time.Duration) (from, until time.Duration) {
	until = scenarioLength
	add := func(times ...time.Duration) {
		for _, t := range times {
			if t < at {
				from = max(from, t)
			} else if t > at {
				until = min(until, t)
			}
		}
	}
	for _, f := range s.firings {
		add(f.first, f.ends)
	}
	for _, p := range s.silences {
		add(p.starts, p.ends)
	}
	for _, o := range s.outages {
		add(o.from, o.to)
	}
	for _, v := range s.versions {
		add(v.since)
	}
	if s.versionAt(at-1).hasShifts() || s.versionAt(at).hasShifts() {
		add(at.Truncate(5*minute), at.Truncate(5*minute)+5*minute)
	}
	return from, until
}
