package sim_test

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// TestReturningNode checks I22 and I27 while nodes return with outdated alerts and an outdated ledger.
// One node is away for less time than its saved alerts are valid, and one for longer. All the while,
// the alerts of many groups end and fire again, and are acknowledged, silenced or inhibited.
//
// Whenever a group begins to need attention, its receiver or the member on call must get one
// notification. One escalation must follow gateTime later, unless the need has ended. No other firing
// notification may arrive.
func TestReturningNode(t *testing.T) {
	if !exact && *simRuns == 0 && *simSeed == 0 {
		t.Skip("takes seconds of CPU time: make sim-scenarios, or pass -sim.runs")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		r := newAbsenceRun(sim)
		r.play(gateTime + sim.randomDuration(gateTime))
		for _, extra := range oneOf(sim, [][]time.Duration{{0, storyTTL}, {storyTTL, 0}}) {
			r.leave(oneOf(sim, r.site.machines))
			r.play(extra + sim.randomDuration(storyTTL/2))
			r.comeBack()
			r.play(storyTTL + 3*groupInterval) // the alerts that only this node has time out
		}
		for _, s := range r.stories {
			r.check(s)
		}
	})
}

const (
	storyCount = 24
	// storyTTL is how long a posted alert is valid. As in Prometheus, that is four repost intervals.
	storyTTL = time.Minute
	// scriptTTL is how long the inhibitor of byScript is valid. It times out on a returning node before the
	// periodic comparison, a minute after the start, can bring its end.
	scriptTTL = storyTTL / 2
	// storyStepDelay is the least time between two steps of a story. The nodes have flushed and notified
	// one step before the next, so the notifications don't depend on when the nodes tick.
	storyStepDelay = healthyDeadline + slack
	// quietTime is how long an alert that nobody has acknowledged stays resolved or muted. Its levels then start
	// over, so each need has one escalation. Another alert can follow sooner. TestOnCall has alerts that flap.
	quietTime = gateTime + groupInterval + storyStepDelay
	// takeoverDelay is how much a killed node can delay a notification: it may lead, and hold the claim.
	takeoverDelay = electionTime + claimExpiry
	// inFlightDelay is the longest time from the last check of a notification to its arrival.
	inFlightDelay = 200 * time.Millisecond
	// saveDelay is how long a node waits before it saves a changed alert.
	saveDelay = 150 * time.Millisecond
)

// absenceRun is a run of TestReturningNode.
type absenceRun struct {
	*multiSite
	site    *site
	stories []*story
	// absences is ordered oldest first.
	absences   []*absence
	repostedAt time.Time
}

// absence is a time in which a node is away. until is zero while it lasts.
type absence struct {
	machine     *machine
	from, until time.Time
	// saved holds the alert of each story that the node may have saved as firing.
	saved map[*story]*alertRule
}

// pauseKind is a way to stop the escalation timer of a firing alert.
type pauseKind string

const (
	byAck        pauseKind = "ack"
	bySilence    pauseKind = "silence"
	byWindow     pauseKind = "window"
	byInhibition pauseKind = "inhibition"
	// byScript is an inhibition whose end is posted only once, so an absent node never gets that post.
	byScript pauseKind = "script"
)

// story is one group, whose alerts have its name as their region. At most one of them fires at a time.
type story struct {
	name, receiver string
	kind           pauseKind
	alerts         [2]alertRule
	cause          alertRule
	// firing is nil while no alert fires.
	firing *alertRule
	paused bool
	// pausePath is the API path of the last acknowledgement or silence.
	pausePath string
	// nextAt is when the next step is due. The step is drawn then, unless next is set.
	nextAt time.Time
	next   func(*story)
	needs  []need
	// quietUntil holds the time before which each alert must not fire again.
	quietUntil map[*alertRule]time.Time
	// mutedEnds holds the times at which a muted alert has ended.
	mutedEnds []time.Time
}

