package sim_test

import (
	"maps"
	"regexp"
	"slices"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// TestOnCall has two rotations with the same people. ops has no integration. It gets rotatedRule,
// and escalates to db, which also has a channel. ann has an escalation step of her own.
const (
	rotatedRule = "Unreachable"
	opsToDB     = 41 * time.Second
	// dutyTime is how long a member who is on call may have to wait for a notification.
	dutyTime = shiftInterval + lateTolerance
)

var shiftRotations = []string{"ops", "db"}

// onCallFor matches a member and a rotation in a step of why.
var onCallFor = regexp.MustCompile(`(\w+) \(on call for (\w+)\)`)

// datedRosters holds the rotations of one version of the configuration, by name.
type datedRosters struct {
	since  time.Time
	byName map[string]roster
}

// duty is a reason to notify the member of a rotation: an alert needs attention, and after a delay
// it reaches the rotation.
type duty struct {
	firing   firing
	rotation string
}

// post is a rotation in the groups of a rule.
type post struct{ rotation, rule string }

// watch is a period in which a member is on call for a rotation, and can be reached.
type watch struct {
	member string
	// since is when the member came on call, and lastFailing when the integration was last broken.
	since, lastFailing time.Time
}

// drawRosters changes one or both rotations. Each gets two or three members in a random order, and
// a handover within three minutes.
func (n *shift) drawRosters(names ...string) {
	byName := make(map[string]roster)
	if len(n.rosters) > 0 {
		maps.Copy(byName, n.rosters[len(n.rosters)-1].byName)
	}
	for _, name := range names {
		r := roster{start: time.Now().Truncate(time.Minute).Add(time.Duration(1+n.rng.IntN(3)) * time.Minute)}
		for _, i := range n.rng.Perm(len(rosterMembers))[:2+n.rng.IntN(2)] {
			r.members = append(r.members, rosterMembers[i])
		}
		if old := byName[name]; old.start.Equal(r.start) {
			r.holders = append(slices.Clone(old.holders), old.onCall(name, nil, time.Now()))
		}
		n.logf("%s: %s", name, r)
		byName[name] = r
	}
	n.rosters = append(n.rosters, datedRosters{time.Now().Truncate(time.Millisecond), byName})
}

// rosterAt returns a rotation as it was configured at t.
func (n *shift) rosterAt(name string, t time.Time) roster {
	i := len(n.rosters) - 1
	for i > 0 && n.rosters[i].since.After(t) {
		i--
	}
	return n.rosters[i].byName[name]
}

func (n *shift) onCall(rotation string, t time.Time) string {
	return n.rosterAt(rotation, t).onCall(rotation, n.overrides, t)
}

// needsStandIn reports whether the member on call for db is first line for a rule at t.
func (n *shift) needsStandIn(rule string, t time.Time) bool {
	return rule == rotatedRule && n.onCall("db", t) == n.onCall("ops", t)
}

// memberAt returns who is notified for a rotation at t: the member on call, or the next one if the
// former is first line.
func (n *shift) memberAt(p post, t time.Time) string {
	member := n.onCall(p.rotation, t)
	if p.rotation == "db" && n.needsStandIn(p.rule, t) {
		members := n.rosterAt("db", t).members
		i := slices.Index(members, member)
		member = members[(i+1)%len(members)]
		ops := n.rosterAt("ops", t)
		if o := ops.override("ops", n.overrides, t); o != nil && len(members) > 2 && member == ops.onCall("ops", nil, o.from) {
			member = members[(i+2)%len(members)] // the first line covers for the next one
		}
	}
	return member
}

// wasOnCall reports whether a member held a post at t, or up to d before.
func (n *shift) wasOnCall(member string, p post, t time.Time, d time.Duration) bool {
	for ; d >= 0; d -= 100 * time.Millisecond {
		if n.memberAt(p, t.Add(-d)) == member {
			return true
		}
	}
	return false
}

// isResponsible is like wasOnCall, for any rotation that a rule may reach.
func (n *shift) isResponsible(member, rule string, t time.Time, d time.Duration) bool {
	return n.wasOnCall(member, post{"db", rule}, t, d) || rule == rotatedRule && n.wasOnCall(member, post{"ops", rule}, t, d)
}

func (n *shift) toggleRotated() { n.toggle(oneOf(n.multiSite, n.alerts[:2])) }

func (n *shift) editRotation() {
	n.drawRosters(oneOf(n.multiSite, shiftRotations))
	n.reload()
}

// override puts a member on call, now or a little later.
func (n *shift) override() {
	o := &testOverride{rotation: oneOf(n.multiSite, []string{"ops", "ops", "db"})}
	o.member = oneOf(n.multiSite, n.rosterAt(o.rotation, time.Now()).members)
	o.from = time.Now().Add(oneOf(n.multiSite, []time.Duration{0, 0, 22 * time.Second})).Truncate(time.Millisecond)
	o.until = o.from.Add(n.lifetime())
	n.logf("%s is on call for %s from %.3f until %.3f", o.member, o.rotation, n.seconds(o.from), n.seconds(o.until))
	var created apitypes.Override
	n.anyNode().call("POST", adminPath+"/overrides", apitypes.CreateOverrideRequest{
		Rotation: o.rotation, Member: o.member, From: model.Time{Time: o.from}, Until: model.Time{Time: o.until},
	}, &created)
	o.id, n.overrides = created.ID, append(n.overrides, o)
}

func (n *shift) endOverride() {
	for _, o := range n.overrides {
		if time.Until(o.until) > time.Second {
			n.logf("end the override that puts %s on call for %s", o.member, o.rotation)
			o.until = time.Now().Truncate(time.Millisecond)
			n.anyNode().call("DELETE", adminPath+"/overrides/"+o.id, nil, nil)
			return
		}
	}
}

// rotationsOf returns the rotations that a rule reaches now, each with its delay.
func (n *shift) rotationsOf(rule string) map[string]time.Duration {
	switch rule {
	case rotatedRule:
		return map[string]time.Duration{"ops": 0, "db": dutyTime + opsToDB}
	case n.config.moved:
		return map[string]time.Duration{"db": 0}
	default:
		return nil
	}
}

func (n *shift) isAcked(a *hostAlert) bool {
	return slices.ContainsFunc(n.acks, func(ack shiftAck) bool { return ack.until.After(time.Now()) && slices.Contains(ack.alerts, a.firing()) })
}

// timerRestartedSince reports whether the end of an acknowledgement has restarted the escalation timer of
// an alert's group after t.
func (n *shift) timerRestartedSince(a *hostAlert, t time.Time) bool {
	return slices.ContainsFunc(n.acks, func(ack shiftAck) bool { return ack.until.After(t) && slices.Contains(ack.alerts, a.firing()) })
}

// checkOnCallIsNotified checks that whoever is on call has been notified, during this shift, of
// every alert that is neither acknowledged nor muted. It must be called at least once a second.
func (n *shift) checkOnCallIsNotified() {
	for _, rotation := range shiftRotations {
		for rule := range shiftRules {
			p := post{rotation, rule}
			w := n.watches[p]
			if member := n.memberAt(p, time.Now()); member != w.member {
				if rule == rotatedRule {
					n.logf("%s is notified of %s for %s from now on", member, rule, rotation)
				}
				w = watch{member: member, since: time.Now()}
			}
			if n.isFailing(endpoint{w.member, "telegram"}) {
				w.lastFailing = time.Now()
			}
			n.watches[p] = w
		}
	}
	duties := make(map[duty]time.Time)
	for _, a := range n.alerts {
		for rotation, delay := range n.rotationsOf(a.rule) {
			if n.stateOf(a) != "firing" || n.isAcked(a) {
				continue
			}
			d, w := duty{a.firing(), rotation}, n.watches[post{rotation, a.rule}]
			due, known := n.duties[d]
			if !known || n.timerRestartedSince(a, due.Add(-delay)) {
				due = time.Now().Add(delay)
			}
			duties[d] = due
			if min(time.Since(due), time.Since(w.since), time.Since(w.lastFailing)) <= dutyTime {
				continue
			}
			n.checked.duties++
			if !n.knows(w, a) {
				n.fail("%s has been on call for %s since %.3f, but was not notified of %v", w.member, rotation, n.seconds(w.since), a.firing())
			}
		}
	}
	n.duties = duties
}

// knows reports whether a member was last told that an alert fires, and has not been off call since.
// The notification may be about an earlier firing, if the alert fired again between two ticks.
func (n *shift) knows(w watch, a *hostAlert) (told bool) {
	offCall := w.since
	// An edit that only changes who stands in begins no shift.
	stillStandsIn := func(t time.Time) bool {
		return n.needsStandIn(a.rule, w.since) && n.needsStandIn(a.rule, t) && n.onCall("db", t) == n.onCall("db", w.since)
	}
	for offCall.After(n.startTime) && (n.isResponsible(w.member, a.rule, offCall, 0) || stillStandsIn(offCall)) {
		offCall = offCall.Add(-time.Second)
	}
	for _, r := range n.since(offCall, a.rule) {
		if r.receiver == w.member && r.accepted {
			told = slices.ContainsFunc(r.firing, a.hasHost) || told && !slices.ContainsFunc(r.resolved, a.hasHost)
		}
	}
	return told
}

// checkOffCallIsLeftAlone checks that no notification with a firing alert has gone to a member who
// was off call, or to that member's phone. An attempt may have begun just before the handover.
func (n *shift) checkOffCallIsLeftAlone() {
	for _, r := range n.log(func(r *loggedRequest) bool { return len(r.firing) > 0 && memberOf(r.receiver) != "" }) {
		if !n.isResponsible(memberOf(r.receiver), r.rule, r.at, lateTolerance) {
			n.fail("%s is off call, but was notified:\n%s", memberOf(r.receiver), n.describe(r))
		}
	}
}

// memberOf returns the member that a receiver belongs to, or "".
func memberOf(receiver string) string {
	switch {
	case receiver == "ann-phone":
		return "ann"
	case slices.Contains(rosterMembers, receiver):
		return receiver
	default:
		return ""
	}
}

// checkWhoIsOnCall checks what a node says about the current shifts.
func (n *shift) checkWhoIsOnCall(m *machine) {
	for _, rotation := range shiftRotations {
		n.checked.statements++
		if got, want := m.rotation(rotation).Shifts[0].Member, n.onCall(rotation, time.Now()); got != want {
			n.fail("%s says that %s is on call for %s, want %s", m.host.ip, got, rotation, want)
		}
	}
}

// checkReportedShifts checks the report's past shifts, and its count of each member's notifications.
func (n *shift) checkReportedShifts(m *machine, report *apitypes.Report) {
	counts := make(map[string]int)
	for _, rotation := range report.Rotations {
		for _, s := range rotation.Shifts {
			for t := s.From.Add(settleTime); s.Until.Sub(t) > settleTime && time.Since(t) > settleTime; t = t.Add(time.Second) {
				if want := n.onCall(rotation.Name, t); t.After(n.startTime) && s.Member != want {
					n.fail("the report of %s says that %s was on call for %s at %.3f, want %s", m.host.ip, s.Member, rotation.Name, n.seconds(t), want)
				}
			}
			n.checked.statements++
		}
		for _, member := range rotation.Members {
			counts[member.Name] += member.Notifications
		}
	}
	for _, member := range rosterMembers {
		if got := len(n.log(func(r *loggedRequest) bool { return r.receiver == member && r.accepted && len(r.firing) > 0 })); counts[member] != got {
			n.fail("the report of %s counts %d notifications of %s, who got %d", m.host.ip, counts[member], member, got)
		}
	}
}

// nextHandover returns the next handover in the rotations that a rule reaches, or the zero time.
func (n *shift) nextHandover(rule string) time.Time {
	var handovers []time.Time
	for rotation := range n.rotationsOf(rule) {
		handovers = append(handovers, n.site.machines[0].rotation(rotation).Shifts[0].Until.Time)
	}
	if len(handovers) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(handovers, time.Time.Compare)
}
