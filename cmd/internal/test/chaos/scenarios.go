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
)

// All returns all scenarios, in the order of the table.
func All() []Scenario {
	return slices.Concat(healthyScenarios(), crashScenarios(), partitionScenarios(), lossScenarios(), sourceScenarios(), receiverScenarios(), pauseScenarios(), changeScenarios(), hostScenarios())
}

// The start of a fault and the ends of a long and a brief one, in seconds. A brief fault ends
// before an isolated node sends without a quorum.
const (
	faultStart    = 24.0
	faultEnd      = 58.0
	briefFaultEnd = faultStart + 15
)

// The plans for a long fault and a brief one.
var (
	long  = Plan{From: faultStart, To: faultEnd}
	brief = Plan{From: faultStart, To: briefFaultEnd + 8, Length: 118}
)

// step returns a Step whose action cannot fail.
func step(at float64, what string, do func(*Testbed)) Step {
	return Step{at, what, func(_ context.Context, w *Testbed) error { do(w); return nil }}
}

// heal returns a step that removes all network faults.
func heal(at float64) Step { return step(at, "heal", func(w *Testbed) { w.Net.Heal() }) }

// pickLeader makes the leader the victim.
func pickLeader(ctx context.Context, w *Testbed) (err error) {
	w.Victim, err = w.Leader(ctx)
	return err
}

// pickFollower makes a follower the victim.
func pickFollower(ctx context.Context, w *Testbed) error {
	leader, err := w.Leader(ctx)
	if err == nil {
		w.Victim = w.Others(leader)[nodes-2]
	}
	return err
}

// pickNode makes node i the victim.
func pickNode(i int) func(context.Context, *Testbed) error {
	return func(_ context.Context, w *Testbed) error { w.Victim = w.Nodes[i]; return nil }
}

// clean allows no anomalies, and limits all first notification delays to first.
func clean(first float64) Want { return Want{First: within(first)} }

func healthyScenarios() []Scenario {
	return []Scenario{
		{Name: "healthy", Plan: long, Want: clean(baseDelay), Short: true},
		{Name: "healthy, group_interval 10 s", Plan: Plan{From: 15, To: 60}, Interval: 10, Want: clean(baseDelay)},
		{Name: "slow network: 100 ms each way", Plan: long, Want: clean(baseDelay + 0.5), Steps: []Step{
			step(5, "slow links", func(w *Testbed) { w.Mesh(Link{Delay: 100 * time.Millisecond}) }),
		}},
	}
}

// kill returns a step that kills the victim.
func kill(at float64) Step {
	return Step{at, "kill", func(_ context.Context, w *Testbed) error { return w.Victim.Kill() }}
}

// restart returns a step that starts the victim again.
func restart(at float64) Step {
	return Step{at, "start again", func(_ context.Context, w *Testbed) error { return w.Victim.Start() }}
}

func crashScenarios() []Scenario {
	// Groups begin shortly before and after the kill.
	killed := func(name string, pick func(context.Context, *Testbed) error, first float64) Scenario {
		return Scenario{Name: name, Plan: Plan{From: faultStart, To: faultEnd, Shift: -1.5}, Settle: pick, Steps: []Step{kill(faultStart), restart(faultEnd)}, Want: clean(baseDelay + first)}
	}
	all := Scenario{
		Name: "all killed, alerts end meanwhile", Plan: long, Short: true,
		Steps: []Step{
			{faultStart, "kill all", func(_ context.Context, w *Testbed) error { return Each(w.Nodes, (*Node).Kill) }},
			{faultEnd - 4, "start all", func(_ context.Context, w *Testbed) error { return Each(w.Nodes, (*Node).Start) }},
		},
		Want: Want{First: []FirstWant{{Span{-1, faultStart - 3}, baseDelay}}},
	}
	leader := killed("leader killed", pickLeader, 3)
	leader.Short = true
	return []Scenario{
		killed("node 1 killed", pickNode(0), 3), killed("node 2 killed", pickNode(1), 3), killed("node 3 killed", pickNode(2), 3),
		killed("follower killed (a dead first rank)", pickFollower, 1.5),
		leader, killedHolding(), all, rollingRestart(),
		{Name: "all restarted at once", Plan: long, Steps: []Step{{faultStart, "restart all", restartAll}}, Want: clean(15)},
	}
}

// killedHolding kills a node in the middle of a notification.
func killedHolding() Scenario {
	return Scenario{
		Name: "node killed holding the claim", Plan: long,
		Steps: []Step{
			step(faultStart, "the next sender is killed before the response", func(w *Testbed) { w.onNextSend((*Node).Kill, 5*time.Second) }),
			restart(faultEnd),
		},
		Want: clean(baseDelay + 12),
	}
}

