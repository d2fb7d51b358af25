package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
)

// comparedWithin is the time in which every node must have completed a comparison.
const comparedWithin = 21 * time.Second

// original is the comment of the silence that alterState changes.
const original = "original"

// alterState stops a node, replaces the comment of a silence in its state file, and starts it again.
// The new comment must be as long as the original.
func (r *rig) alterState(n *node, comment string, more ...option) *node {
	r.Helper()
	n.stop()
	content, err := os.ReadFile(n.state.Path())
	r.noError(err)
	if !bytes.Contains(content, []byte(original)) {
		r.Fatalf("node %d lacks the silence", n.i)
	}
	r.noError(os.WriteFile(n.state.Path(), bytes.ReplaceAll(content, []byte(original), []byte(comment)), 0o600))
	n = r.start(n.i, append(more, peers(1, 2, 3))...)
	<-n.Ready()
	return n
}

// putOriginal writes the silence that alterState changes.
func (r *rig) putOriginal(nodes ...*node) {
	r.Helper()
	nodes[0].put(original)
	r.sameState(nodes...)
}

// awaitDivergence waits until each of the nodes reports exactly the members of want.
func (r *rig) awaitDivergence(nodes []*node, majority bool, want ...*node) {
	r.Helper()
	r.until(comparedWithin, "all nodes report the divergence", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool {
			d := n.Status().Cluster.Divergence
			return d == nil || d.Majority != majority || len(d.Nodes) != len(want) ||
				slices.ContainsFunc(want, func(w *node) bool { return !d.Includes(w.ID()) })
		})
	})
}

func (r *rig) awaitNoDivergence(nodes ...*node) {
	r.Helper()
	r.until(comparedWithin, "no node reports a divergence", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.Status().Cluster.Divergence != nil })
	})
}

// rejoin discards the state of a stopped node, and starts it again.
func (r *rig) rejoin(i int, more ...option) *node {
	r.Helper()
	_, err := r.folder(i).Rejoin()
	r.noError(err)
	n := r.start(i, append(more, peers(1, 2, 3))...)
	<-n.Ready()
	return n
}

// writeConstantly proposes through n from several goroutines, until stop is called. The nodes then
// apply batches that end at different indexes.
func writeConstantly(n *node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for w := range 3 {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = n.Raft.Propose(ctx, silence(fmt.Sprint(w, "/", i%10, "/", i))) // it may fail during an election
				time.Sleep(time.Duration(50+7*w) * time.Millisecond)
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// I5: a state file that was altered while its node was stopped is reported by every node, until it
// is repaired.
func TestAlteredStateIsReportedUntilRepaired(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		nodes, healthy, altered := r.trio(), newRegistry(), newRegistry()
		r.putOriginal(nodes...)
		nodes[0].stop()
		nodes[0] = r.start(1, peers(1, 2, 3), func(o *cluster.Options) { o.Registerer = healthy })
		nodes[2] = r.alterState(nodes[2], "modified", func(o *cluster.Options) { o.Registerer = altered })
		r.sameIndex(nodes...)
		if a, b := nodes[0].machine.View(), nodes[2].machine.View(); a.StateHash() != b.StateHash() {
			r.Fatal("the stored hash differs, so the test does not show that the records are read")
		}
		r.awaitDivergence(nodes, true, nodes[2])
		if a, b := gather(r.T, healthy)["tocsin_state_differs"], gather(r.T, altered)["tocsin_state_differs"]; a != 0 || b != 1 {
			r.Errorf("tocsin_state_differs is %v on a healthy node and %v on the altered one", a, b)
		}
		nodes[2].settled(key("still notifies"), token(1))

		nodes[2].stop()
		time.Sleep(time.Minute)
		r.awaitDivergence(nodes[:2], true, nodes[2])
		if got := strings.Count(r.log(1), "Node states differ"); got != 1 {
			r.Errorf("the divergence was logged %d times", got)
		}

		nodes[2] = r.rejoin(3)
		defer stopAll(nodes...)
		r.awaitNoDivergence(nodes...)
		r.sameState(nodes...)
	})
}

