package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/datadir"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/recovery"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// stopForRecovery runs three nodes that store the silence "before", and kills them. It returns the
// stopped nodes.
func (h *harness) stopForRecovery(opts ...option) []*node {
	h.Helper()
	nodes := h.startThreeNodes(opts...)
	nodes[0].putSilence("before")
	h.assertSameState(nodes...)
	for _, n := range nodes {
		n.kill()
	}
	h.net.Heal()
	return nodes
}

// awaitMove waits until n moves, and returns the restarted node.
func (n *node) awaitMove(timeout time.Duration) *node {
	n.h.Helper()
	moved := n.awaitRestart(timeout, lifecycle.Move)
	if moved.ID() == n.ID() {
		n.h.Errorf("node %d has kept its ID", n.num)
	}
	return moved
}

// moveTo runs `tocsin raft join` on a node that has a cluster's data, and returns the restarted node.
func (n *node) moveTo(member *node, token string) *node {
	n.h.Helper()
	if result, err := n.joinAt(member.Address(), token); err != nil || !result.Pending {
		n.h.Fatalf("node %d: JoinAt() = %+v, %v; want a pending move", n.num, result, err)
	}
	return n.awaitMove(time.Second)
}

// assertKeptForImport checks that a node that has moved has set aside a state with the given silence.
func (h *harness) assertKeptForImport(n *node, silence string) {
	h.Helper()
	join, err := datadir.LoadJoin(h.dir(n.num))
	h.noError(err)
	state, err := recovery.DataDir{Path: filepath.Join(h.dir(n.num), join.KeptIn)}.FinalState()
	h.noError(err)
	if _, ok := state.Silence(silence); !ok || !join.IsPending() {
		h.Errorf("node %d has the join %+v; want a pending import with the silence %q", n.num, join, silence)
	}
}

// Members that were presumed lost return with their old data, and move into the recovered cluster (I25).
// That holds even if they are a quorum of the old cluster.
func TestOldMembersMoveIntoTheRecoveredCluster(t *testing.T) {
	for name, auth := range map[string]func(*harness) func(machine int) option{
		"no secrets": func(*harness) func(int) option { return func(int) option { return withSecrets() } },
		"secrets":    func(*harness) func(int) option { return func(int) option { return withSecrets("a", "b") } },
		"join token": func(*harness) func(int) option {
			token := offlineToken()
			return func(int) option { return withToken(token) }
		},
		"own certificates": func(h *harness) func(int) option { return h.newAuthority().option },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				auth := auth(h)
				start := func(i int) *node { return h.start(i, auth(i), withPeers(1, 2, 3)) }
				a, b, c := start(1), start(2), start(3)
				h.awaitOneCluster(10*time.Second, a, b, c)
				b.stop()
				h.recover(2)
				h.net.Split([]string{ip(2)}, []string{ip(1), ip(3)})
				b = start(2)
				b.putSilence("in the new cluster")
				a.putSilence("in the old cluster")
				h.assertSameState(a, c)
				id, term := b.clusterID(), b.Status().Node.Term
				h.net.Heal()
				a, c = a.awaitMove(time.Minute), c.awaitMove(time.Minute)
				defer stopAll(a, b, c)
				h.awaitOneCluster(30*time.Second, b, a, c)
				if s := b.Status(); s.Cluster.ID != id || s.Node.Term != term || !a.hasSilence("in the new cluster") {
					h.Errorf("the nodes are in cluster %s and term %d, want %s and %d with its silence (has the silence: %t)", s.Cluster.ID, s.Node.Term, id, term, a.hasSilence("in the new cluster"))
				}
				h.assertKeptForImport(a, "in the old cluster")
				h.assertKeptForImport(c, "in the old cluster")
			})
		})
	}
}

// Whoever holds a token that the cluster no longer accepts cannot attract the members that were started
// with it, even from a listed address and with a copy of the cluster's state.
func TestInvalidTokenAttractsNoMember(t *testing.T) {
	for name, c := range map[string]struct {
		ttl    time.Duration
		revoke bool
	}{
		"revoked": {ttl: time.Hour, revoke: true},
		"expired": {ttl: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				token := offlineToken()
				token.Expires = time.Now().Add(c.ttl).UTC().Truncate(time.Second)
				nodes := h.startThreeNodes(withToken(token))
				members := nodes[:2]
				if c.revoke {
					_, err := members[0].Enrollment.RevokeJoinToken(h.Context(), operator, token.ID.String())
					h.noError(err)
				}
				h.assertSameState(nodes...)
				nodes[2].stop()
				recovered := h.recover(3)
				time.Sleep(2 * time.Minute)
				// The thief's clock is behind and its cluster stores the token again, so it would admit the members.
				thief := h.start(3, withToken(token), withPeers(1, 2, 3), func(o *cluster.Options) {
					o.Now = func() time.Time { return time.Now().Add(-time.Hour) }
				})
				defer stopAll(thief, members[0], members[1])
				<-thief.Ready()
				_, err := thief.Raft.Propose(h.Context(), command.PutRecord{
					Record: model.RecordJoinToken, Name: token.ID.String(), BaseRev: model.AnyRev, Body: nodeauth.NewAdmission(token, 0, "", time.Now()).Encode(),
				})
				h.noError(err)
				time.Sleep(2 * lifecycle.GiveUpDelay)
				for _, n := range members {
					if s := n.Status().Node; len(n.restarts) > 0 || !strings.Contains(s.Blocked, string(recovered.Cluster)) || !strings.Contains(s.Blocked, "requires a join token") {
						h.Errorf("node %d has the step %s and is blocked by %q, want it to distrust the other cluster (restarts: %d)", n.num, s.Step, s.Blocked, len(n.restarts))
					}
				}
			})
		})
	}
}

