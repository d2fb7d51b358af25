package sim_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// TestRotations checks I27. Faults pile up around a handover, while overrides are made and ended on
// any node, with or without a quorum. The test asks each node every second who is on call:
//
//   - The member that a node names is notified of every alert that is not acknowledged.
//   - A member that no node names gets no firing notification.
//   - Notifications stop when nothing changes, even while the nodes disagree.
//   - After the faults, all nodes have the same overrides and name the same member, and everybody
//     who knows of an alert is told that it is resolved.
//   - A press on Ack is answered as soon as any node runs, and acknowledges exactly the alerts of its
//     message (rotations_buttons_test.go).
func TestRotations(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		r := newRotationRun(sim)
		defer r.chat.server.Close()
		r.fire()
		for range rotationSteps {
			sim.advance(oneOf(sim, []time.Duration{1, 3, 8, 20})*time.Second + sim.randomDuration(time.Second))
			if sim.rng.IntN(3) == 0 {
				r.step(r.pressButton)
			}
			r.step(oneOf(sim, []func(){
				r.override, r.override, r.override, r.endOverride, r.endOverride, r.fire, r.resolve, r.acknowledge,
				r.partition, r.partition, r.crash, r.restart, r.restartWithWrongClock, r.heal,
			}))
			if sim.rng.IntN(3) == 0 {
				sim.advance(reachTime + 2*groupInterval)
			}
		}
		r.step(r.heal)
		r.step(r.fire)
		sim.advance(reachTime + 2*groupInterval)
		r.checkAgreement()
		r.checkPresses()
		r.checkEnd()
	})
}

const (
	rotationSteps = 12
	// reachTime is simulation.worstDeadline for three nodes.
	reachTime = groupWait + groupInterval + claimTimeout + 3*peerTimeout + healTime + time.Second + slack + claimExpiry + electionTime
	// wrongClock is less than the time for which a posted alert is valid, so that a node with such a
	// clock still sees the alerts.
	wrongClock = 3 * time.Minute
)

// rotationRun is a run of TestRotations.
type rotationRun struct {
	*multiSite
	site      *site
	rotation  roster
	escalates bool
	overrides []*testOverride
	// misdated is set if a node with a wrong clock has made an override. It is then open which of two
	// overrides is the newer one.
	misdated bool
	// endedAhead is set if a node whose clock is ahead has ended an override. If that node also stamps the
	// log entry, each node starts the next shift when it sees the end.
	endedAhead bool
	// acked holds the alerts that may be acknowledged.
	acked    map[*alertRule]bool
	opinions map[*machine]opinion
	// startedBehindAt is when a node was last started with a clock that is behind.
	startedBehindAt time.Time
	// starting is the node that is loading its configuration, if any.
	starting *machine
	// lastNamed holds the last time at which a node may have named each member.
	lastNamed map[string]time.Time
	// steppedAt is the time of the last step. changedAt also covers new shifts, and the end of an
	// alert by a wrong clock.
	steppedAt, changedAt time.Time
	// seen counts the notifications that have been checked.
	seen    int
	chat    *chat
	presses []*press
	// wantAnswers holds how many answers each press must get at least.
	wantAnswers map[*press]int
}

// opinion says who is on call according to one node.
type opinion struct {
	member string
	since  time.Time
	// after is a time at which the node named another member, who was then notified, or the start of
	// member's shift if that is earlier. It is zero if the node has named no other member.
	after time.Time
	// shiftStart is the start of the current shift, by the node's clock.
	shiftStart time.Time
	// clock is the node's time when it was last asked.
	clock time.Time
}

func newRotationRun(sim *multiSite) *rotationRun {
	r := &rotationRun{
		multiSite: sim, site: sim.newSite("home", 3), escalates: sim.rng.IntN(2) == 0,
		acked: make(map[*alertRule]bool), opinions: make(map[*machine]opinion), lastNamed: make(map[string]time.Time),
		chat: newChat(sim, nil), wantAnswers: make(map[*press]int),
		rotation: roster{members: rosterMembers, start: sim.startTime.Add(time.Duration(1+sim.rng.IntN(4)) * time.Minute)},
	}
	text := fmt.Sprintf(`route: {receiver: ops, group_by: [region], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers:
  - {name: leads, webhook_configs: &sink [{url: "http://%s:80/"}]}
`, groupWait, groupInterval, sinkIP)
	for _, member := range rosterMembers {
		text += fmt.Sprintf("  - {name: %s, webhook_configs: *sink, %s}\n", member, telegramConfigs(member))
	}
	// With an integration of its own, the rotation records the escalation timer in another entry.
	r.site.writeFile("alertmanager.yml", text+oneOf(sim, []string{"  - {name: ops}\n", "  - {name: ops, webhook_configs: *sink}\n"}))
	text = fmt.Sprintf("receivers:\n  ops:\n    buttons: [ack]\n    rotation: %s\n", r.rotation)
	if r.escalates {
		text += fmt.Sprintf("    escalate: [{after: %s, to: leads}]\n", gateTime)
	}
	r.site.writeFile("tocsin.yml", text)
	r.site.startAll()
	sim.everySecond = r.check
	return r
}