// need is a time in which a group has a firing alert that is neither acknowledged nor muted. until is
// zero while it lasts.
type need struct {
	from, until time.Time
	// followsPause is set if the alert was already firing before. hasEnded is set if the alert's end has
	// ended the need.
	followsPause, hasEnded bool
}

// lastArrival returns the latest time at which a notification for the need may arrive. An alert that was
// flushed as firing is notified so, even if it ends during the senders' turns (I1).
func (n need) lastArrival() time.Time {
	if n.hasEnded {
		return n.until.Add(2*turnTime + inFlightDelay)
	}
	return n.until.Add(inFlightDelay)
}

func newAbsenceRun(sim *multiSite) *absenceRun {
	r := &absenceRun{multiSite: sim, site: sim.newSite("home", 3)}
	r.site.writeFile("alertmanager.yml", fmt.Sprintf(`route:
  receiver: team
  group_by: [region]
  group_wait: %s
  group_interval: %s
  repeat_interval: 12h
  routes: [{matchers: [alertname=Cause], receiver: nobody}, {matchers: ['region=~"ann-.*"'], receiver: ops}]
inhibit_rules: [{source_matchers: [alertname=Cause], target_matchers: [alertname!=Cause], equal: [region]}]
receivers:
  - {name: team, webhook_configs: &sink [{url: "http://%s:80/"}]}
  - {name: ann, webhook_configs: *sink}
  - {name: leads, webhook_configs: *sink}
  - {name: ops}
  - {name: nobody}
`, groupWait, groupInterval, sinkIP))
	r.site.writeFile("tocsin.yml", fmt.Sprintf(`receivers:
  team: {escalate: [{after: %s, to: leads}]}
  ops: {escalate: [{after: %[1]s, to: leads}], rotation: %s}
`, gateTime, roster{members: []string{"ann"}, start: sim.startTime}))
	// Without latency, a node would catch up with the ledger at the moment at which it gets the alerts.
	for i, ip := range r.site.ips() {
		for _, other := range r.site.ips()[:i] {
			sim.net.Delay(ip, other, time.Millisecond+sim.randomDuration(10*time.Millisecond))
		}
	}
	r.site.startAll()
	for i := range storyCount {
		s := &story{
			receiver: oneOf(sim, []string{"team", "team", "ann"}),
			kind:     oneOf(sim, []pauseKind{byAck, byAck, byAck, bySilence, byWindow, byInhibition, byScript, byScript}),
			alerts:   [2]alertRule{{name: "A"}, {name: "B"}},
			cause:    alertRule{name: "Cause"},
			nextAt:   time.Now().Add(sim.randomDuration(gateTime)),
		}
		s.quietUntil = make(map[*alertRule]time.Time)
		s.name = fmt.Sprint(s.receiver, "-", s.kind, "-", i)
		r.stories = append(r.stories, s)
	}
	return r
}

// leave stops or kills a node, and returns when the other nodes have taken over.
func (r *absenceRun) leave(m *machine) {
	// I2 allows a duplicate if a node is killed before it settles a claim. TestSimulation covers that.
	for slices.ContainsFunc(r.sink.Accepted(), func(a testkit.Arrival) bool { return time.Since(a.At) < inFlightDelay }) {
		r.play(inFlightDelay)
	}
	away := &absence{machine: m, from: time.Now(), saved: make(map[*story]*alertRule)}
	for _, s := range r.stories {
		away.saved[s] = s.firing
	}
	r.absences = append(r.absences, away)
	if r.rng.IntN(2) == 0 {
		r.logf("kill %s", m.host.ip)
		m.kill()
		for _, s := range r.stories {
			for i := range s.alerts {
				if a := &s.alerts[i]; !a.fires && away.from.Sub(a.changed) <= saveDelay {
					away.saved[s] = a // its end may not be on the disk yet
				}
			}
		}
	} else {
		r.logf("stop %s", m.host.ip)
		m.stop()
	}
	r.play(takeoverDelay)
}

