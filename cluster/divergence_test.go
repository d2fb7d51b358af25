package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// comparisonTimeout is the time in which every node must have completed a comparison.
const comparisonTimeout = 21 * time.Second

// originalComment is the comment of the silence that alterState changes.
const originalComment = "original"

// alterState stops a node, replaces the comment of a silence in its state file, and starts it again.
func (h *harness) alterState(n *node, comment string, opts ...option) *node {
	h.Helper()
	n.stop()
	fsmtest.AlterSilence(h, n.state.Path(), func(s *model.Silence) { s.Comment = comment })
	n = h.start(n.num, append(opts, withPeers(1, 2, 3))...)
	<-n.Ready()
	return n
}

// putOriginal writes the silence that alterState changes.
func (h *harness) putOriginal(nodes ...*node) {
	h.Helper()
	nodes[0].putSilence(originalComment)
	h.assertSameState(nodes...)
}

// awaitDivergence waits until each of the nodes reports exactly the members of want.
func (h *harness) awaitDivergence(nodes []*node, majority bool, want ...*node) {
	h.Helper()
	h.waitFor(comparisonTimeout, "all nodes report the divergence", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool {
			d := n.Status().Cluster.Divergence
			return d == nil || d.Majority != majority || len(d.Nodes) != len(want) ||
				slices.ContainsFunc(want, func(w *node) bool { return !d.Includes(w.ID()) })
		})
	})
}

func (h *harness) awaitNoDivergence(nodes ...*node) {
	h.Helper()
	h.waitFor(comparisonTimeout, "no node reports a divergence", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.Status().Cluster.Divergence != nil })
	})
}

// rejoin starts a stopped node with an empty data directory.
func (h *harness) rejoin(i int, opts ...option) *node {
	h.Helper()
	h.wipe(i)
	n := h.start(i, append(opts, withPeers(1, 2, 3))...)
	<-n.Ready()
	return n
}

// writeConstantly proposes through n from several goroutines, until stop is called. This makes the
// nodes apply batches that end at different indexes.
func writeConstantly(n *node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for w := range 3 {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = n.Raft.Propose(ctx, silenceCommand(fmt.Sprint(w, "/", i%10, "/", i))) // it may fail during an election
				time.Sleep(time.Duration(50+7*w) * time.Millisecond)
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// If a state file was altered while its node was stopped, every node reports the divergence until
// that node is repaired (I5).
func TestAlteredStateIsReportedUntilRepaired(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes, healthy, altered := h.startThreeNodes(), newRegistry(), newRegistry()
		h.putOriginal(nodes...)
		nodes[0].stop()
		nodes[0] = h.start(1, withPeers(1, 2, 3), func(o *cluster.Options) { o.Registerer = healthy })
		nodes[2] = h.alterState(nodes[2], "modified", func(o *cluster.Options) { o.Registerer = altered })
		h.awaitSameIndex(nodes...)
		if a, b := nodes[0].machine.View(), nodes[2].machine.View(); a.StateHash() != b.StateHash() {
			h.Fatal("the stored hash differs, so the test does not show that the records are read")
		}
		h.awaitDivergence(nodes, true, nodes[2])
		if a, b := gather(h.T, healthy)["tocsin_state_differs"], gather(h.T, altered)["tocsin_state_differs"]; a != 0 || b != 1 {
			h.Errorf("tocsin_state_differs is %v on a healthy node and %v on the altered node, want 0 and 1", a, b)
		}
		nodes[2].recordNotification(key("still notifies"), token(1))

		nodes[2].stop()
		time.Sleep(time.Minute)
		h.awaitDivergence(nodes[:2], true, nodes[2])
		if got := strings.Count(h.log(1), "Node states differ"); got != 1 {
			h.Errorf("the divergence was logged %d times, want once", got)
		}

		nodes[2] = h.rejoin(3)
		defer stopAll(nodes...)
		h.awaitNoDivergence(nodes...)
		h.assertSameState(nodes...)
	})
}

// The altered node receives the log late, so it is never at the same index as the other nodes.
func TestDivergenceIsFoundUnderConstantWrites(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.putOriginal(nodes...)
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		defer writeConstantly(leader)()
		h.net.Delay(ip(leader.num), ip(rest[0].num), 150*time.Millisecond)
		rest[0] = h.alterState(rest[0], "modified")
		defer stopAll(leader, rest[0], rest[1])
		h.awaitDivergence(append(rest, leader), true, rest[0])
	})
}

