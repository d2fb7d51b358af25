package app_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
)

// Every isolated node notifies once, all with the same delivery ID, and none repeats it after the
// heal.
func TestAllNodesIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		s.fire("Before")
		time.Sleep(40 * time.Second)
		s.isolate()
		isolatedAt := time.Now()
		time.Sleep(time.Second)
		s.fire("Early")
		time.Sleep(24 * time.Second)
		s.fire("Late")
		time.Sleep(60 * time.Second)
		s.resolve("Early")
		time.Sleep(60 * time.Second)
		s.wantNotified("Before", "firing", 1, 1)
		s.wantDelay("Early", s.wantNotified("Early", "firing", 1, 3)+s.postedAt["Early/firing"].Sub(isolatedAt), 19*time.Second)
		s.wantDelay("Late", s.wantNotified("Late", "firing", 1, 3), testGroupWait+500*time.Millisecond)
		s.wantNotified("Early", "resolved", 1, 3)
		for _, n := range s.nodes {
			if n.DegradedSince().Before(isolatedAt) {
				t.Errorf("%s does not report that it is degraded", n.ip)
			}
		}
		s.net.Heal()
		healed := time.Now()
		waitFor(t, time.Minute, "overlays are merged and states are equal", s.isSettled)
		time.Sleep(3 * time.Minute)
		s.wantNothingSince(healed)
		s.resolve("Late")
		time.Sleep(time.Minute)
		s.wantNotified("Late", "resolved", 1, 1)
	})
}

// The majority notifies without delay, the minority once more with the same delivery ID, and
// neither repeats it after the heal.
func TestLongPartition(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(newTestCluster(t, 3))
				time.Sleep(10 * time.Second)
				isolated, followers := s.leader()
				if role == "follower" {
					isolated = followers[0]
				}
				s.partition(isolated, s.nodes)
				time.Sleep(5 * time.Second)
				for i := range 12 {
					s.fire(fmt.Sprintf("A%d", i))
					time.Sleep(2 * time.Second)
				}
				time.Sleep(40 * time.Second)
				for i := range 6 {
					s.resolve(fmt.Sprintf("A%d", i))
				}
				time.Sleep(2 * time.Minute)
				for i := range 12 {
					name := fmt.Sprintf("A%d", i)
					s.wantDelay(name, s.wantNotified(name, "firing", 1, 2), testGroupWait+1500*time.Millisecond)
					if i < 6 {
						s.wantNotified(name, "resolved", 1, 2)
					}
				}
				s.net.Heal()
				healed := time.Now()
				waitFor(t, time.Minute, "overlays are merged and states are equal", s.isSettled)
				time.Sleep(3 * time.Minute)
				s.wantNothingSince(healed)
			})
		})
	}
}

// If Raft is blocked but gossip works, only one node notifies.
func TestOneNotifiesWithoutTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		time.Sleep(10 * time.Second)
		for i, n := range s.nodes {
			for _, o := range s.nodes[:i] {
				s.net.Block(n.ip, o.ip, clustertest.TCP)
			}
		}
		time.Sleep(25 * time.Second)
		for i := range 6 {
			s.fire(fmt.Sprintf("A%d", i))
		}
		time.Sleep(2 * time.Minute)
		for i := range 6 {
			name := fmt.Sprintf("A%d", i)
			s.wantDelay(name, s.wantNotified(name, "firing", 1, 1), testGroupWait+500*time.Millisecond)
		}
		s.net.Heal()
		healed := time.Now()
		waitFor(t, time.Minute, "overlays are merged and states are equal", s.isSettled)
		time.Sleep(3 * time.Minute)
		s.wantNothingSince(healed)
	})
}

// TestDeadFirstRank checks I12: if the node whose turn it is dies, another node notifies soon
// afterwards.
func TestDeadFirstRank(t *testing.T) {
	for role, limit := range map[string]time.Duration{"follower": 1500 * time.Millisecond, "leader": 3 * time.Second} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(newTestCluster(t, 3))
				time.Sleep(10 * time.Second)
				dead, followers := s.leader()
				if role == "follower" {
					dead = followers[0]
				}
				// The notifications are due at the moment when the node dies.
				for i := range 12 {
					s.fire(fmt.Sprintf("A%d", i))
				}
				time.Sleep(testGroupWait - time.Millisecond)
				s.net.Kill(dead.ip)
				time.Sleep(time.Minute)
				for i := range 12 {
					name := fmt.Sprintf("A%d", i)
					s.wantDelay(name, s.wantNotified(name, "firing", 1, 1), testGroupWait+limit)
				}
			})
		})
	}
}

// TestKilledHoldingTheClaim checks I12 for a node that dies while it holds the claim, even if that
// node is the leader.
func TestKilledHoldingTheClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		time.Sleep(10 * time.Second)
		// A send takes a second, in which it can be interrupted.
		for _, n := range s.nodes {
			s.net.Delay(n.ip, "10.0.0.100", 500*time.Millisecond)
		}
		s.fire("A")
		var holder string
		waitFor(t, 10*time.Second, "a node holds the claim", func() bool {
			for e := range s.nodes[0].Machine().View().Claims() {
				holder = string(e.Claim.Node)
			}
			return holder != ""
		})
		// Let the claim reach both followers. With different logs, an election can take two rounds;
		// see TestLeaderDiesDuringReplication in package cluster.
		synctest.Wait()
		for _, n := range s.nodes {
			if string(n.Cluster().ID()) == holder {
				s.net.Kill(n.ip)
			}
		}
		time.Sleep(time.Minute)
		if got := s.receiver.notificationsFor("A", "firing"); len(got) == 0 || len(got) > 2 {
			t.Errorf("notified %d times, want 1 or 2", len(got))
		} else if d := got[len(got)-1].At.Sub(s.postedAt["A/firing"]); d > testGroupWait+12*time.Second+time.Second { // the last second is for the send itself
			t.Errorf("the last notification arrived after %v, want at most the group wait plus 13 s", d)
		} else if strings.TrimSpace(got[0].ID) != got[len(got)-1].ID {
			t.Errorf("delivery IDs are %q and %q, want them equal (I3)", got[0].ID, got[len(got)-1].ID)
		}
	})
}

// When a partition heals, the other nodes learn of a notification before they learn of its alert,
// so it is sent only once.
func TestMinorityNotificationIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		leader, followers := s.leader()
		isolated := followers[0]
		for round := range 3 {
			s.partition(isolated, s.nodes)
			time.Sleep(20 * time.Second)
			name := "Alone" + string(rune('A'+round))
			s.postTo(isolated, name, time.Now(), time.Now().Add(time.Hour))
			time.Sleep(10 * time.Second)
			if got := s.receiver.notificationsFor(name, "firing"); len(got) != 1 {
				t.Fatalf("the isolated node notified %d times, want once", len(got))
			}
			// One link heals before the other. Alerts can cross it immediately, but the overlay
			// cannot be merged yet.
			s.net.Heal()
			s.partition(isolated, []*testNode{leader})
			time.Sleep(20 * time.Second)
			s.net.Heal()
			waitFor(t, 30*time.Second, "overlays are merged and states are equal", s.isSettled)
			time.Sleep(time.Minute)
			if got := s.receiver.notificationsFor(name, "firing"); len(got) != 1 {
				t.Errorf("after the heal the alert has been notified %d times, want once: %+v", len(got), got)
			}
			if !slices.Contains(leader.firingAlerts(t), name) {
				t.Error("the leader does not have the isolated node's alert")
			}
		}
	})
}
