//go:build linux

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// overloadedThenTwoDead returns a scenario for an overloaded host. The quorum comes and goes, so the nodes send with and
// without claims, and their ledgers lag. Then two die, and the last must still page for the alerts that return.
func overloadedThenTwoDead() Scenario {
	const deaths, length = 100.0, 300.0
	steps := []Step{{faultStart, "slow syncs", func(_ context.Context, tb *Testbed) error {
		return tb.breakSyncs(fault.Sync{Delay: 450 * time.Millisecond}, tb.Nodes...)
	}}}
	steps = append(steps, randomFreezes(Span{faultStart + 1, deaths - 1})...)
	steps = append(steps,
		Step{deaths, "fast syncs", func(_ context.Context, tb *Testbed) error { return tb.restoreSyncs() }},
		Step{deaths, "kill two", func(_ context.Context, tb *Testbed) error { return forEachNode(tb.Nodes[:2], (*Node).Kill) }},
	)
	return Scenario{
		Name: "all frozen at random on slow disks, then two dead", Plan: Plan{From: faultStart, To: deaths, Length: length},
		Workload: returningWorkload, Steps: steps, Want: Want{PerState: 2},
	}
}

// randomFreezes returns steps that keep freezing each node for one to six seconds. They are the same in each run.
func randomFreezes(during Span) (steps []Step) {
	rng := rand.New(rand.NewPCG(1, 0))
	for i := range nodeCount {
		signal := func(at float64, name string, sig syscall.Signal) Step {
			return Step{at, fmt.Sprintf("%s n%d", name, i+1), func(_ context.Context, tb *Testbed) error { return tb.Nodes[i].Signal(sig) }}
		}
		for from := during.From + 5*rng.Float64(); from < during.To; {
			to := min(from+1+5*rng.Float64(), during.To)
			steps = append(steps, signal(from, "freeze", syscall.SIGSTOP), signal(to, "wake", syscall.SIGCONT))
			from = to + 2 + 6*rng.Float64()
		}
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return steps
}

// returningWorkload returns groups with one alert, which fires and resolves in the fault, and fires again after it.
// Each firing and each pause outlasts a flush and the wait for the quorum.
func returningWorkload(p Plan) Workload {
	const lasting = 80
	w := Workload{Length: p.Length, Timing: shortTiming}
	for g := range allGroups {
		first := 2 * float64(g)
		firing := []Span{{first, first + lasting}, {first + 2*lasting, forever}}
		w.Alerts = append(w.Alerts, AlertTimeline{Group: fmt.Sprintf("g%02d", g), Instance: "a", Source: g % sourceCount, Firing: firing})
	}
	return w
}