// onNextSend makes the sender of the next notification the victim, calls do on it, and then delays
// the response.
func (w *Testbed) onNextSend(do func(*Node) error, delay time.Duration) {
	struck := false
	w.Sink.Respond(func(_ int, m *testkit.Message) testkit.SinkResponse {
		a, err := parseNotification(m)
		if struck || err != nil {
			return testkit.SinkResponse{}
		}
		for _, n := range w.Nodes {
			if n.Name == a.Node {
				struck, w.Victim = true, n
				w.Logf("%s sends %s", n.Name, a.Group)
				if err := do(n); err != nil {
					w.Logf("inject fault: %v", err)
				}
				return testkit.SinkResponse{Delay: delay}
			}
		}
		return testkit.SinkResponse{}
	})
}

// rollingRestart restarts the nodes one by one.
func rollingRestart() Scenario {
	s := Scenario{Name: "rolling restart", Plan: long, Want: clean(baseDelay + 1.5)}
	for i := range nodes {
		s.Steps = append(s.Steps, Step{faultStart + 10*float64(i), "restart", func(_ context.Context, w *Testbed) error {
			w.Victim = w.Nodes[i]
			if err := w.Victim.Terminate(15 * time.Second); err != nil {
				return err
			}
			return w.Victim.Start()
		}})
	}
	return s
}

// cut returns a step that sets the links between the victim and the other nodes to l.
func cut(at float64, l Link) Step {
	return step(at, "cut", func(w *Testbed) { w.Isolate(w.Victim, l) })
}

// isolateAll returns a step that cuts all nodes off from one another.
func isolateAll(at float64) Step {
	return step(at, "every node alone", func(w *Testbed) { w.Mesh(Link{Cut: true}) })
}

func partitionScenarios() []Scenario {
	// The majority notifies as usual, and the minority may repeat each state once.
	island := func(first float64) Want {
		return Want{PerState: 1, SameID: true, QuietFrom: faultEnd + 1, First: within(baseDelay + first)}
	}
	alone := Want{
		PerState: 2, SameID: true, QuietFrom: faultEnd + 1,
		First: []FirstWant{{Span{-1, faultStart - 2}, baseDelay}, {Span{faultStart - 2, faultStart + 20}, 20}, {Span{faultStart + 20, faultEnd - 1}, baseDelay}},
		Posts: &PostWant{Span{faultStart, faultEnd}, 0.050},
	}
	cutOff := Link{Cut: true}
	return []Scenario{
		{Name: "minority cut", Plan: long, Settle: pickFollower, Steps: []Step{cut(faultStart, cutOff), heal(faultEnd)}, Want: island(1.5)},
		{Name: "leader cut", Plan: long, Settle: pickLeader, Steps: []Step{cut(faultStart, cutOff), heal(faultEnd)}, Want: island(3)},
		{Name: "minority cut, heals in 15 s", Plan: brief, Settle: pickFollower, Steps: []Step{cut(faultStart, cutOff), heal(briefFaultEnd)}, Want: clean(baseDelay + 1.5)},
		{Name: "leader cut, heals in 15 s", Plan: brief, Settle: pickLeader, Steps: []Step{cut(faultStart, cutOff), heal(briefFaultEnd)}, Want: clean(baseDelay + 3)},
		{Name: "every node alone", Plan: long, Steps: []Step{isolateAll(faultStart), heal(faultEnd)}, Want: alone, Short: true},
		{Name: "every node alone, heals in 15 s", Plan: brief, Steps: []Step{isolateAll(faultStart), heal(briefFaultEnd)}, Want: clean(20)},
		flapping(),
	}
}

// flapping repeatedly cuts the leader off and heals the partition.
func flapping() Scenario {
	s := Scenario{Name: "flapping: leader cut 6 s in every 10", Plan: Plan{From: faultStart, To: faultStart + 50}, Settle: pickLeader, Want: clean(20)}
	for at := faultStart; at < faultStart+50; at += 10 {
		s.Steps = append(s.Steps, cut(at, Link{Cut: true}), heal(at+6))
	}
	return s
}