// comeBack starts the absent node. Sometimes Prometheus reaches it before its peers do.
func (r *absenceRun) comeBack() {
	away := r.absences[len(r.absences)-1]
	r.logf("start %s", away.machine.host.ip)
	away.machine.start()
	away.until = time.Now()
	if r.rng.IntN(4) == 0 {
		r.repost()
	}
}

// isStarting reports whether a node has only just returned, and may not have caught up.
func (r *absenceRun) isStarting(m *machine) bool {
	return slices.ContainsFunc(r.absences, func(a *absence) bool { return a.machine == m && time.Since(a.until) < slack })
}

// play lets the stories go on for d.
func (r *absenceRun) play(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(r.randomDuration(inFlightDelay)) {
		if time.Since(r.repostedAt) >= storyTTL/4 {
			r.repost()
		}
		for _, s := range r.stories {
			if time.Now().After(s.nextAt) {
				r.step(s)
			}
		}
	}
}

// step takes the next step of a story, and records whether the group needs attention after it.
func (r *absenceRun) step(s *story) {
	action, at := s.next, s.nextAt
	s.next, s.nextAt = nil, time.Now().Add(storyStepDelay+r.randomDuration(oneOf(r.multiSite, []time.Duration{storyStepDelay, 2 * gateTime})))
	if action == nil {
		action, at = oneOf(r.multiSite, []func(*story){r.toggleAlert, r.togglePause}), time.Now()
		if r.isTakingOver(at, at) {
			return // the last step's notification may be delayed, and would merge with this step's
		}
	}
	needed, paused, fired := s.needsAttention(), s.paused, s.firing
	action(s)
	r.logf("%s fires: %v, is paused: %v", s.name, s.firing != nil, s.paused)
	switch {
	case s.needsAttention() && !needed:
		s.needs = append(s.needs, need{from: at, followsPause: paused})
	case needed && !s.needsAttention():
		last := &s.needs[len(s.needs)-1]
		last.until, last.hasEnded = at, s.firing == nil
		if last.hasEnded {
			s.quietUntil[fired] = at.Add(quietTime)
		} else if s.next == nil && s.kind != byAck {
			s.nextAt = model.MaxTime(s.nextAt, at.Add(quietTime))
		}
	}
}

func (s *story) needsAttention() bool { return s.firing != nil && !s.paused }

// toggleAlert ends the firing alert. Otherwise it fires an alert, usually the first, if one may fire.
func (r *absenceRun) toggleAlert(s *story) {
	if s.firing != nil {
		end := time.Now()
		r.flip(s.firing)
		s.firing, s.paused = nil, s.paused && s.kind != byAck // an acknowledgement ends with its alert
		if s.paused {
			s.mutedEnds = append(s.mutedEnds, end)
		}
		return
	}
	i := oneOf(r.multiSite, []int{0, 0, 0, 1})
	for _, a := range []*alertRule{&s.alerts[i], &s.alerts[1-i]} {
		if time.Now().After(s.quietUntil[a]) {
			s.firing = a
			r.flip(a)
			return
		}
	}
}

// togglePause begins or ends the story's acknowledgement, silence or inhibition.
func (r *absenceRun) togglePause(s *story) {
	m := oneOf(r.multiSite, slices.DeleteFunc(r.site.running(), r.isStarting))
	switch {
	case s.kind == byScript && !s.paused && time.Since(s.cause.changed) < 2*storyTTL:
		return // a new post would replace the returning node's copy before that times out
	case s.kind == byInhibition, s.kind == byScript:
		r.flip(&s.cause)
	case s.firing == nil && !s.paused:
		r.toggleAlert(s)
		return
	case s.kind == byWindow:
		r.scheduleWindow(m, s)
		return
	case s.paused:
		m.call("DELETE", s.pausePath, nil, nil)
	case s.kind == byAck:
		var created apitypes.Ack
		m.call("POST", adminPath+"/acks", apitypes.CreateAckRequest{Matchers: []string{"region=" + s.name}, By: "ann"}, &created)
		s.pausePath = adminPath + "/acks/" + url.PathEscape(created.ID)
	default:
		var created struct{ SilenceID string }
		m.call("POST", "/api/v2/silences", testkit.NewSilence("region", s.name, time.Hour), &created)
		s.pausePath = "/api/v2/silence/" + created.SilenceID
	}
	s.paused = !s.paused
}

