package sim_test

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// The delays of the escalation levels that are not rotations.
const (
	annToPhone  = 23 * time.Second
	dbToLeads   = 25 * time.Second
	teamToLeads = 33 * time.Second
	teamToBoss  = 58 * time.Second
)

// respondPromptly starts a new group, and acknowledges or silences its first notification. The
// second alert joins before the next tick, so no tick sees the escalation timer stopped. Independent
// actions rarely meet in this order.
func (n *shift) respondPromptly() {
	rule := oneOf(n.multiSite, []string{"DiskFull", "Lagging", "QueueLong"})
	group := n.alertsOf(rule)
	if slices.ContainsFunc(group, (*hostAlert).fires) {
		return
	}
	n.toggle(group[0])
	n.advance(shiftGroupWait + time.Second)
	if n.stateOf(group[0]) != "firing" {
		return
	}
	respond := oneOf(n.multiSite, []func(label, value string){n.acknowledgeMatching, n.silenceMatching})
	respond("host", group[0].host)
	n.advance(shiftInterval / 2)
	n.toggle(group[1])
}

func (n *shift) alertsOf(rule string) []*hostAlert {
	return slices.DeleteFunc(slices.Clone(n.alerts), func(a *hostAlert) bool { return a.rule != rule })
}

// flap lets an alert need attention again and again, each time for less than the first level's delay. In
// between, it is resolved or inhibited. Nobody responds, so it must reach both levels (I22). Another alert
// then follows after a short gap, and must get the full time.
func (n *shift) flap() {
	const firingTime, gapTime = 2 * shiftInterval, tickTime
	a := n.alertsOf("DiskFull")[0]
	interrupter := oneOf(n.multiSite, []*hostAlert{a, n.alertsOf("HostDown")[0]})
	began := time.Now()
	n.toggle(a)
	for n.stayQuiet(firingTime); time.Since(began) < shiftGroupWait+teamToBoss+tickTime; n.stayQuiet(firingTime) {
		n.toggle(interrupter)
		n.stayQuiet(gapTime)
		n.toggle(interrupter)
	}
	for _, level := range []string{"leads", "boss"} {
		if !slices.ContainsFunc(n.since(began, a.rule), func(r *loggedRequest) bool { return r.receiver == level && len(r.firing) > 0 }) {
			n.fail("I22: %s has flapped since %.3f, but %s was not notified", a.host, n.seconds(began), level)
		}
	}
	n.toggle(a)
	n.stayQuiet(gapTime + time.Second)
	other := n.alertsOf(a.rule)[1]
	n.toggle(other)
	n.stayQuiet(tickTime)
	n.toggle(other)
}

// timerModel is what the test knows about the escalation timer of a rule.
type timerModel struct {
	// waitingSince is when the levels began to count, or zero. lastRan is when the timer last ran.
	waitingSince, lastRan time.Time
	// stops holds the times at which the timer was seen stopped, oldest first. resets holds those of them
	// after which the levels must start over.
	stops, resets []time.Time
	// counts holds an entry for each time at which the timer was seen running, oldest first. countsFrom is the
	// earliest time from which the levels may count now, and lastCount has the last entry of each alert.
	counts     []count
	countsFrom time.Time
	lastCount  map[*hostAlert]count
}

// count says that at some time, the levels could count from no earlier than from.
type count struct{ at, from time.Time }

// recordCount notes that the given alerts keep the timer running. Those that were not away for longer than
// maxGap may resume their last count.
func (t *timerModel) recordCount(waiting []*hostAlert, maxGap time.Duration) {
	for _, a := range waiting {
		if last := t.lastCount[a]; time.Since(last.at) <= maxGap {
			t.countsFrom = model.MinTime(t.countsFrom, last.from)
		}
	}
	if t.lastCount == nil {
		t.lastCount = make(map[*hostAlert]count)
	}
	c := count{time.Now(), t.countsFrom}
	t.counts = append(t.counts, c)
	for _, a := range waiting {
		t.lastCount[a] = c
	}
}