// The altered node is never at the index of the others, because it receives the log late.
func TestDivergenceIsFoundUnderConstantWrites(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.putOriginal(nodes...)
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		defer writeConstantly(leader)()
		r.net.Delay(ip(leader.i), ip(rest[0].i), 150*time.Millisecond)
		rest[0] = r.alterState(rest[0], "modified")
		defer stopAll(leader, rest[0], rest[1])
		r.awaitDivergence(append(rest, leader), true, rest[0])
	})
}

func TestLeaderWithAnAlteredStateResigns(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		nodes := r.trio(cutAll)
		r.putOriginal(nodes...)
		nodes[0] = r.alterState(nodes[0], "modified", cutAll)
		r.until(5*time.Second, "the altered node leads", func() bool {
			_ = nodes[1].Members.TransferLeadership(r.Context(), nodes[0].ID())
			return leaderOf(nodes...) == nodes[0]
		})
		r.awaitDivergence(nodes, true, nodes[0])
		r.until(5*time.Second, "another node leads", func() bool { return leaderOf(nodes[1:]...) != nil })

		// A leader that stops does not hand over to the altered node either.
		old := leaderOf(nodes...)
		next := except(nodes[1:], old)[0]
		old.stop()
		r.until(time.Second, "the other healthy node leads", func() bool { return leaderOf(nodes[0], next) == next })
		old = r.start(old.i, peers(1, 2, 3), cutAll)
		r.cutLogs(old, next)

		nodes[0].stop()
		repaired := r.rejoin(1)
		defer stopAll(repaired, old, next)
		r.awaitNoDivergence(repaired, old, next)
		r.sameState(repaired, old, next)
		if !repaired.has(original) {
			r.Error("the repaired node lacks the original silence")
		}
	})
}

func TestDivergenceWithoutAMajority(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		nodes := r.trio()
		r.putOriginal(nodes...)
		nodes[1] = r.alterState(nodes[1], "modified")
		nodes[2].stop()
		r.awaitDivergence(nodes[:2], false, nodes[:2]...)
		nodes[2] = r.start(3, peers(1, 2, 3))
		r.awaitDivergence(nodes, true, nodes[1])
		nodes[2] = r.alterState(nodes[2], "tampered")
		r.awaitDivergence(nodes, false, nodes...)

		stopAll(nodes...)
		_, err := r.folder(1).MakeOnlyVoter()
		r.noError(err)
		nodes[0] = r.start(1)
		nodes[1], nodes[2] = r.rejoin(2), r.rejoin(3)
		defer stopAll(nodes...)
		time.Sleep(comparedWithin)
		r.awaitNoDivergence(nodes...)
		r.sameState(nodes...)
	})
}

// Each step lasts for at least one comparison, under constant writes.
func TestNoDivergenceIsReportedInAHealthyCluster(t *testing.T) {
	t.Parallel()
	bubble(t, func(r *rig) {
		const step = 11 * time.Second
		short := func(o *cluster.Options) { o.LogLimit = 1 << 10 }
		nodes := r.trio(short)
		stopWriting := writeConstantly(nodes[0])
		nodes[1].kill()
		r.net.Heal()
		time.Sleep(step)
		nodes[1] = r.start(2, peers(1, 2, 3), short) // it needs a snapshot
		time.Sleep(step)
		r.net.Split([]string{ip(3)}, []string{ip(1), ip(2)})
		time.Sleep(step)
		r.net.Heal()
		for _, n := range nodes {
			_ = n.Members.TransferLeadership(r.Context(), n.ID())
			time.Sleep(step / 2)
		}
		stopWriting()

		// A recovery leaves two running nodes behind, with another history at the same indexes.
		nodes[0].stop()
		_, err := r.folder(1).MakeOnlyVoter()
		r.noError(err)
		nodes[1].put("only in the old incarnation")
		nodes[0] = r.start(1)
		time.Sleep(step)
		for i := 1; i < 3; i++ {
			nodes[i].stop()
			nodes[i] = r.rejoin(i + 1)
			time.Sleep(step)
		}
		r.sameState(nodes...)
		stopAll(nodes...)
		for _, n := range nodes {
			if log := r.log(n.i); strings.Contains(log, "Node states differ") {
				r.Errorf("node %d reported a divergence:\n%s", n.i, log)
			}
		}
	})
}
