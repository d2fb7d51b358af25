package cluster_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// onApply is a consensus.DiskFaults that runs the function before entries are applied.
type onApply func()

func (f onApply) BeforeWrite() error { return nil }

func (f onApply) BeforeApply() error { f(); return nil }

// A joining node has a log before it has a state. If it loses its leader just then, it must not
// mistake that log for an aborted bootstrap.
func TestJoiningNodeKeepsItsLog(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, withPeers(1))
		h.waitFor(10*time.Second, "two voters", func() bool { return b.isReady() && isVoter(a, b.ID()) })
		leader := leaderOf(a, b)
		cutOff := sync.OnceFunc(func() {
			h.net.Split([]string{ip(leader.num)}, []string{ip(3)})
			time.Sleep(3 * time.Second)
			h.net.Heal()
		})
		c := h.start(3, withPeers(1, 2), func(o *cluster.Options) { o.Disk = onApply(cutOff) })
		h.waitFor(20*time.Second, "the node joins", c.isReady)
		if logged := h.log(3); strings.Contains(logged, "empty Raft log") {
			t.Errorf("the joining node discarded its Raft log, want it kept:\n%s", logged)
		}
		stopAll(a, b, c)
	})
}

// openByID opens nodes that list each other as peers, and returns them ordered by ID. They are not
// running yet.
func (h *harness) openByID(count int, opts ...option) (nodes []*node) {
	h.Helper()
	for i := 1; i <= count; i++ {
		n, err := h.open(i, opts...)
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
		"node with the lowest ID reaches both peers":    {[]int{1, 2, 3}, [][2]int{{1, 2}}},
		"node with the lowest ID reaches too few peers": {[]int{1, 2, 3, 4}, [][2]int{{0, 2}, {0, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				nodes := h.openByID(len(test.peers), withPeers(test.peers...))
				for _, c := range test.cut {
					h.net.Cut(ip(nodes[c[0]].num), ip(nodes[c[1]].num))
				}
				for _, n := range nodes {
					n.run()
				}
				defer stopAll(nodes...)
				h.waitFor(40*time.Second, "the cluster is bootstrapped", nodes[1].isReady)
				h.net.Heal()
				for _, n := range nodes {
					h.waitFor(10*time.Second, "the remaining nodes join", n.isReady)
				}
				h.assertSameState(nodes...)
			})
		})
	}
}

// One of two initial members loses its disk between its promise and the first election. The other
// member is left with a voter list that can never elect a leader, and must abandon that list (I19).
func TestInitialMemberLosesItsDisk(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.openByID(2, withPeers(1, 2, 3))
		h.net.Delay(ip(1), ip(2), 20*time.Millisecond)
		for _, n := range nodes {
			n.run()
		}
		h.waitFor(20*time.Second, "the list of voters is written", nodes[0].Raft.IsMember)
		nodes[1].kill()
		if err := os.RemoveAll(h.dir(nodes[1].num)); err != nil {
			h.Fatal(err)
		}
		h.net.Heal()
		nodes[1] = h.start(nodes[1].num, withPeers(1, 2, 3))
		defer stopAll(nodes...)
		h.waitFor(40*time.Second, "the cluster is bootstrapped", func() bool { return nodes[0].isReady() && nodes[1].isReady() })
		nodes[1].putSilence("one")
		h.assertSameState(nodes...)
	})
}

// A leader's entries may be committed, so a node that has them takes part in no other bootstrap,
// even if it has applied none (I19).
func TestInitialMemberKeepsALeadersEntries(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.openByID(2, withPeers(1, 2, 3))
		h.net.Delay(ip(1), ip(2), 20*time.Millisecond)
		for _, n := range nodes {
			n.run()
		}
		h.waitFor(20*time.Second, "the follower has entries", func() bool { return nodes[1].Raft.Status().LastIndex > 1 })
		nodes[0].kill()
		nodes[0] = h.start(3, withPeers(1, 2, 3))
		defer stopAll(nodes...)
		time.Sleep(time.Minute)
		if id := nodes[0].Status().Cluster.ID; id != "" || !nodes[1].Raft.IsMember() {
			h.Errorf("the new node is in cluster %q; want it to have no cluster, and the follower to keep its log", id)
		}
	})
}

