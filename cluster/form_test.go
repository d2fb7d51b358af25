package cluster_test

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
)

// firstApply is a consensus.DiskFaults that calls itself before entries are applied.
type firstApply func()

func (f firstApply) BeforeWrite() error { return nil }

func (f firstApply) BeforeApply() error { f(); return nil }

// A joining node has a log before it has a state. If it loses its leader just then, it must not
// mistake that log for an aborted bootstrap.
func TestJoiningNodeKeepsItsLog(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, peers(1))
		h.until(10*time.Second, "two voters", func() bool { return b.isReady() && isVoter(a, b.ID()) })
		leader := leaderOf(a, b)
		cutOff := sync.OnceFunc(func() {
			h.net.Split([]string{ip(leader.i)}, []string{ip(3)})
			time.Sleep(3 * time.Second)
			h.net.Heal()
		})
		c := h.start(3, peers(1, 2), func(o *cluster.Options) { o.Disk = firstApply(cutOff) })
		h.until(20*time.Second, "it joins", c.isReady)
		if logged := h.log(3); strings.Contains(logged, "empty Raft log") {
			t.Errorf("it has set its log aside:\n%s", logged)
		}
		stopAll(a, b, c)
	})
}

// openByID opens nodes that list each other as peers, and returns them ordered by ID. They are not
// running yet.
func (h *harness) openByID(count int, more ...option) (nodes []*node) {
	h.Helper()
	for i := 1; i <= count; i++ {
		n, err := h.open(i, more...)
		if err != nil {
			h.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b *node) int { return cmp.Compare(a.ID(), b.ID()) })
	return nodes
}

// Nodes that reach each other bootstrap the cluster, whichever other links are down (I19).
func TestBootstrapWithBrokenLinks(t *testing.T) {
	for name, test := range map[string]struct {
		peers []int
		cut   [][2]int // one-way partitions, as indexes in ID order
	}{
		"the lowest ID reaches both others": {[]int{1, 2, 3}, [][2]int{{1, 2}}},
		"the lowest ID reaches too few":     {[]int{1, 2, 3, 4}, [][2]int{{0, 2}, {0, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(h *harness) {
				nodes := h.openByID(len(test.peers), secure, peers(test.peers...))
				for _, c := range test.cut {
					h.net.Cut(ip(nodes[c[0]].i), ip(nodes[c[1]].i))
				}
				for _, n := range nodes {
					n.run()
				}
				defer stopAll(nodes...)
				h.until(40*time.Second, "a cluster", nodes[1].isReady)
				h.net.Heal()
				for _, n := range nodes {
					h.until(10*time.Second, "the rest joins", n.isReady)
				}
				h.sameState(nodes...)
			})
		})
	}
}

// One of two initial members loses its disk between its promise and the first election. The other
// has a voter list that can never elect a leader, and abandons it (I19).
func TestInitialMemberLosesItsDisk(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.openByID(2, secure, peers(1, 2, 3))
		h.net.Delay(ip(1), ip(2), 20*time.Millisecond)
		for _, n := range nodes {
			n.run()
		}
		h.until(20*time.Second, "the list of voters is written", nodes[0].Raft.IsMember)
		nodes[1].kill()
		if err := os.RemoveAll(h.dir(nodes[1].i)); err != nil {
			h.Fatal(err)
		}
		h.net.Heal()
		nodes[1] = h.start(nodes[1].i, secure, peers(1, 2, 3))
		defer stopAll(nodes...)
		h.until(40*time.Second, "a cluster", func() bool { return nodes[0].isReady() && nodes[1].isReady() })
		nodes[1].put("one")
		h.sameState(nodes...)
	})
}

// A leader's entries may be committed, so a node that has them takes part in no other bootstrap,
// even if it has applied none (I19).
func TestInitialMemberKeepsALeadersEntries(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.openByID(2, peers(1, 2, 3))
		h.net.Delay(ip(1), ip(2), 20*time.Millisecond)
		for _, n := range nodes {
			n.run()
		}
		h.until(20*time.Second, "the follower has entries", func() bool { return nodes[1].Raft.Status().LastIndex > 1 })
		nodes[0].kill()
		nodes[0] = h.start(3, peers(1, 2, 3))
		defer stopAll(nodes...)
		time.Sleep(time.Minute)
		if id := nodes[0].Status().Cluster.ID; id != "" || !nodes[1].Raft.IsMember() {
			h.Errorf("the follower has given up its log; the new node is in cluster %q", id)
		}
	})
}
