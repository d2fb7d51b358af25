//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
	"tocsin/dispatcher/loop"
)

// All returns all scenarios, in the order in which they start and the result table lists them.
func All() []Scenario {
	return slices.Concat(
		ofKind(DefaultTimings, defaultTimingScenarios()),
		ofKind("No fault", healthyScenarios()),
		ofKind(FlappingAlerts, flappingAlertScenarios()),
		ofKind("Crashes and restarts", crashScenarios()),
		ofKind("Frozen processes", pauseScenarios()),
		ofKind("Lasting partitions", partitionScenarios(), changeScenarios()),
		ofKind("Brief partitions and other network faults", briefPartitionScenarios(), poorNetworkScenarios()),
		ofKind("Alert sources cut off, or a failing receiver", sourceScenarios(), receiverScenarios()),
		ofKind("Full, failing or slow disks", diskScenarios(), []Scenario{hungVolumes()}, slowDiskScenarios()),
		ofKind("Wrong clocks", clockScenarios()),
		ofKind("A load balancer", []Scenario{{Name: "load balancer", Plan: longPlan, Balanced: true, Want: noAnomalies(baseDelay)}}),
	)
}

// ofKind concatenates the lists, and sets the Kind of each scenario.
func ofKind(kind string, lists ...[]Scenario) []Scenario {
	scenarios := slices.Concat(lists...)
	for i := range scenarios {
		scenarios[i].Kind = kind
	}
	return scenarios
}

// The times at which faults start and end, in seconds. A brief fault ends before an isolated node
// starts to send without a quorum.
const (
	faultStart    = 24.0
	faultEnd      = 58.0
	briefFaultEnd = faultStart + 15
)

// The plans for a long fault and for a brief fault.
var (
	longPlan  = Plan{From: faultStart, To: faultEnd}
	briefPlan = Plan{From: faultStart, To: briefFaultEnd + 8, Length: 118}
)

// step returns a Step whose action cannot fail.
func step(at float64, description string, do func(*Testbed)) Step {
	return Step{at, description, func(_ context.Context, tb *Testbed) error { do(tb); return nil }}
}

// heal returns a step that removes all network faults.
func heal(at float64) Step { return step(at, "heal", func(tb *Testbed) { tb.Net.Heal() }) }

// pickLeader makes the leader the victim.
func pickLeader(ctx context.Context, tb *Testbed) (err error) {
	tb.Victim, err = tb.Leader(ctx)
	return err
}

// pickFollower makes a follower the victim.
func pickFollower(ctx context.Context, tb *Testbed) error {
	leader, err := tb.Leader(ctx)
	if err == nil {
		tb.Victim = tb.OtherNodes(leader)[nodeCount-2]
	}
	return err
}

// pickNode makes node i the victim.
func pickNode(i int) func(context.Context, *Testbed) error {
	return func(_ context.Context, tb *Testbed) error { tb.Victim = tb.Nodes[i]; return nil }
}

// noAnomalies returns a Want that allows no anomalies and limits the delay of every first
// notification to maxDelay seconds.
func noAnomalies(maxDelay float64) Want { return Want{First: firstWithin(maxDelay)} }

func healthyScenarios() []Scenario {
	frequent := shortTiming
	frequent.Interval = 10
	return []Scenario{
		{Name: "healthy", Plan: longPlan, Want: noAnomalies(baseDelay), Short: true},
		{Name: "healthy, group_interval 10 s", Plan: Plan{Timing: frequent, From: 15, To: 60, Length: 125}, Want: noAnomalies(baseDelay)},
	}
}

// kill returns a step that kills the victim.
func kill(at float64) Step {
	return Step{at, "kill", func(_ context.Context, tb *Testbed) error { return tb.Victim.Kill() }}
}

// restart returns a step that starts the victim again.
func restart(at float64) Step {
	return Step{at, "start again", func(_ context.Context, tb *Testbed) error { return tb.Victim.Start() }}
}