func lossScenarios() []Scenario {
	deaf := step(faultStart, "drop traffic to the victim", func(w *Testbed) {
		for _, o := range w.Others(w.Victim) {
			w.Net.Set(o.Octet, w.Victim.Octet, Link{Cut: true})
		}
	})
	// A one-way loss breaks every protocol that needs responses.
	oneWay := Want{PerState: 1, SameID: true, QuietFrom: faultEnd + 1, First: within(baseDelay + 3)}
	mesh := func(name string, l Link, want Want) Scenario {
		return Scenario{Name: name, Plan: long, Steps: []Step{step(faultStart, name, func(w *Testbed) { w.Mesh(l) }), heal(faultEnd)}, Want: want}
	}
	return []Scenario{
		{Name: "one-way loss: leader hears nobody", Plan: long, Settle: pickLeader, Steps: []Step{deaf, heal(faultEnd)}, Want: oneWay},
		{Name: "one-way loss: follower hears nobody", Plan: long, Settle: pickFollower, Steps: []Step{deaf, heal(faultEnd)}, Want: oneWay},
		mesh("30 % loss between nodes", Link{Loss: 0.3}, clean(15)),
		mesh("no UDP", Link{Block: UDP}, clean(baseDelay)),
		mesh("9094/tcp blocked, UDP open", Link{Block: Nodes}, Want{PerState: 2, SameID: true, QuietFrom: faultEnd + 1, First: within(20)}),
	}
}

func sourceScenarios() []Scenario {
	// Restrict the sources to one node before the workload starts.
	only := func(pick func(context.Context, *Testbed) error) func(context.Context, *Testbed) error {
		return func(ctx context.Context, w *Testbed) error {
			if err := pick(ctx, w); err != nil {
				return err
			}
			for _, o := range w.Others(w.Victim) {
				w.SetSourceLinks(o, Link{Cut: true})
			}
			return nil
		}
	}
	return []Scenario{
		{Name: "load balancer", Plan: long, Balanced: true, Want: clean(baseDelay)},
		{Name: "sources reach one node only", Plan: long, Settle: only(pickFollower), Want: clean(baseDelay), Short: true},
		{Name: "each source reaches another node only", Plan: long, Want: clean(baseDelay + 0.5), Settle: func(_ context.Context, w *Testbed) error {
			for i := range byte(sources) {
				for _, n := range w.Nodes {
					w.Net.SetBoth(sourceHost+i, n.Octet, Link{Cut: n.Octet != 2+i})
				}
			}
			return nil
		}},
		// The sources retry every ten seconds, and TCP retransmits seven seconds later. So the
		// first request to arrive after the heal is stale: it shows an alert as firing that has
		// since resolved.
		{Name: "sources cut from one node for a minute", Plan: Plan{From: faultStart, To: faultStart + 60}, Settle: pickLeader, Want: clean(baseDelay + 0.5), Steps: []Step{
			step(faultStart, "sources cut", func(w *Testbed) { w.SetSourceLinks(w.Victim, Link{Cut: true}) }), heal(faultStart + 56),
		}},
	}
}

func receiverScenarios() []Scenario {
	// responds makes the receiver respond with ans for length seconds.
	responds := func(name string, length, most float64, ans testkit.SinkResponse) Scenario {
		return Scenario{Name: name, Plan: Plan{From: faultStart, To: faultStart + length, Length: most}, Steps: []Step{
			step(faultStart, name, func(w *Testbed) { w.Sink.Respond(func(int, *testkit.Message) testkit.SinkResponse { return ans }) }),
			step(faultStart+length, "the receiver recovers", func(w *Testbed) { w.Sink.Respond(nil) }),
		}}
	}
	return []Scenario{
		{Name: "receiver cut from one node", Plan: long, Settle: pickLeader, Want: clean(baseDelay + 12), Steps: []Step{
			step(faultStart, "receiver cut", func(w *Testbed) { w.Net.SetBoth(w.Victim.Octet, sinkHost, Link{Cut: true}) }), heal(faultEnd),
		}},
		responds("receiver down for 100 s", 100, 210, testkit.SinkResponse{Code: 503}),
		responds("receiver answers 429 for 40 s", 40, 0, testkit.SinkResponse{Code: 429, Header: http.Header{"Retry-After": {"5"}}}),
		responds("receiver takes 8 s to answer", 40, 0, testkit.SinkResponse{Delay: 8 * time.Second}),
	}
}

