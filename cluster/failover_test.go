package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// failOver kills the leader, and returns how long it took until another node led. The time counts
// from the start of the kill, which can take seconds to return.
func (h *harness) failOver(leader *node, rest []*node, limit time.Duration) time.Duration {
	h.Helper()
	synctest.Wait() // let entries in flight arrive
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(leader.kill)
	return h.waitFor(limit, "another leader (I12)", func() bool { return leaderOf(rest...) != nil })
}

func TestLeaderDiesAndAnotherLeadsWithinThreeSeconds(t *testing.T) {
	inBubble(t, func(h *harness) {
		var worst time.Duration
		nodes := h.startThreeNodes()
		for range 10 {
			leader := leaderOf(nodes...)
			leader.putSilence("s" + time.Now().String())
			h.assertSameState(nodes...)
			rest := except(nodes, leader)
			took := h.failOver(leader, rest, 3*time.Second)
			worst = max(worst, took)
			rest[0].putSilence("t" + time.Now().String())
			h.net.Heal()
			restarted := h.start(leader.num, withPeers(1, 2, 3))
			<-restarted.Ready()
			nodes = append(rest, restarted)
			h.waitFor(30*time.Second, "all nodes are alive again", func() bool {
				return nodes[0].Peers.Quorum().Reachable == 3 && nodes[1].Peers.Quorum().Reachable == 3 && nodes[2].Peers.Quorum().Reachable == 3
			})
		}
		h.Logf("longest of ten elections after the leader's death: %v", worst)
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// A follower that lacks the leader's last entry cannot win the election. If it is the last to notice
// the leader's death, the other follower has to ask for its vote again, up to 2 s later (I12).
func TestLeaderDiesDuringReplication(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		h.net.Cut(ip(leader.num), ip(rest[0].num))
		leader.putSilence("last")
		took := h.failOver(leader, rest, 5*time.Second)
		h.Logf("the election took %v", took)
		if leaderOf(rest...) != rest[1] {
			h.Error("the follower that lacks the last entry was elected")
		}
		h.waitFor(5*time.Second, "the other follower catches up", func() bool { return rest[0].hasSilence("last") })
		stopAll(rest...)
	})
}

// A former leader keeps idle connections to the other nodes, and does not notice when one of those
// nodes restarts. The closed connections must not cost it rounds of the next election (I12).
func TestLeaderDiesAfterAFollowerRestarted(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		formerLeader := leaderOf(nodes...)
		leader, follower := except(nodes, formerLeader)[0], except(nodes, formerLeader)[1]
		if err := formerLeader.Members.TransferLeadership(h.Context(), leader.ID()); err != nil {
			h.Fatal(err)
		}
		follower.stop()
		follower = h.start(follower.num, withPeers(1, 2, 3))
		<-follower.Ready()
		time.Sleep(10 * time.Second)

		// Only the former leader gets the last entry, so only it can win. The follower notices the
		// loss of its leader first, and is then ready to vote.
		h.net.Cut(ip(leader.num), ip(follower.num))
		leader.putSilence("last")
		time.Sleep(3 * time.Second)
		rest := []*node{formerLeader, follower}
		logged := len(h.log(formerLeader.num))
		h.failOver(leader, rest, 3*time.Second)
		for line := range strings.Lines(h.log(formerLeader.num)[logged:]) {
			if strings.Contains(line, "requestVote") && strings.Contains(line, ip(follower.num)) {
				h.Errorf("a vote request to a live node failed: %s", line)
			}
		}
		stopAll(rest...)
	})
}