func crashScenarios() []Scenario {
	// The negative Shift makes some groups begin shortly before the kill, and others shortly after
	// it.
	killed := func(name string, pick func(context.Context, *Testbed) error, extraDelay float64) Scenario {
		return Scenario{Name: name, Plan: Plan{From: faultStart, To: faultEnd, Shift: -1.5}, Arrange: pick, Steps: []Step{kill(faultStart), restart(faultEnd)}, Want: noAnomalies(baseDelay + extraDelay)}
	}
	all := Scenario{
		Name: "all killed, alerts resolve meanwhile", Plan: longPlan, Short: true,
		Steps: []Step{
			{faultStart, "kill all", func(_ context.Context, tb *Testbed) error { return forEachNode(tb.Nodes, (*Node).Kill) }},
			{faultEnd - 4, "start all", func(_ context.Context, tb *Testbed) error { return forEachNode(tb.Nodes, (*Node).Start) }},
		},
		Want: Want{First: []FirstWant{{Span{-1, faultStart - 3}, baseDelay}}},
	}
	leader := killed("leader killed", pickLeader, 3)
	leader.Short = true
	return []Scenario{
		killed("node 1 killed", pickNode(0), 3), killed("node 2 killed", pickNode(1), 3), killed("node 3 killed", pickNode(2), 3),
		killed("follower killed (the first-ranked sender of some groups)", pickFollower, 1.5),
		leader, killedWhileSending(), twoDead(), all,
		{Name: "rolling restart", Plan: longPlan, Steps: restartInTurn(faultStart, 10), Want: noAnomalies(baseDelay + 1.5)},
		{Name: "all restarted at once", Plan: longPlan, Steps: []Step{{faultStart, "restart all", restartAll}}, Want: noAnomalies(15)},
	}
}

// twoDead returns a scenario in which the machines of the leader and a follower fail. Unlike a killed
// process, a dead machine does not refuse connections.
func twoDead() Scenario {
	dead := func(tb *Testbed) []*Node { return []*Node{tb.Victim, tb.OtherNodes(tb.Victim)[0]} }
	return Scenario{
		Name: "two nodes dead", Plan: longPlan, Arrange: pickLeader, Want: noAnomalies(20),
		Steps: []Step{
			isolateAll(faultStart),
			{faultStart, "kill two", func(_ context.Context, tb *Testbed) error { return forEachNode(dead(tb), (*Node).Kill) }},
			heal(faultEnd),
			{faultEnd, "start again", func(_ context.Context, tb *Testbed) error { return forEachNode(dead(tb), (*Node).Start) }},
		},
	}
}

// killedWhileSending returns a scenario that kills a node in the middle of a notification.
func killedWhileSending() Scenario {
	return Scenario{
		Name: "node killed holding the claim", Plan: longPlan,
		Steps: []Step{
			step(faultStart, "the next sender is killed before the response", func(tb *Testbed) { tb.onNextSend((*Node).Kill, 5*time.Second) }),
			restart(faultEnd),
		},
		Want: noAnomalies(baseDelay + 12),
	}
}

// onNextSend sets a trap for the next notification. When it arrives, its sender becomes the victim,
// and the fault is injected into that node. The receiver then responds after the given delay.
func (tb *Testbed) onNextSend(inject func(*Node) error, delay time.Duration) {
	injected := false
	tb.Sink.Respond(func(_ int, m *testkit.Message) testkit.SinkResponse {
		a, err := parseNotification(m)
		if injected || err != nil {
			return testkit.SinkResponse{}
		}
		for _, n := range tb.Nodes {
			if n.Host.Name == a.Node {
				injected, tb.Victim = true, n
				tb.Logf("%s sends %s", n.Host.Name, a.Group)
				if err := inject(n); err != nil {
					tb.Logf("inject fault: %v", err)
				}
				return testkit.SinkResponse{Delay: delay}
			}
		}
		return testkit.SinkResponse{}
	})
}

// restartInTurn returns steps that restart the nodes one by one, gap seconds apart.
func restartInTurn(from, gap float64) []Step {
	var steps []Step
	for i := range nodeCount {
		steps = append(steps, Step{from + gap*float64(i), "restart", func(_ context.Context, tb *Testbed) error {
			tb.Victim = tb.Nodes[i]
			if err := tb.Victim.Terminate(15 * time.Second); err != nil {
				return err
			}
			return tb.Victim.Start()
		}})
	}
	return steps
}

// isolateVictim returns a step that sets the links between the victim and the other nodes to l.
func isolateVictim(at float64, l Link) Step {
	return step(at, "cut", func(tb *Testbed) { tb.Isolate(tb.Victim, l) })
}

// isolateAll returns a step that cuts all nodes off from one another.
func isolateAll(at float64) Step {
	return step(at, "every node alone", func(tb *Testbed) { tb.SetNodeLinks(Link{Cut: true}) })
}