// A node that was removed while it was down knows nothing of that. Recovering it must not roll back
// the cluster that lives on, even when a member of that cluster restarts.
func TestRecoveredStaleNodeAttractsNoMember(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withSecrets("a"))
		h.assertSameState(nodes...)
		nodes[2].stop()
		_, err := nodes[0].Members.Remove(h.Context(), nodes[2].ID(), false)
		h.noError(err)
		h.assertSameState(nodes[:2]...)
		h.recover(3)
		stale := h.start(3, nodes[2].options...)
		nodes[1].stop()
		time.Sleep(2 * lifecycle.ElectionDelay)
		nodes[1] = h.start(2, nodes[1].options...)
		defer stopAll(stale, nodes[0], nodes[1])
		time.Sleep(2 * lifecycle.GiveUpDelay)
		for _, n := range nodes[:2] {
			if s := n.Status(); len(n.restarts) > 0 || s.Node.Step != string(lifecycle.Stay) || len(s.OtherClusterNodes) == 0 {
				h.Errorf("node %d has the step %s and sees %+v, want it to stay and report the other cluster (restarts: %d)", n.num, s.Node.Step, s.OtherClusterNodes, len(n.restarts))
			}
		}
	})
}

func TestOldMemberWithoutAQuorumMoves(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"with its log":    func(string) error { return nil },
		"without its log": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				old := h.stopForRecovery(withSecrets("a"))
				h.recover(1)
				a := h.start(1, withSecrets("a")) // without peers, it knows the other node only as a former member
				a.putSilence("after")
				h.damageLog(3, damage)
				c := h.start(3, old[2].options...).awaitMove(20 * time.Second)
				defer stopAll(a, c)
				h.awaitOneCluster(10*time.Second, a, c)
				if !c.hasSilence("before") || !c.hasSilence("after") {
					h.Error("the node lacks a silence of the recovered cluster")
				}
				h.assertKeptForImport(c, "before")
			})
		})
	}
}

// The recovered node lists no peers, so it does not admit the old members after a day. They keep their
// data and say what to do, and the two clusters do not disturb each other.
func TestOldMembersThatAreNotAdmittedAreBlocked(t *testing.T) {
	for name, c := range map[string]struct {
		auth option
		want string
	}{
		"no secrets": {withSecrets(), "is neither a member's nor listed in --cluster.peer"},
		"secrets":    {withSecrets("a"), "does not list or reach this node's address"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				old := h.stopForRecovery(c.auth)
				recovered := h.recover(1)
				time.Sleep(24 * time.Hour)
				a := h.start(1, c.auth)
				<-a.Ready()
				term := a.Status().Node.Term
				rest := []*node{h.start(2, old[1].options...), h.start(3, old[2].options...)}
				time.Sleep(2 * lifecycle.GiveUpDelay)
				for _, n := range rest {
					s := n.Status()
					if s.Cluster.ID != recovered.Previous || len(n.restarts) > 0 || !strings.Contains(s.Node.Blocked, string(recovered.Cluster)) || !strings.Contains(s.Node.Blocked, c.want) {
						h.Errorf("node %d is in cluster %s and blocked by %q, want it in the old cluster and blocked by %q (restarts: %d)", n.num, s.Cluster.ID, s.Node.Blocked, c.want, len(n.restarts))
					}
					for _, command := range []string{"`tocsin raft token create --out join.token`", "`tocsin raft join " + a.Address() + " --join-token-file join.token`"} {
						if !strings.Contains(s.Node.Next, command) {
							h.Errorf("node %d has the advice %q, want it to contain %s", n.num, s.Node.Next, command)
						}
					}
					if got := strings.Count(h.log(n.num), "Node cannot take its next step"); got != 1 {
						h.Errorf("node %d logged %d times that it is blocked, want once", n.num, got)
					}
				}
				rest[0].putSilence("in the old cluster")
				a.putSilence("in the new cluster")
				if s := a.Status(); s.Node.State != model.StateLeader || s.Node.Term != term || len(s.Peers) != 1 || s.Node.Blocked != "" || a.hasSilence("in the old cluster") {
					h.Errorf("the recovered node has the status %+v, want an undisturbed leader in term %d (has the old silence: %t)", s, term, a.hasSilence("in the old cluster"))
				}

				token := a.createJoinToken(time.Hour, 2).Text()
				b, c := rest[0].moveTo(a, token), rest[1].moveTo(a, token)
				defer stopAll(a, b, c)
				h.awaitOneCluster(30*time.Second, a, b, c)
				if s := b.Status().Node; s.Blocked != "" || s.Next != "" {
					h.Errorf("after its move the node is blocked by %q with the advice %q", s.Blocked, s.Next)
				}
			})
		})
	}
}

