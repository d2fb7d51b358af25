package app_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// block drops a protocol between all nodes, in both directions.
func (l *lab) block(p clustertest.Protocol) {
	for i, a := range l.nodes {
		for _, b := range l.nodes[i+1:] {
			l.net.Block(a.ip, b.ip, p)
		}
	}
}

// alertNames returns n alert names, each of which forms its own group.
func alertNames(prefix string, n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf("%s%02d", prefix, i))
	}
	return out
}

// isDegraded reports whether a node sends without a quorum.
func isDegraded(n *labNode) bool {
	return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String(), "degraded_since")
}

// Everything works if only TCP gets through (I2).
func TestWithoutUDP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newClockLab(t, 0, 0, 0)
		l.run(time.Minute, alertNames("a", 8)...)
		l.block(clustertest.UDP)
		l.run(time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, n := range l.nodes {
			if q := n.Cluster().Peers.Quorum(); !q.Held || q.Reachable != 3 {
				t.Errorf("%s: %+v", n.ip, q)
			}
			if isDegraded(n) {
				t.Errorf("%s is degraded", n.ip)
			}
		}
		for _, name := range alertNames("a", 4) {
			l.end(name)
		}
		l.run(time.Minute, append(alertNames("a", 8)[4:], alertNames("b", 8)...)...)
		l.net.Heal()
		l.run(time.Minute, append(alertNames("a", 8)[4:], alertNames("b", 8)...)...)
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			l.wantNotified(name, "firing", 1)
		}
		for _, name := range alertNames("a", 8)[:4] {
			l.wantNotified(name, "resolved", 1)
		}
	})
}

// Without TCP there is no quorum, but gossip works, so one node notifies each group and informs the
// others (I10).
func TestWithoutTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newClockLab(t, 0, 0, 0)
		l.run(time.Minute, alertNames("a", 8)...)
		l.block(clustertest.TCP)
		l.run(30*time.Second, alertNames("a", 8)...)
		l.run(2*time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, n := range l.nodes {
			if q := n.Cluster().Peers.Quorum(); q.Held || mayHaveQuorumElsewhere(q) {
				t.Errorf("%s: %+v", n.ip, q)
			}
			if !isDegraded(n) {
				t.Errorf("%s is not degraded", n.ip)
			}
		}
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			l.wantNotified(name, "firing", 1)
		}
		l.net.Heal()
		l.run(2*time.Minute, append(alertNames("a", 8), alertNames("b", 8)...)...)
		for _, name := range append(alertNames("a", 8), alertNames("b", 8)...) {
			l.wantNotified(name, "firing", 1)
			l.wantNotified(name, "resolved", 0)
		}
		waitFor(t, time.Minute, "nothing is left over", l.isSettled)
	})
}

// If a leader or follower is partitioned repeatedly, each time for less than the hold, nothing is
// notified twice or delayed by more than the hold.
func TestRepeatedShortPartitions(t *testing.T) {
	for _, who := range []string{"leader", "follower"} {
		t.Run(who, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newClockLab(t, 0, 0, 0)
				var firing []string
				l.run(15*time.Second, "first")
				for i, cut := range []int{1, 14, 3, 9, 13, 6, 14} {
					leader, others := l.leader()
					for leader == nil {
						time.Sleep(100 * time.Millisecond)
						leader, others = l.leader()
					}
					off := others[0]
					if who == "leader" {
						off = leader
					}
					for _, n := range l.nodes {
						if n != off {
							l.net.Split([]string{off.ip}, []string{n.ip})
						}
					}
					time.Sleep(500 * time.Millisecond)
					firing = append(firing, alertNames(fmt.Sprintf("c%d-", i), 3)...)
					l.postRound(firing...)
					time.Sleep(time.Duration(cut)*time.Second - 500*time.Millisecond)
					l.net.Heal()
					time.Sleep(time.Duration(1+i%4) * time.Second)
				}
				l.run(2*time.Minute, firing...)
				for _, name := range firing {
					l.wantNotified(name, "firing", 1)
					l.wantNotified(name, "resolved", 0)
				}
				waitFor(t, time.Minute, "nothing is left over", l.isSettled)
			})
		})
	}
}

// A partition that heals within 15 s, or that flaps, causes no duplicates.
func TestPartitionsThatHealSoon(t *testing.T) {
	for _, role := range []string{"leader", "follower", "all"} {
		for _, lasts := range []time.Duration{15 * time.Second, 12 * time.Second, 4 * time.Second} {
			if role == "all" && lasts < 10*time.Second {
				continue
			}
			t.Run(fmt.Sprintf("%s %v", role, lasts), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testShortPartitions(t, role, lasts) })
			})
		}
	}
}

func testShortPartitions(t *testing.T, role string, lasts time.Duration) {
	s := newScenario(newLab(t, 3))
	time.Sleep(10 * time.Second)
	n := 0
	fire := func() {
		s.fire(fmt.Sprintf("A%d", n))
		n++
	}
	for round := time.Duration(0); round < 36*time.Second; round += lasts + 6*time.Second {
		leader, others := s.leader()
		switch {
		case role == "all":
			s.isolate()
		case role == "leader" && leader != nil:
			s.partition(leader, s.nodes)
		default:
			s.partition(others[0], s.nodes)
		}
		for range lasts / (2 * time.Second) {
			fire()
			time.Sleep(2 * time.Second)
		}
		s.net.Heal()
		fire()
		time.Sleep(6 * time.Second)
	}
	time.Sleep(2 * time.Minute)
	for i := range n {
		s.wantNotified(fmt.Sprintf("A%d", i), "firing", 1, 1)
	}
}

// mayHaveQuorumElsewhere reports whether the other voters have a quorum, or could form one unseen.
func mayHaveQuorumElsewhere(q model.Quorum) bool {
	return q.Elsewhere || q.Voters-q.Reachable > q.Voters/2
}
