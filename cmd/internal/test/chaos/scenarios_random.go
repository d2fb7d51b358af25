//go:build linux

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
	const allFaultsEnd = 80.0
	s := Scenario{
		Kind: "Random faults",
		Name: fmt.Sprintf("random %d", seed),
		Plan: Plan{From: faultStart, To: allFaultsEnd},
		// Under any faults, nothing is missed or falsely resolved, and each of the three nodes
		// notifies a state at most once.
		Want: Want{PerState: 2},
	}
	for range 3 {
		n := rng.IntN(nodeCount)
		from := faultStart + rng.Float64()*(allFaultsEnd-faultStart-20)
		to := min(from+2+rng.Float64()*40, allFaultsEnd)
		s.Steps = append(s.Steps, drawFault(rng, n, from, to)...)
	}
	s.Steps = append(s.Steps, Step{allFaultsEnd, "end all faults", endAllFaults})
	slices.SortStableFunc(s.Steps, func(a, b Step) int {
		return int((a.At - b.At) * 1e6)
	})
	return s
}

// drawFault returns the steps that start and end a random fault of node n.
func drawFault(rng *rand.Rand, n int, from, to float64) []Step {
	type act = func(*Testbed, *Node) error
	stepPair := func(description string, begin, end act) []Step {
		stepAt := func(at float64, description string, do act) Step {
			return Step{at, fmt.Sprintf("%s n%d", description, n+1), func(_ context.Context, tb *Testbed) error { return do(tb, tb.Nodes[n]) }}
		}
		return []Step{stepAt(from, description, begin), stepAt(to, "end of: "+description, end)}
	}
	link := func(description string, l Link) []Step {
		set := func(l Link) act { return func(tb *Testbed, v *Node) error { tb.Isolate(v, l); return nil } }
		return stepPair(description, set(l), set(Link{}))
	}
	signal := func(sig syscall.Signal) act { return func(_ *Testbed, v *Node) error { return v.Signal(sig) } }
	cutSources := func(cut bool) act {
		return func(tb *Testbed, v *Node) error { tb.SetSourceLinks(v, Link{Cut: cut}); return nil }
	}
	cutReceiver := func(cut bool) act {
		return func(tb *Testbed, v *Node) error { tb.Net.SetBoth(v.Host.Octet, sinkHost, Link{Cut: cut}); return nil }
	}
	switch rng.IntN(8) {
	case 0:
		return stepPair("kill", func(_ *Testbed, v *Node) error { return v.Kill() }, func(_ *Testbed, v *Node) error { return v.ensureRunning() })
	case 1:
		return stepPair("freeze", signal(syscall.SIGSTOP), signal(syscall.SIGCONT))
	case 2:
		return link("cut", Link{Cut: true})
	case 3:
		return link("drop half of the packets to and from", Link{Loss: 0.5})
	case 4:
		return link("block UDP to and from", Link{Block: UDP})
	case 5:
		return link("block the cluster's TCP port to and from", Link{Block: ClusterTCP})
	case 6:
		return stepPair("cut the sources off from", cutSources(true), cutSources(false))
	default:
		return stepPair("cut the receiver off from", cutReceiver(true), cutReceiver(false))
	}
}

// endAllFaults undoes every fault that drawFault can inject.
func endAllFaults(_ context.Context, tb *Testbed) error {
	tb.Net.Heal()
	return forEachNode(tb.Nodes, func(n *Node) error {
		if err := n.ensureRunning(); err != nil {
			return err
		}
		return n.Signal(syscall.SIGCONT)
	})
}
