package dispatcher_test

import (
	"fmt"
	"slices"
)

// extraMessages checks that each message of Tocsin is one of Alertmanager's, or has a cause. It returns the faults.
func (r *pagesResult) extraMessages(tally pagesTally) (faults []string) {
	unpaired := acceptedOf(r.alertmanager.received)
	for i, m := range r.tocsin.received {
		if !m.isAccepted() {
			continue
		}
		tally[totalMessages]++
		x := r.inContext(i)
		if x.repeatsAcknowledged() {
			faults = append(faults, fmt.Sprint("a repeat of acknowledged alerts: ", m))
		}
		// Each of Alertmanager's messages excuses only one. The keys may differ, because Tocsin continues incidents.
		j := slices.IndexFunc(unpaired, func(u pagedMessage) bool {
			return u.hasSenderOf(m) && u.service == m.service && (u.at-m.at).Abs() <= r.lag() && u.describeAlerts() == m.describeAlerts()
		})
		if j >= 0 {
			unpaired = slices.Delete(unpaired, j, j+1)
			tally[totalShared]++
		} else if cause := x.cause(); cause != "" {
			tally[cause]++
		} else {
			faults = append(faults, fmt.Sprint("an extra message has no cause: ", m))
		}
	}
	return faults
}

func acceptedOf(all []pagedMessage) []pagedMessage {
	return slices.DeleteFunc(slices.Clone(all), func(m pagedMessage) bool { return !m.isAccepted() })
}

// sentMessage is a message of Tocsin with those that came before it.
type sentMessage struct {
	*pagesResult
	m pagedMessage
	// before holds all earlier requests.
	before []pagedMessage
	// previous is the last accepted message of the same integration under the same key. It is zero if there is none.
	previous pagedMessage
}

// inContext returns Tocsin's ith request.
func (r *pagesResult) inContext(i int) sentMessage {
	x := sentMessage{pagesResult: r, m: r.tocsin.received[i], before: r.tocsin.received[:i]}
	x.previous = x.last(func(o pagedMessage) bool { return o.isAccepted() && x.isOwn(o) })
	return x
}

// isOwn reports whether o has the integration and the key of the message.
func (x sentMessage) isOwn(o pagedMessage) bool { return o.hasSenderOf(x.m) && o.key == x.m.key }

// last returns the last earlier request that matches. It is zero if there is none.
func (x sentMessage) last(matches func(pagedMessage) bool) pagedMessage {
	for _, o := range slices.Backward(x.before) {
		if matches(o) {
			return o
		}
	}
	return pagedMessage{}
}

// hasAlert reports whether the current firing of any listed alert passes the test.
func (x sentMessage) hasAlert(test func(plannedFiring) bool) bool {
	for name := range x.m.alerts {
		if f := x.firingAt(name, x.m.at); f.labels != nil && test(f) {
			return true
		}
	}
	return false
}

// repeatsAcknowledged reports whether the message only repeats the previous one, although its alerts are acknowledged.
// Alertmanager has no acknowledgements, so its own repeat is no excuse.
func (x sentMessage) repeatsAcknowledged() bool {
	isUnacked := func(f plannedFiring) bool {
		return !x.m.fires(f.name()) || !x.isAcked(f, x.m.at) || !x.isAcked(f, x.m.at-x.lag())
	}
	return x.isRepeat() && !x.m.isCut && !x.hasAlert(isUnacked) && x.cause() == causeRepeat && x.lastEdit(x.m.at) < x.previous.at
}