func pauseScenarios() []Scenario {
	const pause = 40
	stop := func(n *Node) error { return n.Signal(syscall.SIGSTOP) }
	wake := Step{faultStart + pause, "wake", func(_ context.Context, w *Testbed) error { return w.Victim.Signal(syscall.SIGCONT) }}
	// The alerts that the frozen node was about to notify resolve before it resumes.
	ends := func(p Plan) Workload {
		s := p.Workload()
		for i := range s.Alerts {
			if a := &s.Alerts[i]; a.Group == "g20" || a.Group == "g22" {
				a.Firing = []Span{{a.Firing[0].From, faultStart + pause - 10}}
			}
		}
		return s
	}
	frozen := func(name string, pick func(context.Context, *Testbed) error) Scenario {
		return Scenario{Name: name, Plan: Plan{From: faultStart, To: faultStart + 40}, Workload: ends, Settle: pick, Want: clean(baseDelay + 12), Steps: []Step{
			{faultStart, "freeze", func(_ context.Context, w *Testbed) error { return stop(w.Victim) }}, wake,
		}}
	}
	// The receiver accepted the notification, but only the frozen sender can know that. The next
	// sender repeats it with the same ID.
	unconfirmed := Want{Duplicates: 1, SameID: true, First: within(baseDelay + 12)}
	during := Scenario{Name: "sender frozen 40 s during a send", Plan: Plan{From: faultStart, To: faultStart + 46}, Workload: ends, Want: unconfirmed, Steps: []Step{
		step(faultStart, "the next sender freezes before the response", func(w *Testbed) { w.onNextSend(stop, 5*time.Second) }),
		{faultStart + 46, "wake", func(_ context.Context, w *Testbed) error { return w.Victim.Signal(syscall.SIGCONT) }},
	}}
	after := Scenario{Name: "sender frozen 40 s after a send", Plan: Plan{From: faultStart, To: faultStart + 46}, Workload: ends, Want: unconfirmed, Steps: []Step{
		step(faultStart, "the next sender freezes before it reads the response", func(w *Testbed) { w.onNextSend(stop, 0) }),
		{faultStart + 46, "wake", func(_ context.Context, w *Testbed) error { return w.Victim.Signal(syscall.SIGCONT) }},
	}}
	return []Scenario{frozen("follower frozen 40 s", pickFollower), frozen("leader frozen 40 s", pickLeader), frozenBefore(pause, ends), during, after}
}

// pickFirstAs makes the first node the victim, and makes it the leader or a follower. Alertmanager
// has no leader, so lead is ignored for it.
func pickFirstAs(lead bool) func(context.Context, *Testbed) error {
	return func(ctx context.Context, w *Testbed) error {
		w.Victim = w.Nodes[0]
		if w.Sys.Name != Tocsin {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		for {
			leader, err := w.Leader(ctx)
			if err == nil && (leader == w.Victim) == lead {
				return nil
			}
			if err == nil {
				next := w.Nodes[0]
				if !lead {
					next = w.Nodes[1]
				}
				err = w.transferLeadership(ctx, leader, next)
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("make n1 lead (%v): %w", lead, err)
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
}

func (w *Testbed) transferLeadership(ctx context.Context, from, to *Node) error {
	v, err := to.view(ctx)
	if err != nil {
		return err
	}
	return from.Do(ctx, "POST", "/api/tocsin/v1/raft/transfer-leadership", map[string]string{"id": v.name}, nil)
}

// frozenBefore freezes the next sender after it has decided to send but before it has connected,
// and resumes it later.
func frozenBefore(pause float64, workload func(Plan) Workload) Scenario {
	return Scenario{
		Name: "sender frozen 40 s before a send", Plan: Plan{From: faultStart, To: faultStart + pause + 6}, Workload: workload, Want: clean(baseDelay + 12),
		// Force a new connection for every notification.
		Prepare: func(_ context.Context, w *Testbed) error { w.Sink.DisableKeepAlives(); return nil },
		Steps: []Step{
			step(faultStart, "the next sender freezes when it connects", func(w *Testbed) {
				w.Net.Watch(func(from, to byte, frame []byte) {
					if to == sinkHost && from <= nodes && isSYN(frame) && !w.trapped.Swap(true) {
						w.Victim = w.Nodes[from-1]
						w.Logf("%s connects", w.Victim.Name)
						w.Net.Set(from, to, Link{Cut: true})
						if err := fault.Pause(w.Victim.PID()); err != nil {
							w.Logf("pause: %v", err)
						}
					}
				})
			}),
			{faultStart + pause + 6, "wake", func(_ context.Context, w *Testbed) error {
				if !w.trapped.Load() {
					return fmt.Errorf("no node sent a notification")
				}
				w.Net.Heal()
				return fault.Resume(w.Victim.PID())
			}},
		},
	}
}

// hostScenarios inject disk and clock faults.
func hostScenarios() []Scenario {
	return slices.Concat(diskScenarios(), slowDiskScenarios(), clockScenarios())
}

// restartAll shuts all nodes down gracefully and starts them again.
func restartAll(_ context.Context, w *Testbed) error {
	if err := Each(w.Nodes, func(n *Node) error { return n.Terminate(20 * time.Second) }); err != nil {
		return err
	}
	return Each(w.Nodes, (*Node).Start)
}