// step takes an action. The deadlines start over, because they hold only while the faults stay
// unchanged.
func (r *rotationRun) step(action func()) {
	r.check()
	r.steppedAt, r.changedAt = time.Now(), time.Now()
	action()
	r.steppedAt, r.changedAt = time.Now(), time.Now()
	r.check()
}

// anyNode returns a running node. It starts one if all are down.
func (r *rotationRun) anyNode() *machine {
	if len(r.site.running()) == 0 {
		r.restart()
	}
	return oneOf(r.multiSite, r.site.running())
}

// request is like machine.call, but returns the body of an error response as an error. The checks go on
// while the node waits for a quorum.
func (r *rotationRun) request(m *machine, method, path string, in, out any) error {
	body, err := json.Marshal(in)
	r.must(err)
	done, node := make(chan *httptest.ResponseRecorder, 1), m.node
	r.dying.Go(func() { done <- callAPI(node, method, adminPath+path, string(body)) })
	for len(done) == 0 {
		r.advance(100 * time.Millisecond)
	}
	w := <-done
	r.logf("%s %s %s at %s: %d %s", method, path, body, m.host.ip, w.Code, w.Body)
	if w.Code/100 != 2 {
		return errors.New(w.Body.String())
	}
	if out != nil {
		r.must(json.Unmarshal(w.Body.Bytes(), out))
	}
	return nil
}

func (r *rotationRun) override() {
	m := r.anyNode()
	now := m.node.Cluster().Now()
	req := apitypes.CreateOverrideRequest{
		Rotation: "ops", Member: oneOf(r.multiSite, rosterMembers),
		Until: model.Time{Time: now.Add(oneOf(r.multiSite, []time.Duration{40 * time.Second, 2 * time.Minute, time.Hour}))},
	}
	var created apitypes.Override
	if r.request(m, "POST", "/overrides", req, &created) != nil {
		r.violate("I27: %s refused an override", m.host.ip)
	}
	r.misdated = r.misdated || time.Until(now).Abs() > time.Minute
	r.overrides = append(r.overrides, &testOverride{id: created.ID, rotation: "ops", member: req.Member, from: created.From.Time, until: created.Until.Time})
	if member := m.rotation("ops").Shifts[0].Member; member != req.Member {
		r.violate("I14: %s has confirmed an override for %s, but names %s", m.host.ip, req.Member, member)
	}
}

func (r *rotationRun) endOverride() {
	m := r.anyNode()
	known := m.rotation("ops").Overrides
	if len(known) == 0 {
		return
	}
	var ended apitypes.Override
	if r.request(m, "DELETE", "/overrides/"+known[len(known)-1].ID, nil, &ended) != nil {
		return // it has expired, or another node has ended it
	}
	r.endedAhead = r.endedAhead || time.Until(ended.Until.Time) > time.Minute
	for _, o := range r.overrides {
		if o.id == ended.ID {
			o.until = time.Now()
		}
	}
}

// fire fires a new alert in one of two groups. No alert fires twice, because a node cannot know
// that a node beyond a partition has resolved it in between.
func (r *rotationRun) fire() {
	r.rules = append(r.rules, &alertRule{name: fmt.Sprint("alert", len(r.rules)), region: oneOf(r.multiSite, []string{"x", "x", "y"})})
	r.toggle(r.rules[len(r.rules)-1])
}

// resolve resolves an alert, and fires another if it was the last one.
func (r *rotationRun) resolve() {
	firing := r.firing()
	r.toggle(oneOf(r.multiSite, firing))
	if len(firing) == 1 {
		r.fire()
	}
}

func (r *rotationRun) firing() []*alertRule {
	return slices.DeleteFunc(slices.Clone(r.rules), func(a *alertRule) bool { return !a.fires })
}

