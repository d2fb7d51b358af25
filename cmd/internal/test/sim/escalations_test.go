package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestEscalations checks I22 with two alerts, of which only one is acknowledged before the fault.
func TestEscalations(t *testing.T) {
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		s := newHomeSite(sim, fmt.Sprintf("receivers: {team: {escalate: [{after: %s, to: other}]}}", gateTime))
		s.startAll()
		sim.rules = []*alertRule{{name: "acked", region: "x"}, {name: "ignored", region: "x"}}
		sim.toggle(sim.rules[0])
		sim.toggle(sim.rules[1])
		due := time.Now().Add(gateTime)
		sim.advance(2*groupWait + sim.randomDuration(gateTime/2))
		oneOf(sim, s.machines).call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=acked"}}, nil)
		sim.advance(time.Second + sim.randomDuration(time.Until(due)-time.Second))
		quorum := s.injectFault()
		sim.advance(time.Until(due))
		if len(sim.received("other", "ignored", "firing")) > 0 {
			sim.violate("I22: the alert was escalated before the escalation was due")
		}
		if len(s.running()) == 0 {
			s.startAll()
		}
		sim.awaitNotification("I22", gateTime-groupInterval, "other", "ignored", "firing") // shorter than gateTime, so that a timer that restarted would miss it
		sim.advance(sim.randomDuration(gateTime))
		s.heal()
		if n := len(sim.received("other", "ignored", "firing")); quorum && n > 1 || len(sim.received("other", "acked", "firing")) > 0 {
			sim.violate("I22: the ignored alert was escalated %d times; want once with a quorum, and no escalation of the acknowledged alert", n)
		}
		sim.toggle(sim.rules[1])
		sim.awaitNotification("I22", forwardTime, "other", "ignored", "resolved")
	})
}

// TestEscalationsStartOver checks I22 for a group that was escalated, and then acknowledged or
// silenced. A fault strikes shortly before or after that ends.
func TestEscalationsStartOver(t *testing.T) {
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		s := newHomeSite(sim, fmt.Sprintf("receivers: {team: {escalate: [{after: %s, to: other}]}}", gateTime))
		s.startAll()
		sim.rules = []*alertRule{{name: "paused", region: "x"}}
		sim.toggle(sim.rules[0])
		sim.awaitNotification("I22", 3*gateTime, "other", "paused", "firing")
		m, end := oneOf(sim, s.machines), time.Now().Add(time.Minute)
		if sim.rng.IntN(2) == 0 {
			m.call("POST", "/api/tocsin/v1/acks", map[string]any{"by": "ann", "matchers": []string{"alertname=paused"}, "ttl_seconds": 60}, nil)
		} else {
			m.call("POST", "/api/v2/silences", map[string]any{
				"createdBy": "ann", "comment": "patching", "startsAt": time.Now(), "endsAt": end,
				"matchers": []any{map[string]any{"name": "alertname", "value": "paused", "isRegex": false}},
			}, nil)
		}
		sim.advance(time.Until(end) - 2*groupInterval + sim.randomDuration(4*groupInterval))
		quorum := s.injectFault()
		if len(s.running()) == 0 {
			s.startAll()
		}
		// A node whose clock is ahead sees the end early, so the step counts from the reminder.
		began := time.Now()
		for len(sim.received("other", "paused", "firing")) < 2 {
			sim.advance(time.Second)
			if time.Since(began) > 4*gateTime {
				sim.violate("I22: the group was not escalated again")
			}
		}
		team, second := sim.received("team", "paused", "firing"), sim.received("other", "paused", "firing")[1]
		if len(team) < 2 || !team[1].At.Before(second.At) {
			sim.violate("I22: the group was escalated again before the first receiver was reminded")
		}
		if due := slices.MinFunc([]time.Time{end, team[1].At.Add(-groupInterval)}, time.Time.Compare).Add(gateTime); second.At.Before(due) {
			sim.violate("I22: the second escalation came %v early", due.Sub(second.At))
		}
		sim.advance(gateTime)
		if reminders, escalations := len(sim.received("team", "paused", "firing"))-1, len(sim.received("other", "paused", "firing"))-1; quorum && reminders+escalations > 2 {
			sim.violate("I22: got %d reminders and %d further escalations; want one of each with a quorum", reminders, escalations)
		}
	})
}

// TestResendsMoveNoEscalation checks I22 and I35 while people ask for resends before, during and after a fault.
func TestResendsMoveNoEscalation(t *testing.T) {
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		s := newHomeSite(sim, fmt.Sprintf("receivers: {team: {escalate: [{after: %s, to: other}]}}", gateTime))
		s.startAll()
		sim.rules = []*alertRule{{name: "resent", region: "x"}}
		sim.toggle(sim.rules[0])
		due := time.Now().Add(gateTime)
		request := `{"by":"ann","matchers":["alertname=resent"],"receiver":"team"}`
		// A timer that restarted with this resend would miss the deadline below.
		sim.advance(gateTime - 2*time.Second - sim.randomDuration(2*time.Second))
		if w := callAPI(oneOf(sim, s.machines).node, "POST", adminPath+"/resends", request); len(sim.received("team", "resent", "firing")) != 2 {
			sim.violate("I35: the resend did not arrive once: %d %s", w.Code, w.Body)
		}
		quorum := s.injectFault()
		sim.advance(time.Until(due))
		if len(sim.received("other", "resent", "firing")) > 0 {
			sim.violate("I22: the alert was escalated before the escalation was due")
		}
		if len(s.running()) == 0 {
			s.startAll()
		}
		sim.awaitNotification("I22", gateTime-groupInterval, "other", "resent", "firing")
		callAPI(oneOf(sim, s.running()).node, "POST", adminPath+"/resends", request)
		s.heal()
		callAPI(oneOf(sim, s.machines).node, "POST", adminPath+"/resends", request)
		sim.advance(2 * gateTime)
		if n := len(sim.received("other", "resent", "firing")); quorum && n > 1 {
			sim.violate("I22: the alert was escalated %d times; want once with a quorum", n)
		}
		sim.toggle(sim.rules[0])
		sim.awaitNotification("I22", forwardTime, "other", "resent", "resolved")
	})
}
