package sim_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/service/why/timeline"
	"tocsin/httpapi/apitypes"
)

// checkPast compares the nodes' statements about the past with the logs.
func (n *shift) checkPast(nodes ...*machine) {
	n.awaitCalm()
	for _, m := range nodes {
		for _, a := range n.alerts {
			if !a.began.IsZero() {
				n.checkStory(m, a)
			}
		}
		n.checkReport(m)
		n.checkWhoIsOnCall(m)
	}
}

// awaitCalm waits until every node can know of all accepted notifications and expired silences.
func (n *shift) awaitCalm() {
	synctest.Wait() // a notification may be due at this instant
	for len(n.log(func(r *loggedRequest) bool { return r.accepted && time.Since(r.at) < settleTime })) > 0 ||
		slices.ContainsFunc(n.silences, func(s *shiftSilence) bool { return time.Since(s.until).Abs() < 2*settleTime }) {
		n.advance(settleTime)
		synctest.Wait()
	}
}

func isNear(a, b time.Time) bool { return a.Sub(b).Abs() <= settleTime }

// checkStory checks what why says about the latest firing of an alert.
func (n *shift) checkStory(m *machine, a *hostAlert) {
	answer := m.why("host", a.host)
	check := func(ok bool, format string, args ...any) {
		n.checked.statements++
		if !ok {
			n.fail("why %v: %s%s", a.firing(), fmt.Sprintf(format, args...), n.describeAnswer(m, &answer))
		}
	}
	ofGroup := n.log(func(r *loggedRequest) bool { return r.rule == a.rule })
	requests := slices.DeleteFunc(slices.Clone(ofGroup), func(r *loggedRequest) bool {
		return !slices.Contains(r.firing, a.firing()) && !slices.Contains(r.resolved, a.firing())
	})
	reached := slices.ContainsFunc(requests, func(r *loggedRequest) bool { return r.accepted && slices.Contains(r.firing, a.firing()) })
	acks := slices.DeleteFunc(slices.Clone(n.acks), func(ack shiftAck) bool { return !slices.Contains(ack.alerts, a.firing()) })
	// Only notifications are stored. A node that has started since the alert ended tells the story of
	// the whole group instead, if the alert was ever notified.
	forgotten := !a.fires() && n.restarted[m].After(a.ended)
	if forgotten && !reached {
		return
	}
	check(len(answer.Stories) > 0, "%s has no story", m.host.ip)
	var steps []timeline.Step
	notified := false
	for _, story := range answer.Stories {
		if slices.ContainsFunc(story.Steps, func(s timeline.Step) bool { return s.Kind == timeline.Over && a.began.Sub(s.At.Time) > settleTime }) {
			continue // an earlier firing, which took another route
		}
		check(story.State == n.stateOf(a), "the state should be %s", n.stateOf(a))
		check(!reached || !strings.HasPrefix(story.Verdict.Detail, "no "), "a receiver has accepted a notification")
		steps, notified = append(steps, story.Steps...), notified || story.Notified
	}
	// If an alert fires again before a receiver has learned of its end, that receiver still knows it,
	// and no record names it again.
	check(notified == reached || n.wasKnown(a), "notified should be %v", reached)

	// Nothing is false.
	for _, s := range steps {
		switch {
		case s.Receiver != "" && (s.Kind == timeline.Sent || s.Kind == timeline.Routed || s.Kind == timeline.Failed):
			// A failure concerns the whole group, because new alerts have to wait as well.
			candidates := ofGroup
			if !s.AboutGroup && s.Kind != timeline.Failed {
				candidates = slices.DeleteFunc(slices.Clone(ofGroup), func(r *loggedRequest) bool {
					return !slices.ContainsFunc(slices.Concat(r.firing, r.resolved), a.hasHost)
				})
			}
			check(slices.ContainsFunc(candidates, func(r *loggedRequest) bool {
				return isAbout(&s, r.endpoint) && r.accepted == (s.Kind != timeline.Failed) && isNear(r.at, s.At.Time)
			}), "the receiver has no record of %q at %.3f", s.Text, n.seconds(s.At.Time))
			if who := onCallFor.FindStringSubmatch(s.Text); who != nil {
				check(who[1] == s.Receiver && n.wasOnCall(who[1], post{who[2], a.rule}, s.At.Time, lateTolerance), "%q is false", s.Text)
			}
		case s.Kind == timeline.Acked:
			check(slices.ContainsFunc(n.acks, func(ack shiftAck) bool {
				return ack.isToldBy(&s) && isNear(ack.at, s.At.Time) && (slices.Contains(ack.alerts, a.firing()) || forgotten && ack.rule == a.rule)
			}), "%q is false", s.Text)
		case s.Silence != "":
			check(slices.ContainsFunc(n.silences, func(x *shiftSilence) bool { return x.id == s.Silence && (x.matches(a) || forgotten) }), "%q is false", s.Text)
		}
	}

	// Nothing is missing. A failure is listed only if it is the first in a row.
	for _, r := range requests {
		if r.accepted && slices.Contains(r.firing, a.firing()) {
			check(isOmitted(steps, r) || slices.ContainsFunc(steps, func(s timeline.Step) bool {
				return s.Kind == timeline.Sent && isAbout(&s, r.endpoint) && isNear(r.at, s.At.Time)
			}), "this notification is missing:\n%s", n.describe(r))
		} else if !r.accepted && slices.Contains(r.firing, a.firing()) && time.Since(r.at) > shiftInterval {
			check(slices.ContainsFunc(steps, func(s timeline.Step) bool {
				tellsOfFailure := s.Kind == timeline.Failed || strings.Contains(s.Note, "after a failed attempt") && s.At.After(r.at)
				return (s.Omitted > 0 || tellsOfFailure && isAbout(&s, r.endpoint)) && s.At.Sub(r.at) < shiftInterval
			}), "this failure is missing:\n%s", n.describe(r))
		}
	}
	for _, ack := range acks {
		check(slices.ContainsFunc(steps, func(s timeline.Step) bool { return s.Kind == timeline.Acked && ack.isToldBy(&s) }), "the acknowledgement by %s is missing", ack.by)
	}
}