func (r *rotationRun) acknowledge() {
	m, a := r.anyNode(), oneOf(r.multiSite, r.firing())
	r.post()
	r.advance(100 * time.Millisecond) // the alert joins its group
	r.acked[a] = true
	leader, _ := m.node.Cluster().Raft.Leader()
	err := r.request(m, "POST", "/acks", apitypes.CreateAckRequest{Matchers: []string{"alertname=" + a.name}, By: "ann"}, nil)
	// Just after a partition, a node still sends the write to its last leader, and cannot learn whether it
	// arrived. I14 covers only confirmed writes.
	if err != nil && (leader == "" || !strings.Contains(err.Error(), string(model.ErrUnknownOutcome))) {
		r.violate("I14: %s refused an acknowledgement", m.host.ip)
	}
}

func (r *rotationRun) partition() {
	if r.rng.IntN(4) == 0 {
		r.logf("isolate every node")
		r.site.dropPacketsTo(r.site.ips()...)
		return
	}
	r.cutOff(oneOf(r.multiSite, r.site.machines))
}

func (r *rotationRun) cutOff(m *machine) {
	r.logf("%s is cut off", m.host.ip)
	r.net.Split([]string{m.host.ip}, slices.DeleteFunc(r.site.ips(), func(ip string) bool { return ip == m.host.ip }))
}

func (r *rotationRun) crash() {
	for range oneOf(r.multiSite, []int{1, 1, 2, 3}) {
		if up := r.site.running(); len(up) > 0 {
			r.kill(oneOf(r.multiSite, up))
		}
	}
}

func (r *rotationRun) kill(m *machine) {
	r.logf("kill %s", m.host.ip)
	m.kill()
	delete(r.opinions, m)
}

// restart starts the nodes that are down, and leaves the network as it is.
func (r *rotationRun) restart() {
	for _, m := range r.site.machines {
		if m.node == nil {
			r.start(m)
		}
	}
}

// start starts a node, and waits until it has loaded the configuration.
func (r *rotationRun) start(m *machine) {
	r.logf("start %s", m.host.ip)
	m.start()
	r.starting = m
	if m.host.clockOffset.Load() < 0 {
		r.startedBehindAt = time.Now()
	}
	for began := time.Now(); callAPI(m.node, "GET", adminPath+"/rotations?name=ops", "").Code != http.StatusOK; r.advance(100 * time.Millisecond) {
		if time.Since(began) > reachTime {
			r.violate("I27: %s does not know the rotation %v after its start", m.host.ip, reachTime)
		}
	}
	r.starting = nil
}

// restartWithWrongClock starts a node behind a partition, where no peer corrects its clock.
func (r *rotationRun) restartWithWrongClock() {
	m := r.site.machines[0] // always the same, so that most clocks are right
	if m.node != nil {
		r.kill(m)
	}
	r.cutOff(m)
	offset := oneOf(r.multiSite, []time.Duration{-wrongClock, wrongClock})
	r.logf("the clock of %s is off by %v", m.host.ip, offset)
	m.host.clockOffset.Store(int64(offset))
	r.start(m)
}

// heal ends the partitions and starts all nodes. They must correct a wrong clock themselves.
func (r *rotationRun) heal() {
	r.logf("heal")
	r.net.Heal()
	r.restart()
}

// check runs the checks that hold at any time.
func (r *rotationRun) check() {
	r.askNodes()
	r.checkPressesAreAnswered()
	arrivals := r.sink.Accepted()
	for _, a := range arrivals[r.seen:] {
		r.checkCause(a)
	}
	r.seen = len(arrivals)
	for m, o := range r.opinions {
		if time.Since(o.since) <= reachTime || time.Since(r.steppedAt) <= reachTime {
			continue
		}
		for _, a := range r.firing() {
			if at, status := r.lastTold(o.member, a); !r.acked[a] && (status != "firing" || at.Before(o.after)) {
				r.violate("I27: %s has named %s for %v, who was not notified of %s", m.host.ip, o.member, time.Since(o.since), a.name)
			}
		}
	}
}

