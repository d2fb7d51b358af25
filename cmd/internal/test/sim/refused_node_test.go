package sim_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// TestRefusedNode checks I1 and I2 for a receiver that always refuses one node. That is harmless until
// the receiver has an outage for the other nodes too, because only then does it matter which node
// retries. Alerts fire during one outage, and their ends are due during another. Each notification must
// arrive once, and soon after the outage (see `tocsin help failures`).
func TestRefusedNode(t *testing.T) {
	if !exact && *simRuns == 0 && *simSeed == 0 {
		t.Skip("takes seconds of CPU time: make sim-scenarios, or pass -sim.runs")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		r := newRefusedNodeRun(sim)
		closeSink := r.refuse()
		defer closeSink()

		first := time.Now()
		r.beginOutage()
		for i := range 8 {
			sim.rules = append(sim.rules, &alertRule{name: fmt.Sprint("alert", i)})
			sim.toggle(sim.rules[i])
			sim.advance(sim.randomDuration(4 * time.Second))
		}
		r.awaitAll("firing")

		// Let the alerts end before the first group's next flush, and begin the outage just then.
		sim.advance(longGroupInterval - time.Since(first)%longGroupInterval - time.Second)
		for _, a := range sim.rules {
			sim.toggle(a)
		}
		r.beginOutage()
		r.awaitAll("resolved")
	})
}

const (
	// longGroupInterval is also the pause after a permanent error. It is longer than the delay that such an
	// error may cause, so that it shows if the other nodes wait for that pause.
	longGroupInterval = 3 * time.Minute
	// retryDelay is the longest pause after a temporary failure: a minute and a half, divided among three
	// nodes.
	retryDelay = 30 * time.Second
	// othersFailureDelay is the longest that a node waits after another node's permanent error.
	othersFailureDelay = time.Minute
	// longestConnectTimeout is the limit up to which the timeout for a connection grows.
	longestConnectTimeout = 30 * time.Second
	// firstSendTimeout is the deadline of a webhook. Each miss triples the node's next one.
	firstSendTimeout = 55 * time.Second
)

// refusal is the way in which the receiver refuses a node.
type refusal string

const (
	forbids      refusal = "responds with 403"
	resets       refusal = "refuses connections"
	neverReplies refusal = "never responds"
	dropsPackets refusal = "drops packets"
)

// refusedNodeRun is a run of TestRefusedNode.
type refusedNodeRun struct {
	*multiSite
	refused *machine
	refusal refusal
	// ahead is how far the refused node's clock is ahead. It is too little for the peers to correct.
	ahead time.Duration
	// outageEnd is the end of the latest outage, which may be in the future.
	outageEnd time.Time
}

func newRefusedNodeRun(sim *multiSite) *refusedNodeRun {
	s := sim.newSite("home", 3)
	s.writeFile("alertmanager.yml", fmt.Sprintf(`route: {receiver: team, group_by: [alertname], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers: [{name: team, webhook_configs: [{url: "http://%s:80/"}]}]
`, groupWait, longGroupInterval, sinkIP))
	// With latency, the leader wins if all nodes claim at once.
	latency := time.Millisecond + sim.randomDuration(20*time.Millisecond)
	for i, ip := range s.ips() {
		sim.net.Delay(ip, s.ips()[(i+1)%3], latency)
	}
	s.startAll()
	sim.advance(joinTime)

	// Any sixteen consecutive seeds have each refusal for the leader and a follower, with both clocks.
	r := &refusedNodeRun{multiSite: sim, refusal: []refusal{forbids, resets, neverReplies, dropsPackets}[sim.seed%4]}
	leads := sim.seed/4%2 == 0
	if sim.seed/8%2 == 1 {
		r.ahead = 2*time.Second + sim.randomDuration(2*time.Second)
	}
	r.refused = oneOf(sim, slices.DeleteFunc(s.running(), func(m *machine) bool { return m.node.Cluster().Raft.IsLeader() != leads }))
	r.refused.host.clockOffset.Store(int64(r.ahead))
	sim.logf("the receiver %s for %s (leader: %v, clock ahead by %v, latency %v)", r.refusal, r.refused.host.ip, leads, r.ahead, latency)
	return r
}