// scheduleWindow creates a daily silence for the next whole minute. The story's next two steps only
// record the start and the end of that window.
func (r *absenceRun) scheduleWindow(m *machine, s *story) {
	silence := testkit.NewSilence("region", s.name, 0)
	silence.StartsAt = time.Now().Truncate(time.Minute).Add(time.Minute)
	silence.EndsAt = silence.StartsAt.Add(time.Minute)
	silence.Annotations = map[string]string{model.SilenceRepeat: silence.StartsAt.UTC().Format("day 15:04")}
	m.call("POST", "/api/v2/silences", silence, nil)
	s.nextAt, s.next = silence.StartsAt, func(*story) {
		s.paused = true
		s.nextAt, s.next = silence.EndsAt, func(*story) { s.paused = false }
	}
}

// flip fires or ends an alert, and posts only that alert.
func (r *absenceRun) flip(a *alertRule) {
	a.fires, a.changed = !a.fires, time.Now()
	if a.fires {
		a.began = a.changed
	}
	r.send(func(_ *story, other *alertRule) bool { return other == a })
}

// repost posts all alerts again, also those that have ended, as Prometheus does.
func (r *absenceRun) repost() {
	r.repostedAt = time.Now()
	r.send(func(s *story, a *alertRule) bool { return a.fires || !s.isScript(a) })
}

// send posts the selected alerts to all running nodes.
func (r *absenceRun) send(selects func(*story, *alertRule) bool) {
	for _, m := range r.site.running() {
		alerts := []testkit.APIAlert{}
		for _, s := range r.stories {
			for _, a := range []*alertRule{&s.alerts[0], &s.alerts[1], &s.cause} {
				if a.began.IsZero() || !selects(s, a) || r.mayReviveAck(m, s, a) {
					continue
				}
				alerts = append(alerts, testkit.APIAlert{
					Labels: map[string]string{"alertname": a.name, "region": s.name}, StartsAt: new(a.began), EndsAt: new(s.endOf(a)),
				})
			}
		}
		m.call("POST", "/api/v2/alerts", alerts, nil)
	}
}

// endOf returns the end that a post of the alert has now.
func (s *story) endOf(a *alertRule) time.Time {
	switch {
	case !a.fires:
		return a.changed
	case s.isScript(a):
		return time.Now().Add(scriptTTL)
	default:
		return time.Now().Add(storyTTL)
	}
}

func (s *story) isScript(a *alertRule) bool { return s.kind == byScript && a == &s.cause }

// mayReviveAck reports whether a post would trigger a known fault. If a new firing is posted to a returning
// node before it has compared its alerts, the firing gets the saved start, and so the old acknowledgement.
func (r *absenceRun) mayReviveAck(m *machine, s *story, a *alertRule) bool {
	if s.kind != byAck || !a.fires || !r.isStarting(m) {
		return false
	}
	away := r.absences[len(r.absences)-1]
	return away.saved[s] == a && a.began.After(away.from)
}

// mayEscalateEarly reports whether a need triggers a known fault. An inhibition or a window that ends just
// before a returning node's first tick leaves no trace there. Until the reminder is recorded, that node
// continues the timer from before the pause.
func (r *absenceRun) mayEscalateEarly(s *story, n need) bool {
	return n.followsPause && s.kind != byAck && s.kind != bySilence && slices.ContainsFunc(r.absences, func(away *absence) bool {
		sinceReturn := n.from.Sub(away.until)
		return sinceReturn > -groupInterval-slack && sinceReturn < slack
	})
}