// askNodes updates the nodes' opinions.
func (r *rotationRun) askNodes() {
	for _, m := range r.site.running() {
		if m == r.starting {
			continue
		}
		o, known := r.opinions[m]
		current := m.rotation("ops").Shifts[0]
		member := current.Member
		// Each shift begins with a notification, even if it follows one of the same member.
		if !current.From.Equal(o.shiftStart) {
			o.shiftStart, r.changedAt = current.From.Time, time.Now()
		}
		// On a node whose clock is behind, an alert ends later. It also begins later, and a restart loses the
		// record that this start was notified. I3 allows that duplicate, because the node has no quorum.
		clock := m.node.Cluster().Now()
		if slices.ContainsFunc(r.rules, func(a *alertRule) bool {
			return (!a.fires || a.began.Before(r.startedBehindAt)) && a.changed.After(o.clock) && !a.changed.After(clock)
		}) {
			r.changedAt = time.Now()
		}
		o.clock = clock
		r.opinions[m] = o
		r.lastNamed[o.member], r.lastNamed[member] = time.Now(), time.Now()
		if known && member == o.member {
			continue
		}
		r.logf("%s names %s", m.host.ip, member)
		next := opinion{member: member, since: time.Now(), shiftStart: o.shiftStart, clock: clock}
		if known && time.Since(o.since) > reachTime {
			next.after = o.since
			// The node may learn late of a shift, whose member the other nodes have already notified.
			if current.From.Before(next.after) {
				next.after = current.From.Time
			}
		}
		r.opinions[m], r.changedAt = next, time.Now()
	}
}

// checkCause checks that there was a reason for a notification.
func (r *rotationRun) checkCause(a testkit.Arrival) {
	to, limit := a.Message.Receiver, reachTime
	if to == "leads" {
		limit += gateTime + reachTime
	}
	if quiet := a.At.Sub(r.changedAt); quiet > limit {
		r.violate("I27: nothing has changed for %v, but there is another notification: %v", quiet, a.Message)
	}
	if slices.Contains(rosterMembers, to) && a.Message.Status == "firing" && a.At.Sub(r.lastNamed[to]) > groupInterval+slack {
		r.violate("I27: no node names %s, who got %v", to, a.Message)
	}
}

// lastTold returns the time of the last notification that told a receiver of an alert, and the
// alert's status in it. The status is empty if there was none.
func (r *rotationRun) lastTold(receiver string, a *alertRule) (at time.Time, status string) {
	for _, arrival := range r.sink.Accepted() {
		for _, told := range arrival.Message.Alerts {
			if arrival.Message.Receiver == receiver && told.Labels["alertname"] == a.name {
				at, status = arrival.At, told.Status
			}
		}
	}
	return at, status
}

// checkAgreement checks that all nodes have exactly the confirmed overrides, and name the right
// member.
func (r *rotationRun) checkAgreement() {
	var want []string
	for _, o := range r.overrides {
		if o.until.After(time.Now()) {
			want = append(want, o.id)
		}
	}
	slices.Sort(want)
	first := r.site.machines[0].rotation("ops")
	for _, m := range r.site.machines {
		got := m.rotation("ops")
		if r.endedAhead {
			got.Shifts[0].From = first.Shifts[0].From // I27 needs agreement only on the member
		}
		if !reflect.DeepEqual(got, first) {
			r.violate("I27: after the faults, %s has\n%+v\nbut the first node has\n%+v", m.host.ip, got, first)
		}
	}
	var ids []string
	for _, o := range first.Overrides {
		ids = append(ids, o.ID)
		if o.Pending {
			r.violate("I18: the override %s is still pending", o.ID)
		}
	}
	slices.Sort(ids)
	if !slices.Equal(ids, want) {
		r.violate("I14: the nodes have the overrides %v, want %v", ids, want)
	}
	for _, s := range first.Shifts {
		if s.Override != "" && !slices.Contains(ids, s.Override) {
			r.violate("I27: the override %s has ended, but puts %s on call from %v", s.Override, s.Member, s.From)
		}
	}
	if got, want := first.Shifts[0].Member, r.rotation.onCall("ops", r.overrides, time.Now()); got != want && !r.misdated {
		r.violate("I27: after the faults, the nodes name %s, want %s", got, want)
	}
}

// checkEnd checks that the last alert escalates, and that every receiver learns of the end of the
// alerts that it knows.
func (r *rotationRun) checkEnd() {
	if _, status := r.lastTold("leads", r.rules[len(r.rules)-1]); r.escalates && status != "firing" {
		r.violate("I22: the last alert was not escalated")
	}
	r.step(func() {
		for _, a := range r.firing() {
			r.toggle(a)
		}
	})
	r.advance(healthyDeadline + groupInterval)
	last := make(map[[2]string]*testkit.Message)
	for _, a := range r.sink.Accepted() {
		last[[2]string{a.Message.Receiver, a.Message.GroupKey}] = a.Message
	}
	for _, message := range last {
		if message.Status != "resolved" {
			r.violate("I1: all alerts are resolved, but this was the receiver's last notification: %v", message)
		}
	}
}