func partitionScenarios() []Scenario {
	// The majority side notifies as usual. The isolated node may send one duplicate for each state
	// of a group.
	minorityRepeats := func(extraDelay float64) Want {
		return Want{PerState: 1, SameID: true, QuietFrom: faultEnd + 1, First: firstWithin(baseDelay + extraDelay)}
	}
	alone := Want{
		PerState: 2, SameID: true, QuietFrom: faultEnd + 1,
		First: []FirstWant{{Span{-1, faultStart - 2}, baseDelay}, {Span{faultStart - 2, faultStart + 20}, 20}, {Span{faultStart + 20, faultEnd - 1}, baseDelay}},
		Posts: &PostWant{Span{faultStart, faultEnd}, 0.050},
	}
	cutOff := Link{Cut: true}
	// A one-way loss breaks every protocol that needs responses.
	dropIncoming := step(faultStart, "drop traffic to the victim", func(tb *Testbed) {
		for _, o := range tb.OtherNodes(tb.Victim) {
			tb.Net.Set(o.Host.Octet, tb.Victim.Host.Octet, Link{Cut: true})
		}
	})
	return []Scenario{
		{Name: "minority cut", Plan: longPlan, Arrange: pickFollower, Steps: []Step{isolateVictim(faultStart, cutOff), heal(faultEnd)}, Want: minorityRepeats(1.5)},
		{Name: "leader cut", Plan: longPlan, Arrange: pickLeader, Steps: []Step{isolateVictim(faultStart, cutOff), heal(faultEnd)}, Want: minorityRepeats(3)},
		{Name: "every node alone", Plan: longPlan, Steps: []Step{isolateAll(faultStart), heal(faultEnd)}, Want: alone, Short: true},
		{Name: "one-way loss: leader receives nothing", Plan: longPlan, Arrange: pickLeader, Steps: []Step{dropIncoming, heal(faultEnd)}, Want: minorityRepeats(3)},
		{Name: "one-way loss: follower receives nothing", Plan: longPlan, Arrange: pickFollower, Steps: []Step{dropIncoming, heal(faultEnd)}, Want: minorityRepeats(3)},
	}
}

// briefPartitionScenarios returns the partitions that heal before a node sends without a quorum.
func briefPartitionScenarios() []Scenario {
	return []Scenario{
		{Name: "minority cut, heals in 15 s", Plan: briefPlan, Arrange: pickFollower, Steps: []Step{isolateVictim(faultStart, Link{Cut: true}), heal(briefFaultEnd)}, Want: noAnomalies(baseDelay + 1.5)},
		{Name: "leader cut, heals in 15 s", Plan: briefPlan, Arrange: pickLeader, Steps: []Step{isolateVictim(faultStart, Link{Cut: true}), heal(briefFaultEnd)}, Want: noAnomalies(baseDelay + 3)},
		{Name: "every node alone, heals in 15 s", Plan: briefPlan, Steps: []Step{isolateAll(faultStart), heal(briefFaultEnd)}, Want: noAnomalies(20)},
		flapping(),
	}
}

// flapping returns a scenario that repeatedly cuts the leader off and heals the partition.
func flapping() Scenario {
	s := Scenario{Name: "flapping: leader cut 6 s in every 10", Plan: Plan{From: faultStart, To: faultStart + 50}, Arrange: pickLeader, Want: noAnomalies(20)}
	for at := faultStart; at < faultStart+50; at += 10 {
		s.Steps = append(s.Steps, isolateVictim(at, Link{Cut: true}), heal(at+6))
	}
	return s
}

// poorNetworkScenarios returns the scenarios in which the links between nodes delay or drop some
// of the traffic.
func poorNetworkScenarios() []Scenario {
	mesh := func(name string, l Link, want Want) Scenario {
		return Scenario{Name: name, Plan: longPlan, Steps: []Step{step(faultStart, name, func(tb *Testbed) { tb.SetNodeLinks(l) }), heal(faultEnd)}, Want: want}
	}
	return []Scenario{
		{Name: "slow network: 100 ms each way", Plan: longPlan, Want: noAnomalies(baseDelay + 0.5), Steps: []Step{
			step(5, "slow links", func(tb *Testbed) { tb.SetNodeLinks(Link{Delay: 100 * time.Millisecond}) }),
		}},
		// The limit is that of I10, plus the lifetime of a claim whose node never learns of it.
		mesh("30 % loss between nodes", Link{Loss: 0.3}, noAnomalies(35)),
		mesh("no UDP", Link{Block: UDP}, noAnomalies(baseDelay)),
		mesh("9094/tcp blocked, UDP open", Link{Block: ClusterTCP}, Want{PerState: 2, SameID: true, QuietFrom: faultEnd + 1, First: firstWithin(20)}),
	}
}