// recordStoppedTimers notes which groups have no alert that waits for an acknowledgement. It must be
// called at least once a second.
func (n *shift) recordStoppedTimers() {
	now := time.Now()
	for rule := range shiftRules {
		t := n.timers[rule]
		if waiting := slices.DeleteFunc(n.alertsOf(rule), func(a *hostAlert) bool { return !n.keepsTimerRunning(a) }); len(waiting) > 0 {
			t.waitingSince, t.lastRan = cmp.Or(t.waitingSince, now), now
			t.recordCount(waiting, maxGap(rule))
		} else {
			t.stops = append(t.stops, now)
			t.countsFrom = now
			if n.startsOver(rule, &t) {
				t.waitingSince = time.Time{}
				t.resets = append(t.resets, now)
				t.lastCount = nil
			}
		}
		n.timers[rule] = t
	}
}

// maxGap returns the longest time after which an alert of a rule may resume its count.
func maxGap(rule string) time.Duration {
	if rule == rotatedRule {
		return opsToDB + tickTime
	}
	return teamToLeads + tickTime
}

// startsOver reports whether a stopped timer has been answered, or has been stopped for longer than the delay
// of the first level. Just after the start, an acknowledgement of only some alerts may precede the first tick.
func (n *shift) startsOver(rule string, t *timerModel) bool {
	return t.waitingSince.IsZero() || time.Since(t.lastRan) > maxGap(rule) || slices.ContainsFunc(n.acks, func(ack shiftAck) bool {
		return ack.rule == rule && (!ack.at.Before(t.lastRan) || ack.at.Sub(t.waitingSince) > tickTime)
	})
}

// keepsTimerRunning reports whether an alert needs an acknowledgement. One that has resolved without
// it counts until the next tick, because it passes the timer on to an alert that replaces it.
func (n *shift) keepsTimerRunning(a *hostAlert) bool {
	return !n.isAcked(a) && (n.stateOf(a) == "firing" || time.Since(a.ended) < tickTime)
}

// checkNoEarlyEscalation checks that a group's timer had run for the whole delay before each
// escalation (I22). It relies on the test's own actions only: why reads the dispatcher's timer, so it
// announces an early escalation correctly.
func (n *shift) checkNoEarlyEscalation() {
	// A level hears of resolved alerts even while the timer is stopped.
	for _, r := range n.log(func(r *loggedRequest) bool { return len(r.resolved) == 0 }) {
		delay := n.escalationDelay(r)
		isWithin := func(d time.Duration) func(time.Time) bool {
			return func(t time.Time) bool { return settleTime < r.at.Sub(t) && r.at.Sub(t) < d }
		}
		t := n.timers[r.rule]
		if i := slices.IndexFunc(t.resets, isWithin(delay)); i >= 0 {
			n.fail("I22: the levels started over at %.3f, less than %v before this escalation:\n%s", n.seconds(t.resets[i]), delay, n.describe(r))
		}
		near := slices.DeleteFunc(slices.Clone(t.counts), func(c count) bool { return r.at.Sub(c.at).Abs() > settleTime+time.Second })
		if len(near) > 0 && !slices.ContainsFunc(near, func(c count) bool { return r.at.Sub(c.from) >= delay }) && delay > 0 {
			n.fail("I22: no alert has waited since before %.3f, less than %v before this escalation:\n%s", n.seconds(near[0].from), delay, n.describe(r))
		}
		staysStopped := slices.ContainsFunc(t.stops, func(at time.Time) bool { return !at.Before(r.at) && at.Sub(r.at) < time.Second })
		if delay > 0 && staysStopped && slices.ContainsFunc(t.stops, isWithin(settleTime+time.Second)) {
			n.fail("I22: the timer was stopped during this escalation:\n%s", n.describe(r))
		}
	}
}

// escalationDelay returns the shortest delay with which a request's rule reaches its receiver, or 0
// if that receiver can be notified without an escalation.
func (n *shift) escalationDelay(r *loggedRequest) time.Duration {
	switch r.receiver {
	case "ann-phone":
		return annToPhone
	case "boss":
		return teamToBoss
	case "leads":
		if r.rule == rotatedRule || n.routesSince(r.rule, r.at)[0] == "moved" {
			return dbToLeads
		}
		return teamToLeads
	case "db":
		if r.rule == rotatedRule {
			return opsToDB
		}
	}
	return 0
}