// reportsOldEnd reports whether a notification results from a known fault. A returning node can report
// the end of an alert that had ended while it was muted, and lists the firing alert again with it.
func (r *absenceRun) reportsOldEnd(s *story, a testkit.Arrival) bool {
	return a.Message.Reason == model.ReasonSomeResolved.String() && slices.ContainsFunc(a.Message.Alerts, func(told testkit.MessageAlert) bool {
		endedMuted := slices.ContainsFunc(s.mutedEnds, func(end time.Time) bool { return end.Sub(told.EndsAt).Abs() < time.Millisecond })
		return endedMuted && slices.ContainsFunc(r.absences, func(away *absence) bool { return away.until.After(told.EndsAt) && away.until.Before(a.At) })
	})
}

// isTakingOver reports whether the other nodes may be taking over from an absent node between two times.
func (r *absenceRun) isTakingOver(from, until time.Time) bool {
	return slices.ContainsFunc(r.absences, func(a *absence) bool { return !until.Before(a.from) && from.Before(a.from.Add(takeoverDelay)) })
}

// check compares the notifications of a group with the times in which it needed attention.
func (r *absenceRun) check(s *story) {
	rule := "I22"
	if s.receiver == "ann" {
		rule = "I27"
	}
	pages, escalations := r.arrivals(s, s.receiver), r.arrivals(s, "leads")
	for _, n := range s.needs {
		if n.until.IsZero() {
			n.until = time.Now()
		}
		pagedAt, ok := r.expect(rule, s, &pages, n, n.from, n.from.Add(healthyDeadline))
		if r.mayEscalateEarly(s, n) {
			// The escalation must still come. An early one may precede or replace it.
			if len(escalations) > 1 && escalations[1].At.Before(n.lastArrival()) {
				escalations = escalations[1:]
			}
			r.expect("I22", s, &escalations, n, n.from, n.from.Add(healthyDeadline+gateTime+slack))
			continue
		}
		if !ok {
			continue
		}
		// The timer starts with the first attempt, which may have been that of a node that was then killed.
		start := pagedAt.Add(-slack)
		if r.isTakingOver(n.from, pagedAt) {
			start = n.from
		}
		r.expect("I22", s, &escalations, n, start.Add(gateTime), pagedAt.Add(gateTime+slack))
	}
	for _, a := range slices.Concat(pages, escalations) {
		r.violate("I22: %s notified %s at %.3f without a reason", s.name, a.Message.Receiver, r.seconds(a.At))
	}
}

// expect checks that the first of the arrivals came between earliest and latest, and removes it. It
// may be missing if the need did not last until latest.
func (r *absenceRun) expect(rule string, s *story, arrivals *[]testkit.Arrival, n need, earliest, latest time.Time) (at time.Time, ok bool) {
	if r.isTakingOver(earliest, latest) {
		latest = latest.Add(takeoverDelay)
	}
	if len(*arrivals) == 0 || (*arrivals)[0].At.After(n.lastArrival()) {
		if n.until.After(latest) {
			r.violate("%s: %s has needed attention since %.3f, but the notification that was due by %.3f is missing", rule, s.name, r.seconds(n.from), r.seconds(latest))
		}
		return at, false
	}
	a := (*arrivals)[0]
	if a.At.Before(earliest) || a.At.After(latest) {
		r.violate("%s: %s notified %s at %.3f, want the next notification from %.3f to %.3f",
			rule, s.name, a.Message.Receiver, r.seconds(a.At), r.seconds(earliest), r.seconds(latest))
	}
	*arrivals = (*arrivals)[1:]
	return a.At, true
}

// arrivals returns the firing notifications of a group to a receiver.
func (r *absenceRun) arrivals(s *story, receiver string) (all []testkit.Arrival) {
	for _, a := range r.sink.Accepted() {
		if m := a.Message; m.Receiver == receiver && m.Status == "firing" && m.GroupLabels["region"] == s.name && !r.reportsOldEnd(s, a) {
			all = append(all, a)
		}
	}
	return all
}

func (r *absenceRun) seconds(t time.Time) float64 { return t.Sub(r.startTime).Seconds() }