func sourceScenarios() []Scenario {
	// Restrict the sources to one node before the workload starts.
	reachOnly := func(pick func(context.Context, *Testbed) error) func(context.Context, *Testbed) error {
		return func(ctx context.Context, tb *Testbed) error {
			if err := pick(ctx, tb); err != nil {
				return err
			}
			for _, o := range tb.OtherNodes(tb.Victim) {
				tb.SetSourceLinks(o, Link{Cut: true})
			}
			return nil
		}
	}
	return []Scenario{
		{Name: "sources reach one node only", Plan: longPlan, Arrange: reachOnly(pickFollower), Want: noAnomalies(baseDelay), Short: true},
		{Name: "each source reaches a different single node", Plan: longPlan, Want: noAnomalies(baseDelay + 0.5), Arrange: func(_ context.Context, tb *Testbed) error {
			for i := range byte(sourceCount) {
				for _, n := range tb.Nodes {
					tb.Net.SetBoth(sourceHost+i, n.Host.Octet, Link{Cut: n.Host.Octet != 2+i})
				}
			}
			return nil
		}},
		// The sources retry every ten seconds, and TCP retransmits a request seven seconds after it
		// was sent. The first request to arrive after the partition heals is therefore stale: it
		// reports an alert as firing although the alert has since resolved.
		{Name: "sources cut from one node for a minute", Plan: Plan{From: faultStart, To: faultStart + 60}, Arrange: pickLeader, Want: noAnomalies(baseDelay + 0.5), Steps: []Step{
			step(faultStart, "sources cut", func(tb *Testbed) { tb.SetSourceLinks(tb.Victim, Link{Cut: true}) }), heal(faultStart + 56),
		}},
	}
}

// respondWith returns steps that make the receiver give the same response throughout a span.
func respondWith(response testkit.SinkResponse, span Span) []Step {
	return []Step{
		step(span.From, "the receiver's fault begins", func(tb *Testbed) {
			tb.Sink.Respond(func(int, *testkit.Message) testkit.SinkResponse { return response })
		}),
		step(span.To, "the receiver recovers", func(tb *Testbed) { tb.Sink.Respond(nil) }),
	}
}

func receiverScenarios() []Scenario {
	// responds returns a scenario in which the receiver gives the same response for faultLength
	// seconds. The run lasts runLength seconds, or the default if that is 0.
	responds := func(name string, faultLength, runLength float64, response testkit.SinkResponse) Scenario {
		plan := Plan{From: faultStart, To: faultStart + faultLength, Length: runLength}
		return Scenario{Name: name, Plan: plan, Steps: respondWith(response, Span{plan.From, plan.To})}
	}
	return []Scenario{
		{Name: "receiver cut from one node", Plan: longPlan, Arrange: pickLeader, Want: noAnomalies(baseDelay + 12), Steps: []Step{
			step(faultStart, "receiver cut", func(tb *Testbed) { tb.Net.SetBoth(tb.Victim.Host.Octet, sinkHost, Link{Cut: true}) }), heal(faultEnd),
		}},
		responds("receiver down for 100 s", 100, 210, testkit.SinkResponse{Code: 503}),
		responds("receiver responds with 429 for 40 s", 40, 0, testkit.SinkResponse{Code: 429, Header: http.Header{"Retry-After": {"5"}}}),
		responds("receiver takes 8 s to respond", 40, 0, testkit.SinkResponse{Delay: 8 * time.Second}),
	}
}

// freeze returns a step that stops the victim's process.
func freeze(at float64) Step {
	return Step{at, "freeze", func(_ context.Context, tb *Testbed) error { return tb.Victim.Signal(syscall.SIGSTOP) }}
}

// wake returns a step that resumes the victim's process.
func wake(at float64) Step {
	return Step{at, "wake", func(_ context.Context, tb *Testbed) error { return tb.Victim.Signal(syscall.SIGCONT) }}
}