func TestCutOffLeaderStepsDownAndComesBack(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		oldLeader := leaderOf(nodes...)
		rest := except(nodes, oldLeader)
		h.net.Split([]string{ip(oldLeader.num)}, []string{ip(rest[0].num), ip(rest[1].num)})
		startedAt := time.Now()
		h.waitFor(2*time.Second, "the old leader sees that it is cut off", func() bool { return !oldLeader.Peers.Quorum().Held })
		h.Logf("the old leader noticed after %v", time.Since(startedAt))
		h.waitFor(3*time.Second, "a new leader", func() bool { return leaderOf(rest...) != nil })
		rest[0].putSilence("majority")
		rest[1].putSilence("majority2")
		if q := oldLeader.Peers.Quorum(); q.Held || q.LostAt.IsZero() || q.Voters != 3 {
			h.Errorf("partitioned node: Quorum() = %+v, want a lost quorum of three voters", q)
		}
		h.waitFor(30*time.Second, "gossip notices the missing nodes", func() bool { q := oldLeader.Peers.Quorum(); return q.Reachable == 1 && mayHaveQuorumElsewhere(q) })
		h.waitFor(consensus.QuorumInterval, "the partitioned node ranks first of one", func() bool { rank, total := oldLeader.Peers.Rank(key("x")); return rank == 0 && total == 1 })
		// A write on that node is refused at once, with the details that a client needs.
		started := time.Now()
		_, err := oldLeader.Raft.Propose(context.Background(), silenceCommand("minority"))
		if !errors.Is(err, consensus.ErrNoQuorum) || time.Since(started) > 100*time.Millisecond {
			h.Errorf("a write without a quorum: %v after %v, want consensus.ErrNoQuorum at once", err, time.Since(started))
		}
		h.net.Heal()
		h.waitFor(20*time.Second, "the old leader catches up", func() bool { return oldLeader.hasSilence("majority2") && oldLeader.Peers.Quorum().Held })
		if oldLeader.hasSilence("minority") {
			h.Error("a refused write was applied")
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

func TestReturningNodeDoesNotDisturbTheLeader(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		partitioned := except(nodes, leader)[0]
		other := except(except(nodes, leader), partitioned)[0]
		term := leader.Status().Node.Term
		h.net.Split([]string{ip(partitioned.num)}, []string{ip(leader.num), ip(other.num)})
		time.Sleep(time.Minute)
		h.net.Heal()
		h.waitFor(30*time.Second, "the node is back", func() bool { return partitioned.Peers.Quorum().Held })
		time.Sleep(5 * time.Second)
		if s := leader.Status(); s.Node.State != model.StateLeader || s.Node.Term != term {
			h.Errorf("the leader is %s in term %d, want it still the leader in term %d; is pre-vote on?", s.Node.State, s.Node.Term, term)
		}
		stopAll(nodes...)
	})
}

func TestStopHandsLeadershipOver(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		startedAt := time.Now()
		leader.stop()
		took := time.Since(startedAt)
		if leaderOf(rest...) == nil {
			h.Error("no node leads right after the leader's graceful shutdown")
		}
		if !strings.Contains(h.log(leader.num), "Transferred leadership") {
			h.Error("leadership was not handed over")
		}
		h.Logf("stopping the leader took %v", took)
		rest[0].putSilence("x")
		stopAll(rest...)
	})
}

func TestAsymmetricPartitionOfTheLeaderHeals(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		for _, n := range except(nodes, leader) {
			h.net.Cut(ip(n.num), ip(leader.num)) // the leader can send but not receive
		}
		h.waitFor(20*time.Second, "another leader", func() bool { return leaderOf(except(nodes, leader)...) != nil })
		except(nodes, leader)[0].putSilence("x")
		h.net.Heal()
		h.waitFor(30*time.Second, "the old leader catches up", func() bool { return leader.hasSilence("x") })
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// All nodes write while the leader is partitioned repeatedly. Every acknowledged write must be
// applied exactly once.
func TestForwardedWritesSurviveElections(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		stop := make(chan struct{})
		var mu sync.Mutex
		acked := make(map[string]bool)
		unknown, refused := 0, 0
		var wg sync.WaitGroup
		for _, n := range nodes {
			for w := range 2 {
				wg.Go(func() {
					for i := 0; ; i++ {
						select {
						case <-stop:
							return
						default:
						}
						id := fmt.Sprintf("n%d-w%d-%d", n.num, w, i)
						ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
						results, err := n.Raft.Propose(ctx, silenceCommand(id))
						cancel()
						mu.Lock()
						switch {
						case err == nil && results[0].OK():
							acked[id] = true
							if !n.hasSilence(id) {
								h.Errorf("node %d does not see %s (I14)", n.num, id)
							}
						case errors.Is(err, consensus.ErrOutcomeUnknown), errors.Is(err, consensus.ErrBehind):
							unknown++
						case errors.Is(err, consensus.ErrNoQuorum):
							refused++
						default:
							h.Errorf("Propose(%s) = %v, %v; want success, an unknown outcome or no quorum", id, results, err)
						}
						mu.Unlock()
						time.Sleep(100 * time.Millisecond)
					}
				})
			}
		}
		for range 4 {
			time.Sleep(4 * time.Second)
			if leader := leaderOf(nodes...); leader != nil {
				rest := except(nodes, leader)
				h.net.Split([]string{ip(leader.num)}, []string{ip(rest[0].num), ip(rest[1].num)})
			}
			time.Sleep(9 * time.Second)
			h.net.Heal()
		}
		close(stop)
		wg.Wait()
		time.Sleep(20 * time.Second)
		h.assertSameState(nodes...)
		for id := range acked {
			for _, n := range nodes {
				if !n.hasSilence(id) {
					h.Fatalf("acknowledged write %s is missing on node %d (I14)", id, n.num)
				}
			}
		}
		h.Logf("%d acknowledged, %d unknown, %d refused", len(acked), unknown, refused)
		if len(acked) < 200 {
			h.Errorf("%d writes were acknowledged, want at least 200", len(acked))
		}
		stopAll(nodes...)
	})
}