// The first node has no peers, so it bootstraps a new cluster after it has lost its disk. The old
// cluster calls it, and it moves back.
func TestRebuiltFirstNodeMovesBack(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startWithoutPeers()
		nodes[0].putSilence("kept")
		id := nodes[0].clusterID()
		nodes[0].kill()
		h.wipe(1)
		rebuilt := h.start(1)
		rebuilt.putSilence("while alone")
		h.net.Heal()
		nodes[0] = rebuilt.awaitMove(time.Minute)
		defer stopAll(nodes...)
		h.awaitOneCluster(30*time.Second, nodes...)
		if nodes[0].clusterID() != id || !nodes[0].hasSilence("kept") {
			h.Errorf("the nodes are in cluster %s, want %s with its silence", nodes[0].clusterID(), id)
		}
		h.assertKeptForImport(nodes[0], "while alone")
	})
}

// If two survivors were each recovered, chance must not decide which one gives up its cluster.
func TestTwoRecoveredSurvivorsWaitForTheOperator(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.stopForRecovery()
		h.recover(1)
		h.recover(2)
		a, b := h.start(1, withPeers(1, 2)), h.start(2, withPeers(1, 2))
		time.Sleep(2 * lifecycle.GiveUpDelay)
		for n, other := range map[*node]*node{a: b, b: a} {
			s := n.Status()
			if s.Node.State != model.StateLeader || len(n.restarts) > 0 || len(s.OtherClusterNodes) != 1 || s.OtherClusterNodes[0].ID != other.ID() {
				h.Errorf("node %d is %s and sees %+v, want a leader that stays and reports the other cluster (restarts: %d)", n.num, s.Node.State, s.OtherClusterNodes, len(n.restarts))
			}
		}
		b = b.moveTo(a, "")
		defer stopAll(a, b)
		h.awaitOneCluster(10*time.Second, a, b)
	})
}

// A cluster that began from a backup lacks the live cluster's newer data, so the live members move
// there only after they have lost their quorum.
func TestBackupRestoredBesideTheLiveCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withPeers(4))
		h.restore(4, nodes[0].snapshot())
		d := h.start(4, withPeers(1, 2, 3))
		time.Sleep(2 * lifecycle.GiveUpDelay)
		for _, n := range append(slices.Clone(nodes), d) {
			if s := n.Status(); !s.Cluster.Quorum.Held || len(n.restarts) > 0 || len(s.OtherClusterNodes) == 0 {
				h.Errorf("node %d has the step %s and sees %+v, want it to stay and report the other cluster (restarts: %d, quorum: %t)", n.num, s.Node.Step, s.OtherClusterNodes, len(n.restarts), s.Cluster.Quorum.Held)
			}
		}
		nodes[0].putSilence("after the backup")
		stopAll(nodes[1:]...)
		stoppedAt := time.Now()
		a := nodes[0].awaitMove(2 * lifecycle.GiveUpDelay)
		defer stopAll(a, d)
		if took := time.Since(stoppedAt); took < lifecycle.GiveUpDelay-lifecycle.ElectionDelay {
			h.Errorf("the node gave up its cluster after %v", took)
		}
		h.awaitOneCluster(10*time.Second, d, a)
		h.assertKeptForImport(a, "after the backup")
	})
}

// `tocsin raft join` moves a member of a working cluster only after it was removed.
func TestJoinMovesOnlyANodeWithoutAWorkingCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		nodes = append([]*node{leader}, except(nodes, leader)...) // removing the leader would cause an election
		other := h.start(4)
		<-other.Ready()
		if _, err := nodes[2].joinAt(other.Address(), ""); !errors.Is(err, model.ErrInvalid) || !strings.Contains(err.Error(), "`tocsin leave`") {
			h.Errorf("JoinAt() of a member = %v, want a refusal that mentions `tocsin leave`", err)
		}
		h.noError(nodes[0].remove(nodes[2].ID()))
		h.waitFor(time.Minute, "the removed node knows", nodes[2].Members.WasRemoved)
		nodes[2] = nodes[2].moveTo(nodes[0], "")
		h.awaitOneCluster(10*time.Second, nodes...)

		stopAll(nodes[1:]...)
		h.waitFor(time.Minute, "the quorum is lost", func() bool { return nodes[0].Raft.WithoutQuorumFor() > lifecycle.ElectionDelay })
		a := nodes[0].moveTo(other, "")
		defer stopAll(a, other)
		h.awaitOneCluster(10*time.Second, other, a)
	})
}