func pauseScenarios() []Scenario {
	const pause = 40
	stop := func(n *Node) error { return n.Signal(syscall.SIGSTOP) }
	// The alerts that the frozen node was about to notify resolve before it resumes.
	resolveDuringPause := func(p Plan) Workload {
		s := p.Workload()
		for i := range s.Alerts {
			if a := &s.Alerts[i]; a.Group == "g20" || a.Group == "g22" {
				a.Firing = []Span{{a.Firing[0].From, faultStart + pause - 10}}
			}
		}
		return s
	}
	frozen := func(name string, pick func(context.Context, *Testbed) error) Scenario {
		return Scenario{Name: name, Plan: Plan{From: faultStart, To: faultStart + 40}, Workload: resolveDuringPause, Arrange: pick, Want: noAnomalies(baseDelay + 12), Steps: []Step{freeze(faultStart), wake(faultStart + pause)}}
	}
	// The receiver accepted the notification, but only the frozen sender can know that. The next
	// sender repeats it with the same ID. The frozen sender later cannot tell whether its request
	// arrived before the resolved notification, so that is repeated too.
	unconfirmed := Want{Duplicates: 2, First: firstWithin(baseDelay + 12)}
	during := Scenario{Name: "sender frozen 40 s during a send", Plan: Plan{From: faultStart, To: faultStart + 46}, Workload: resolveDuringPause, Want: unconfirmed, Steps: []Step{
		step(faultStart, "the next sender freezes before the response", func(tb *Testbed) { tb.onNextSend(stop, 5*time.Second) }),
		wake(faultStart + 46),
	}}
	after := Scenario{Name: "sender frozen 40 s after a send", Plan: Plan{From: faultStart, To: faultStart + 46}, Workload: resolveDuringPause, Want: unconfirmed, Steps: []Step{
		step(faultStart, "the next sender freezes before it reads the response", func(tb *Testbed) { tb.onNextSend(stop, 0) }),
		wake(faultStart + 46),
	}}
	return []Scenario{frozen("follower frozen 40 s", pickFollower), frozen("leader frozen 40 s", pickLeader), frozenBeforeSend(pause, resolveDuringPause), during, after, overloadedThenTwoDead()}
}

// pickFirstNodeAs returns a function that makes the first node the victim. If necessary, the
// function transfers leadership, so that the node is the leader if asLeader is set, and a follower
// otherwise. Alertmanager has no leader, so asLeader is ignored for it.
func pickFirstNodeAs(asLeader bool) func(context.Context, *Testbed) error {
	return func(ctx context.Context, tb *Testbed) error {
		tb.Victim = tb.Nodes[0]
		if tb.Sys.Name != Tocsin {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		for {
			leader, err := tb.Leader(ctx)
			if err == nil && (leader == tb.Victim) == asLeader {
				return nil
			}
			if err == nil {
				next := tb.Nodes[0]
				if !asLeader {
					next = tb.Nodes[1]
				}
				err = tb.transferLeadership(ctx, leader, next)
			}
			if !loop.Sleep(ctx, 200*time.Millisecond) {
				return fmt.Errorf("set the role of n1 (leader: %v): %w", asLeader, err)
			}
		}
	}
}

func (tb *Testbed) transferLeadership(ctx context.Context, from, to *Node) error {
	v, err := to.clusterView(ctx)
	if err != nil {
		return err
	}
	return from.Do(ctx, "POST", "/api/tocsin/v1/raft/transfer-leadership", map[string]string{"id": v.name}, nil)
}

// frozenBeforeSend returns a scenario that freezes the next sender after it has decided to send but
// before it has connected, and resumes it later.
func frozenBeforeSend(pause float64, workload func(Plan) Workload) Scenario {
	return Scenario{
		Name: "sender frozen 40 s before a send", Plan: Plan{From: faultStart, To: faultStart + pause + 6}, Workload: workload, Want: noAnomalies(baseDelay + 12),
		// Force a new connection for every notification.
		Prepare: func(_ context.Context, tb *Testbed) error { tb.Sink.DisableKeepAlives(); return nil },
		Steps: []Step{
			step(faultStart, "the next sender freezes when it connects", func(tb *Testbed) {
				tb.Net.Watch(func(from, to byte, frame []byte) {
					if to == sinkHost && from <= nodeCount && isSYN(frame) && !tb.trapped.Swap(true) {
						tb.Victim = tb.Nodes[from-1]
						tb.Logf("%s connects", tb.Victim.Host.Name)
						tb.Net.Set(from, to, Link{Cut: true})
						if err := fault.Pause(tb.Victim.PID()); err != nil {
							tb.Logf("pause: %v", err)
						}
					}
				})
			}),
			{faultStart + pause + 6, "wake", func(_ context.Context, tb *Testbed) error {
				if !tb.trapped.Load() {
					return fmt.Errorf("no node sent a notification")
				}
				tb.Net.Heal()
				return fault.Resume(tb.Victim.PID())
			}},
		},
	}
}

// restartAll shuts all nodes down gracefully and starts them again.
func restartAll(_ context.Context, tb *Testbed) error {
	if err := forEachNode(tb.Nodes, func(n *Node) error { return n.Terminate(20 * time.Second) }); err != nil {
		return err
	}
	return forEachNode(tb.Nodes, (*Node).Start)
}
