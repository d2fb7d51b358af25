package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
)

// Random returns a scenario with three random faults, which may overlap and all end before the run
// does. The seed determines the faults, but not how the processes react.
func Random(seed uint64) Scenario {
	rng := rand.New(rand.NewPCG(seed, 0))
	const last = 80.0
	s := Scenario{
		Name: fmt.Sprintf("random %d", seed),
		Plan: Plan{From: faultStart, To: last},
		// Under any faults, nothing is missed or falsely resolved, and each of the three nodes
		// notifies a state at most once.
		Want: Want{PerState: 2},
	}
	for range 3 {
		n := rng.IntN(nodes)
		from := faultStart + rng.Float64()*(last-faultStart-20)
		to := min(from+2+rng.Float64()*40, last)
		s.Steps = append(s.Steps, drawFault(rng, n, from, to)...)
	}
	s.Steps = append(s.Steps, Step{last, "end all faults", endAllFaults})
	slices.SortStableFunc(s.Steps, func(a, b Step) int {
		return int((a.At - b.At) * 1e6)
	})
	return s
}

// drawFault returns the steps that start and end a random fault of node n.
func drawFault(rng *rand.Rand, n int, from, to float64) []Step {
	type act = func(*Testbed, *Node) error
	both := func(what string, begin, end act) []Step {
		on := func(at float64, what string, do act) Step {
			return Step{at, fmt.Sprintf("%s n%d", what, n+1), func(_ context.Context, w *Testbed) error { return do(w, w.Nodes[n]) }}
		}
		return []Step{on(from, what, begin), on(to, "end of: "+what, end)}
	}
	link := func(what string, l Link) []Step {
		set := func(l Link) act { return func(w *Testbed, v *Node) error { w.Isolate(v, l); return nil } }
		return both(what, set(l), set(Link{}))
	}
	signal := func(sig syscall.Signal) act { return func(_ *Testbed, v *Node) error { return v.Signal(sig) } }
	reach := func(cut bool) act {
		return func(w *Testbed, v *Node) error { w.SetSourceLinks(v, Link{Cut: cut}); return nil }
	}
	cutReceiver := func(cut bool) act {
		return func(w *Testbed, v *Node) error { w.Net.SetBoth(v.Octet, sinkHost, Link{Cut: cut}); return nil }
	}
	switch rng.IntN(8) {
	case 0:
		return both("kill", func(_ *Testbed, v *Node) error { return v.Kill() }, func(_ *Testbed, v *Node) error { return v.ensureRunning() })
	case 1:
		return both("freeze", signal(syscall.SIGSTOP), signal(syscall.SIGCONT))
	case 2:
		return link("cut", Link{Cut: true})
	case 3:
		return link("half of the packets lost to and from", Link{Loss: 0.5})
	case 4:
		return link("no UDP to and from", Link{Block: UDP})
	case 5:
		return link("no TCP between nodes to and from", Link{Block: Nodes})
	case 6:
		return both("sources cut from", reach(true), reach(false))
	default:
		return both("receiver cut from", cutReceiver(true), cutReceiver(false))
	}
}

// endAllFaults undoes every fault that drawFault can inject.
func endAllFaults(_ context.Context, w *Testbed) error {
	w.Net.Heal()
	return Each(w.Nodes, func(n *Node) error {
		if err := n.ensureRunning(); err != nil {
			return err
		}
		return n.Signal(syscall.SIGCONT)
	})
}