// If all three nodes start together, they bootstrap at once. If only two start, they bootstrap
// after ten seconds, and the third node joins when it starts.
func TestBootstrapWithPeers(t *testing.T) {
	for name, auth := range map[string]option{"same secrets": withSecrets("a", "b", "c"), "nothing to prove": withSecrets(), "join token": withToken(offlineToken())} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				startedAt := time.Now()
				a, b := h.start(1, auth, withPeers(1, 2, 3)), h.start(2, auth, withPeers(1, 2, 3))
				h.waitFor(15*time.Second, "two nodes are ready", func() bool { return a.isReady() && b.isReady() })
				if took := time.Since(startedAt); took < 10*time.Second {
					h.Errorf("two nodes bootstrapped after %v, without waiting for the third", took)
				}
				c := h.start(3, auth, withPeers(1, 2, 3))
				h.waitFor(5*time.Second, "the third node is ready", c.isReady)
				h.waitFor(5*time.Second, "the node is a voter", func() bool { return isVoter(a, c.ID()) })
				stopAll(a, b, c)
			})
			inBubble(t, func(h *harness) {
				var all []*node
				for i := 1; i <= 3; i++ {
					all = append(all, h.start(i, auth, withPeers(1, 2, 3)))
				}
				h.waitFor(5*time.Second, "three nodes are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
				h.assertSameState(all...)
				stopAll(all...)
			})
		})
	}
}

// An untrusted node that starts first neither joins the initial members nor keeps them from
// bootstrapping, even at a peer's address.
func TestUntrustedPeerDoesNotBlockBootstrap(t *testing.T) {
	for _, machine := range []int{3, 4} {
		inBubble(t, func(h *harness) {
			untrusted := h.start(machine, withSecrets("x", "y", "z"), withPeers(1, 2, 3))
			time.Sleep(5 * time.Second)
			a, b := h.start(1, withSecrets("a", "b"), withPeers(1, 2, 3)), h.start(2, withSecrets("a", "b"), withPeers(1, 2, 3))
			h.waitFor(15*time.Second, "two nodes are ready", func() bool { return a.isReady() && b.isReady() })
			time.Sleep(20 * time.Second)
			h.assertExcluded(untrusted, a, b)
			if s := untrusted.Status().Node.Waiting; !strings.Contains(s, "enrollment refused") {
				h.Errorf("the untrusted node waits for %q, want a refused enrollment", s)
			}
			stopAll(a, b, untrusted)
		})
	}
}

// A node without secrets trusts its peers, so it may propose a bootstrap that they refuse. It must not
// count as admitted afterwards, or it would refuse remote API requests.
func TestRefusedProposerIsNotAdmitted(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.openByID(2, withTeamSecrets, withPeers(1, 2)) // only to learn which has the lower ID
		for _, n := range nodes {
			n.run()
		}
		stopAll(nodes...)
		proposer, other := h.start(nodes[0].num, withSecrets(), withPeers(1, 2)), h.start(nodes[1].num, withSecrets("a"), withPeers(1, 2))
		defer stopAll(proposer, other)
		h.waitFor(20*time.Second, "the proposal is refused", func() bool {
			return strings.Contains(proposer.Status().Node.Waiting, "accept the bootstrap: node "+string(other.ID())+": enrollment refused")
		})
		h.assertExcluded(proposer)
		if proposer.LacksState() {
			h.Error("the proposer counts as admitted")
		}
	})
}

// The proposer crashes after writing the voter list, before any other node has it.
func TestProposerCrashesAfterWritingVoters(t *testing.T) {
	for name, auth := range map[string]option{"same secrets": withSecrets("a", "b"), "nothing to prove": withSecrets()} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				all := []*node{h.start(1, auth, withPeers(1, 2, 3)), h.start(2, auth, withPeers(1, 2, 3)), h.start(3, auth, withPeers(1, 2, 3))}
				var proposer *node
				h.waitFor(10*time.Second, "one node bootstraps", func() bool {
					for _, n := range all {
						if strings.Contains(h.log(n.num), "Bootstrapping a new cluster") {
							proposer = n
						}
					}
					return proposer != nil
				})
				proposer.kill()
				rest := except(all, proposer)
				h.waitFor(time.Minute, "the other nodes bootstrap without the proposer", func() bool { return rest[0].isReady() && rest[1].isReady() })
				h.net.Heal()
				restarted := h.start(proposer.num, auth, withPeers(1, 2, 3))
				h.waitFor(time.Minute, "the restarted proposer joins", restarted.isReady)
				if a, b := restarted.Status().Cluster.ID, rest[0].Status().Cluster.ID; a != b {
					h.Errorf("there are two clusters: %s and %s", a, b)
				}
				h.waitFor(10*time.Second, "the node is a voter", func() bool { return isVoter(rest[0], restarted.ID()) })
				h.assertSameState(append(rest, restarted)...)
				stopAll(append(rest, restarted)...)
			})
		})
	}
}