// refuse diverts the refused node's requests to an address that treats them as r.refusal says. It
// returns a function that frees the address.
func (r *refusedNodeRun) refuse() (free func()) {
	const ip = "10.9.0.2"
	r.refused.host.receiverAddress.Store(new(ip + ":80"))
	if r.refusal == dropsPackets {
		r.net.Cut(r.refused.host.ip, ip)
	}
	if r.refusal == dropsPackets || r.refusal == resets {
		return func() {}
	}
	l, err := r.net.Host(ip).Listen(80)
	r.must(err)
	r.net.MarkReceiver(ip)
	response := testkit.SinkResponse{Code: http.StatusForbidden}
	if r.refusal == neverReplies {
		response.Delay = time.Hour
	}
	sink := testkit.NewSinkOn("refusing", l)
	sink.Respond(func(int, *testkit.Message) testkit.SinkResponse { return response })
	return sink.Close
}

// beginOutage makes the receiver respond to the other nodes with 503 for a while.
func (r *refusedNodeRun) beginOutage() {
	length := oneOf(r.multiSite, []time.Duration{10, 40, 70, 70, 140})*time.Second + r.randomDuration(10*time.Second)
	r.logf("the receiver is down for %v", length)
	end := time.Now().Add(length)
	r.outageEnd = end
	r.sink.Respond(func(int, *testkit.Message) testkit.SinkResponse {
		if time.Now().Before(end) {
			return testkit.SinkResponse{Code: http.StatusServiceUnavailable}
		}
		return testkit.SinkResponse{}
	})
}

// awaitAll advances time until the receiver has been notified once of each alert's status.
func (r *refusedNodeRun) awaitAll(status string) {
	for _, a := range r.rules {
		due := a.began.Add(groupWait)
		for due.Before(a.changed) {
			due = due.Add(longGroupInterval)
		}
		possible := model.MaxTime(due, r.outageEnd)
		limit := r.longestDelay(possible.Sub(due))
		for len(r.received("team", a.name, status)) == 0 && time.Since(possible) <= limit {
			r.advance(time.Second)
		}
		got := r.received("team", a.name, status)
		if len(got) == 0 || got[0].At.Sub(possible) > limit {
			r.violate("I1: the receiver %s for one node, and was not told within %v after its outage that %s is %s", r.refusal, limit, a.name, status)
		}
		r.logf("%s is %s: notified after %v, of at most %v", a.name, status, got[0].At.Sub(possible), limit)
	}
	r.advance(slack)
	for _, a := range r.rules {
		if n := len(r.received("team", a.name, status)); n != 1 {
			r.violate("I2: got %d notifications that %s is %s, want 1", n, a.name, status)
		}
	}
}

// longestDelay returns how long after an outage a notification may arrive, if the outage has held it
// back for the given time. At worst a pause has just begun, and the refused node has the next turn.
func (r *refusedNodeRun) longestDelay(heldFor time.Duration) time.Duration {
	const turns = 2*turnTime + slack
	pause := retryDelay + turns
	// A node whose clock is ahead can also take the previous node's turn.
	attempts := time.Duration(1)
	if r.ahead > 0 {
		attempts = 2
	}
	switch r.refusal {
	case forbids:
		return pause + attempts*(othersFailureDelay+turns)
	case dropsPackets:
		return pause + attempts*(longestConnectTimeout+pause)
	case neverReplies:
		// After a missed deadline, the node leaves as much time to the others. So it makes only one attempt
		// in a row, and the longer deadline applies only after twice the first. No outage reaches a third.
		if heldFor+pause < 2*firstSendTimeout {
			return pause + firstSendTimeout + pause
		}
		return pause + 3*firstSendTimeout + pause
	default:
		return pause + attempts*pause
	}
}
