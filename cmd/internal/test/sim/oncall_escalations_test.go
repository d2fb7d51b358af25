package sim_test

import (
	"slices"
	"time"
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

// recordStoppedTimers notes which groups have no alert that waits for an acknowledgement. It must be
// called at least once a second.
func (n *shift) recordStoppedTimers() {
	for rule := range shiftRules {
		if !slices.ContainsFunc(n.alertsOf(rule), n.keepsTimerRunning) {
			n.timerStopped[rule] = append(n.timerStopped[rule], time.Now())
		}
	}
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
		for _, stopped := range slices.Backward(n.timerStopped[r.rule]) {
			if ran := r.at.Sub(stopped); settleTime < ran && ran < delay {
				n.fail("I22: the timer was stopped at %.3f, less than %v before this escalation:\n%s", n.seconds(stopped), delay, n.describe(r))
			}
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