// The proposer crashes after the other nodes have voted for it, before they have any of its log.
func TestProposerCrashesAfterElection(t *testing.T) {
	inBubble(t, func(h *harness) {
		var all []*node
		for i := 1; i <= 3; i++ {
			h.net.Delay(ip(i), ip(i%3+1), 20*time.Millisecond)
			all = append(all, h.start(i, withPeers(1, 2, 3)))
		}
		var proposer *node
		h.waitFor(10*time.Second, "a node leads", func() bool { proposer = leaderOf(all...); return proposer != nil })
		proposer.kill()
		rest := except(all, proposer)
		for _, n := range rest {
			if s := n.Status(); s.Node.Term < 2 || s.Node.LastIndex > 0 {
				h.Fatalf("node %d is in term %d with %d entries, want its vote only", n.num, s.Node.Term, s.Node.LastIndex)
			}
		}
		h.waitFor(time.Minute, "the other nodes bootstrap without the proposer", func() bool { return rest[0].isReady() && rest[1].isReady() })
		stopAll(rest...)
	})
}

// The first leader is slow to write its first entry, so the other node has only the voter list for a
// while. That node must not count its wait for the third node as time without a leader, and abort.
func TestTwoOfThreeBootstrapWithASlowFirstEntry(t *testing.T) {
	for lag := time.Duration(0); lag < 600*time.Millisecond; lag += 50 * time.Millisecond {
		t.Run(lag.String(), func(t *testing.T) {
			inBubble(t, func(h *harness) {
				stall := sync.OnceFunc(func() { time.Sleep(time.Second) })
				slow := func(o *cluster.Options) {
					o.Disk = onWrite(func() {
						if bytes.Contains(debug.Stack(), []byte("dispatchLogs")) {
							stall()
						}
					})
				}
				a := h.start(1, withPeers(1, 2, 3), slow)
				time.Sleep(lag) // shifts the nodes' steps and polls against each other
				b := h.start(2, withPeers(1, 2, 3), slow)
				h.waitFor(20*time.Second, "both nodes are ready", func() bool { return a.isReady() && b.isReady() })
				stopAll(a, b)
			})
		})
	}
}

// One mistyped peer does not block the bootstrap while all real nodes are up.
func TestMistypedPeerDoesNotBlockBootstrap(t *testing.T) {
	inBubble(t, func(h *harness) {
		all := []*node{
			h.start(1, withSecrets("a", "b"), withPeers(1, 2, 3, 77)), h.start(2, withSecrets("a", "b"), withPeers(1, 2, 3)), h.start(3, withSecrets("a", "b"), withPeers(1, 2, 3)),
		}
		h.waitFor(15*time.Second, "all nodes are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
		stopAll(all...)
	})
}

func TestNodeWithPeersNeverFormsAClusterAlone(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1, withPeers(1, 2))
		time.Sleep(2 * time.Minute)
		s := n.Status()
		if s.Node.State != model.StateWaiting || n.isReady() {
			h.Errorf("state %s, ready %v, want waiting", s.Node.State, n.isReady())
		}
		if !strings.Contains(s.Node.Waiting, "no response from 10.0.0.2") {
			h.Errorf("waiting for %q, which does not name the missing peer", s.Node.Waiting)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := n.Raft.Propose(ctx, silenceCommand("x"))
		var noQuorum *consensus.NoQuorumError
		if !errors.As(err, &noQuorum) || noQuorum.RetryAfter < time.Second || !noQuorum.NotMember {
			h.Errorf("Propose() = %+v, want a NoQuorumError with NotMember set", err)
		}
		n.stop()
	})
}

func TestThreeEmptyNodesFormOneClusterOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		startedAt := time.Now()
		nodes := h.startThreeNodes(withPeers(4))
		h.Logf("three empty nodes ready after %v", time.Since(startedAt))
		id := nodes[0].Status().Cluster.ID
		for _, n := range nodes {
			s := n.Status()
			if s.Cluster.ID != id || s.Cluster.Quorum.Voters != 3 || s.Cluster.Quorum.Reachable != 3 {
				h.Errorf("node %d: cluster %s, quorum %+v; want cluster %s with three reachable voters", n.num, s.Cluster.ID, s.Cluster.Quorum, id)
			}
			n.putSilence("s" + string(n.ID()))
		}
		h.assertSameState(nodes...)
		// A fourth node that expects three initial members joins the existing cluster.
		d := h.start(4, withPeers(1, 2, 3), withExpect(3))
		<-d.Ready()
		if got := d.Status().Cluster.ID; got != id {
			h.Errorf("the fourth node is in cluster %s, want %s", got, id)
		}
		stopAll(append(nodes, d)...)
	})
}

// The other nodes wait for a peer whose name does not resolve yet.
func TestBootstrapWaitsForANameToResolve(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.net.Name("one", ip(1))
		h.net.Name("two", ip(2))
		byName := func(o *cluster.Options) { o.Peers = []string{"one:9094", "two:9094", "three:9094"} }
		nodes := []*node{h.start(1, byName), h.start(2, byName), h.start(3, byName)}
		time.Sleep(3 * time.Second)
		h.net.Name("three", ip(3))
		h.waitFor(3*time.Second, "the cluster is bootstrapped", func() bool { return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady() })
		stopAll(nodes...)
	})
}

func TestTwoOfThreeExpectedWait(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withPeers(1, 2, 3), withExpect(3))
		b := h.start(2, withPeers(1, 2, 3), withExpect(3))
		time.Sleep(time.Minute)
		for _, n := range []*node{a, b} {
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Waiting, "2 of 3 nodes") {
				h.Errorf("node %d is %s and waits for %q, want it waiting with 2 of 3 nodes", n.num, s.Node.State, s.Node.Waiting)
			}
		}
		c := h.start(3, withPeers(1, 2, 3), withExpect(3))
		h.waitFor(10*time.Second, "the nodes are ready", func() bool { return a.isReady() && b.isReady() && c.isReady() })
		if log := h.log(1) + h.log(2); strings.Contains(log, "Quorum lost") {
			h.Error("logged the loss of a quorum that never existed")
		}
		stopAll(a, b, c)
	})
}

// Nodes with different tokens form no cluster, and report why.
func TestBootstrapWithDifferentTokensFails(t *testing.T) {
	inBubble(t, func(h *harness) {
		sharedToken := offlineToken()
		a := h.start(1, withToken(sharedToken), withPeers(1, 2, 3), withExpect(3))
		b := h.start(2, withToken(sharedToken), withPeers(1, 2, 3), withExpect(3))
		c := h.start(3, withToken(offlineToken()), withPeers(1, 2, 3), withExpect(3))
		time.Sleep(20 * time.Second)
		for _, n := range []*node{a, b, c} {
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Waiting, "the same --cluster.join-token-file") {
				h.Errorf("node %d is %s and waits for %q, want it waiting for the same join token", n.num, s.Node.State, s.Node.Waiting)
			}
		}
		stopAll(a, b, c)
	})
}

// Nodes that cannot prove their secrets to each other form no cluster, and say how to use a token.
func TestBootstrapWithoutProvableSecretsNeedsAToken(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b := h.start(1, withTeamSecrets, withPeers(1, 2)), h.start(2, withTeamSecrets, withPeers(1, 2))
		time.Sleep(20 * time.Second)
		for _, n := range []*node{a, b} {
			h.assertExcluded(n)
			if next := n.Status().Node.Next; !strings.Contains(next, "`tocsin raft token create --offline --out join.token`") {
				h.Errorf("node %d has the advice %q, want it to create a token", n.num, next)
			}
		}
		stopAll(a, b)
		token := withToken(offlineToken())
		a, b = h.start(1, withTeamSecrets, withPeers(1, 2), token), h.start(2, withTeamSecrets, withPeers(1, 2), token)
		defer stopAll(a, b)
		h.awaitOneCluster(10*time.Second, a, b)
	})
}