func TestLeaderWithAnAlteredStateResigns(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(compactAlways)
		h.putOriginal(nodes...)
		nodes[0] = h.alterState(nodes[0], "modified", compactAlways)
		// The altered node can resign before TransferLeadership sees it lead. It must not be made the leader
		// again, because it resigns at most once in minTransferInterval. So each call ends before it retries.
		h.waitFor(5*time.Second, "the altered node has become the leader", func() bool {
			ctx, cancel := context.WithTimeout(h.Context(), time.Second)
			defer cancel()
			_ = nodes[1].Members.TransferLeadership(ctx, nodes[0].ID())
			return leaderOf(nodes...) == nodes[0] || strings.Contains(h.log(1), "this node's state differs")
		})
		h.awaitDivergence(nodes, true, nodes[0])
		h.waitFor(5*time.Second, "another node leads", func() bool { return leaderOf(nodes[1:]...) != nil })

		// A leader that stops must not transfer leadership to the altered node either.
		oldLeader := leaderOf(nodes...)
		next := except(nodes[1:], oldLeader)[0]
		oldLeader.stop()
		h.waitFor(time.Second, "the other healthy node leads", func() bool { return leaderOf(nodes[0], next) == next })
		oldLeader = h.start(oldLeader.num, withPeers(1, 2, 3), compactAlways)
		h.compactLogs(oldLeader, next)

		nodes[0].stop()
		repaired := h.rejoin(1)
		defer stopAll(repaired, oldLeader, next)
		h.awaitNoDivergence(repaired, oldLeader, next)
		h.assertSameState(repaired, oldLeader, next)
		if !repaired.hasSilence(originalComment) {
			h.Error("the repaired node lacks the original silence")
		}
	})
}

func TestDivergenceWithoutAMajority(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.putOriginal(nodes...)
		nodes[1] = h.alterState(nodes[1], "modified")
		nodes[2].stop()
		h.awaitDivergence(nodes[:2], false, nodes[:2]...)
		nodes[2] = h.start(3, withPeers(1, 2, 3))
		h.awaitDivergence(nodes, true, nodes[1])
		nodes[2] = h.alterState(nodes[2], "tampered")
		h.awaitDivergence(nodes, false, nodes...)

		stopAll(nodes...)
		h.recover(1)
		nodes[0] = h.start(1, withPeers(1, 2, 3))
		nodes[1], nodes[2] = h.rejoin(2), h.rejoin(3)
		defer stopAll(nodes...)
		time.Sleep(comparisonTimeout)
		h.awaitNoDivergence(nodes...)
		h.assertSameState(nodes...)
	})
}

// Restarts, partitions, leadership transfers and a recovery must not look like a divergence. Each
// of them lasts for at least one comparison.
func TestNoDivergenceIsReportedInAHealthyCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		const step = 11 * time.Second
		withShortLog := func(o *cluster.Options) { o.LogLimit = 1 << 10 }
		nodes := h.startThreeNodes(withShortLog)
		stopWriting := writeConstantly(nodes[0])
		nodes[1].kill()
		h.net.Heal()
		time.Sleep(step)
		nodes[1] = h.start(2, withPeers(1, 2, 3), withShortLog) // it catches up from a snapshot
		time.Sleep(step)
		h.net.Split([]string{ip(3)}, []string{ip(1), ip(2)})
		time.Sleep(step)
		h.net.Heal()
		for _, n := range nodes {
			_ = n.Members.TransferLeadership(h.Context(), n.ID())
			time.Sleep(step / 2)
		}
		stopWriting()

		// A recovery leaves out two running nodes, whose logs have different entries at the same indexes.
		nodes[0].stop()
		h.recover(1)
		nodes[1].putSilence("only in the old cluster")
		nodes[0] = h.start(1, withPeers(1, 2, 3))
		time.Sleep(step)
		for i := 1; i < 3; i++ {
			nodes[i] = nodes[i].awaitMove(time.Minute)
			time.Sleep(step)
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
		for _, n := range nodes {
			if log := h.log(n.num); strings.Contains(log, "Node states differ") {
				h.Errorf("node %d reported a divergence:\n%s", n.num, log)
			}
		}
	})
}