// wasKnown reports whether some integration still knew an earlier firing of an alert when the latest
// one began.
func (n *shift) wasKnown(a *hostAlert) bool {
	known := make(map[endpoint]bool)
	for _, r := range n.log(func(r *loggedRequest) bool { return r.rule == a.rule && r.accepted && r.at.Before(a.began) }) {
		known[r.endpoint] = slices.ContainsFunc(r.firing, a.hasHost)
	}
	return slices.Contains(slices.Collect(maps.Values(known)), true)
}

func (ack *shiftAck) isToldBy(s *timeline.Step) bool {
	return s.Note == ack.comment && strings.Contains(s.Text, ack.by)
}

// isOmitted reports whether a request is in the part of a long story that one step stands for.
func isOmitted(steps []timeline.Step, r *loggedRequest) bool {
	i := slices.IndexFunc(steps, func(s timeline.Step) bool { return s.Omitted > 0 })
	if i < 0 || steps[i].At.Sub(r.at) > settleTime {
		return false
	}
	return !slices.ContainsFunc(steps[i:], func(s timeline.Step) bool { return s.Delivery != 0 && r.at.Sub(s.At.Time) > settleTime })
}

// checkReport checks what the report, and so the History view, says about each rule.
func (n *shift) checkReport(m *machine) {
	var report apitypes.Report
	m.call("GET", "/api/tocsin/v1/report", nil, &report)
	n.checkReportedShifts(m, &report)
	for rule := range shiftRules {
		others := func(e apitypes.ReportEntry) bool { return e.Rule != rule }
		entries := slices.DeleteFunc(slices.Concat(report.Firing.Entries, report.Past.Entries, report.Other.Entries), others)
		check := func(ok bool, format string, args ...any) {
			n.checked.statements++
			if !ok {
				n.fail("the report of %s about %s: %s\n%+v", m.host.ip, rule, fmt.Sprintf(format, args...), entries)
			}
		}
		fires := slices.ContainsFunc(n.alerts, func(a *hostAlert) bool { return a.rule == rule && a.fires() })
		check(fires == (len(slices.DeleteFunc(slices.Clone(report.Firing.Entries), others)) > 0), "firing should be %v", fires)

		var count int
		var escalatedTo, ackedBy []string
		for _, e := range entries {
			count, escalatedTo, ackedBy = count+e.Notifications, append(escalatedTo, e.EscalatedTo...), append(ackedBy, e.AcknowledgedBy...)
		}
		sent := n.log(func(r *loggedRequest) bool { return r.rule == rule && r.accepted && len(r.firing) > 0 })
		least, most := countNotifications(sent)
		check(least <= count && count <= most, "it counts %d notifications, but the receivers got %d to %d", count, least, most)
		for _, e := range shiftEndpoints {
			must := slices.ContainsFunc(sent, func(r *loggedRequest) bool { return r.endpoint == e && n.isEscalation(r) })
			// A member who has just moved from one rotation to the other may be notified for either.
			may := must || rule == rotatedRule && slices.Contains(rosterMembers, e.receiver) && slices.ContainsFunc(sent, func(r *loggedRequest) bool {
				return r.endpoint == e && n.wasOnCall(e.receiver, post{"db", rule}, r.at, lateTolerance)
			})
			listed := slices.Contains(escalatedTo, e.receiver)
			check(listed == must || listed == may, "escalated to %s should be %v", e.receiver, must)
		}
		for _, by := range ackedBy {
			check(slices.ContainsFunc(n.acks, func(ack shiftAck) bool { return ack.by == by && ack.rule == rule }), "%s did not acknowledge it", by)
		}
		// An entry for one run also names an acknowledgement that was no answer. One for several runs does not.
		isMentioned := slices.ContainsFunc(entries, func(e apitypes.ReportEntry) bool { return e.Runs > 1 || strings.Contains(e.Detail, "acknowledged by ") })
		for _, ack := range n.acks {
			if !slices.ContainsFunc(sent, func(r *loggedRequest) bool { return slices.Contains(r.firing, ack.alerts[0]) }) {
				continue // the report omits runs without a record
			}
			later := n.log(func(r *loggedRequest) bool { return r.rule == rule && len(r.firing) > 0 && r.at.After(ack.at) })
			isAnswer := !ack.isUndone && len(later) == 0
			check(len(ackedBy) > 0 || !isAnswer && isMentioned, "the acknowledgement by %s is missing", ack.by)
		}
	}
}

// isEscalation reports whether only an escalation can have led to a request.
func (n *shift) isEscalation(r *loggedRequest) bool {
	switch r.receiver {
	case "leads", "boss", "ann-phone":
		return true
	case "team", "sms":
		return false
	default:
		return r.rule == rotatedRule && !n.wasOnCall(r.receiver, post{"ops", r.rule}, r.at, lateTolerance)
	}
}

// countNotifications returns the possible number of notifications behind some accepted requests.
// Requests to the two integrations of team are one notification if they arrive together, and may be
// one if an integration was delayed.
func countNotifications(sent []*loggedRequest) (least, most int) {
	var slack, webhook, together int
	for _, r := range sent {
		switch r.endpoint {
		case shiftEndpoints[0]:
			slack++
		case shiftEndpoints[1]:
			webhook++
			if slices.ContainsFunc(sent, func(x *loggedRequest) bool { return x.endpoint == shiftEndpoints[0] && isNear(x.at, r.at) }) {
				together++
			}
		}
	}
	return len(sent) - min(slack, webhook), len(sent) - together
}
