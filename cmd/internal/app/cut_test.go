package app_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
)

// isolate partitions every node from every other. All nodes still reach the receiver.
func (l *lab) isolate() {
	for i, n := range l.nodes {
		l.cutOff(n, l.nodes[:i])
	}
}

// partition separates n from others.
func (l *lab) cutOff(n *labNode, others []*labNode) {
	for _, o := range others {
		if o != n {
			l.net.Split([]string{n.ip}, []string{o.ip})
		}
	}
}

// scenario fires and resolves alerts, each in its own group.
type story struct {
	*lab
	at map[string]time.Time // when each state was posted
}

func newStory(l *lab) *story { return &story{lab: l, at: make(map[string]time.Time)} }

func (s *story) fires(name string) {
	s.at[name+"/firing"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(2*time.Hour))
}

func (s *story) ends(name string) {
	s.at[name+"/resolved"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(-time.Millisecond))
}

// wantNotified checks that a state was notified between least and most times, always with the same
// delivery ID. It returns the delay of the first notification.
func (s *story) told(name, status string, least, most int) time.Duration {
	s.t.Helper()
	got := s.inbox.about(name, status)
	if len(got) < least || len(got) > most {
		s.t.Errorf("%s %s was told %d times, want %d to %d", name, status, len(got), least, most)
	}
	var first time.Duration
	for i, p := range got {
		if p.ID == "" || p.ID != got[0].ID {
			s.t.Errorf("%s %s: delivery IDs %q and %q (I3)", name, status, got[0].ID, p.ID)
		}
		if d := p.At.Sub(s.at[name+"/"+status]); i == 0 || d < first {
			first = d
		}
	}
	return first
}

// wantDelay checks the delay of a first notification.
func (s *story) within(name string, got, limit time.Duration) {
	s.t.Helper()
	s.t.Logf("%s was told after %v", name, got)
	if got > limit {
		s.t.Errorf("%s was told after %v, want at most %v", name, got, limit)
	}
}

const labWait = 2 * time.Second

// Every isolated node notifies once, all with the same delivery ID, and none repeats it after the
// heal.
func TestEveryNodeAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(newLab(t, 3))
		s.fires("Before")
		time.Sleep(40 * time.Second)
		s.isolate()
		cut := time.Now()
		time.Sleep(time.Second)
		s.fires("Early")
		time.Sleep(24 * time.Second)
		s.fires("Late")
		time.Sleep(60 * time.Second)
		s.ends("Early")
		time.Sleep(60 * time.Second)
		s.told("Before", "firing", 1, 1)
		s.within("Early", s.told("Early", "firing", 1, 3)+s.at["Early/firing"].Sub(cut), 19*time.Second)
		s.within("Late", s.told("Late", "firing", 1, 3), labWait+500*time.Millisecond)
		s.told("Early", "resolved", 1, 3)
		for _, n := range s.nodes {
			if n.DegradedSince().Before(cut) {
				t.Errorf("%s does not report that it is degraded", n.ip)
			}
		}
		s.net.Heal()
		healed := time.Now()
		within(t, time.Minute, "overlays are merged and states are equal", s.settled)
		time.Sleep(3 * time.Minute)
		s.nothingSince(healed)
		s.ends("Late")
		time.Sleep(time.Minute)
		s.told("Late", "resolved", 1, 1)
	})
}

// wantNothingSince checks that nothing was notified after at.
func (s *story) nothingSince(at time.Time) {
	s.t.Helper()
	for _, p := range s.inbox.pages() {
		if p.At.After(at) {
			s.t.Errorf("told %v after the heal: %s %s (%s)", p.At.Sub(at), p.Status, p.GroupKey, p.Reason)
		}
	}
}

// The majority notifies without delay, the minority once more with the same delivery ID, and
// neither repeats it after the heal.
func TestLongCut(t *testing.T) {
	for _, whom := range []string{"leader", "follower"} {
		t.Run(whom, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(newLab(t, 3))
				time.Sleep(10 * time.Second)
				cut, others := s.leader()
				if whom == "follower" {
					cut = others[0]
				}
				s.cutOff(cut, s.nodes)
				time.Sleep(5 * time.Second)
				for i := range 12 {
					s.fires(fmt.Sprintf("A%d", i))
					time.Sleep(2 * time.Second)
				}
				time.Sleep(40 * time.Second)
				for i := range 6 {
					s.ends(fmt.Sprintf("A%d", i))
				}
				time.Sleep(2 * time.Minute)
				for i := range 12 {
					name := fmt.Sprintf("A%d", i)
					s.within(name, s.told(name, "firing", 1, 2), labWait+1500*time.Millisecond)
					if i < 6 {
						s.told(name, "resolved", 1, 2)
					}
				}
				s.net.Heal()
				healed := time.Now()
				within(t, time.Minute, "overlays are merged and states are equal", s.settled)
				time.Sleep(3 * time.Minute)
				s.nothingSince(healed)
			})
		})
	}
}

// If Raft is blocked but gossip works, only one node notifies.
func TestOneNotifiesWithoutTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(newLab(t, 3))
		time.Sleep(10 * time.Second)
		for i, n := range s.nodes {
			for _, o := range s.nodes[:i] {
				s.net.Block(n.ip, o.ip, clustertest.TCP)
			}
		}
		time.Sleep(25 * time.Second)
		for i := range 6 {
			s.fires(fmt.Sprintf("A%d", i))
		}
		time.Sleep(2 * time.Minute)
		for i := range 6 {
			name := fmt.Sprintf("A%d", i)
			s.within(name, s.told(name, "firing", 1, 1), labWait+500*time.Millisecond)
		}
		s.net.Heal()
		healed := time.Now()
		within(t, time.Minute, "overlays are merged and states are equal", s.settled)
		time.Sleep(3 * time.Minute)
		s.nothingSince(healed)
	})
}

// TestDeadFirstRank checks I12.
func TestDeadFirstRank(t *testing.T) {
	for whom, limit := range map[string]time.Duration{"follower": 1500 * time.Millisecond, "leader": 3 * time.Second} {
		t.Run(whom, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(newLab(t, 3))
				time.Sleep(10 * time.Second)
				dead, others := s.leader()
				if whom == "follower" {
					dead = others[0]
				}
				// The notifications are due at the moment when the node dies.
				for i := range 12 {
					s.fires(fmt.Sprintf("A%d", i))
				}
				time.Sleep(labWait - time.Millisecond)
				s.net.Kill(dead.ip)
				time.Sleep(time.Minute)
				for i := range 12 {
					name := fmt.Sprintf("A%d", i)
					s.within(name, s.told(name, "firing", 1, 1), labWait+limit)
				}
			})
		})
	}
}

// TestKilledHoldingTheClaim checks I12, including when the holder of the claim is the leader.
func TestKilledHoldingTheClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(newLab(t, 3))
		time.Sleep(10 * time.Second)
		// A send takes a second, in which it can be interrupted.
		for _, n := range s.nodes {
			s.net.Delay(n.ip, "10.0.0.100", 500*time.Millisecond)
		}
		s.fires("A")
		var holder string
		within(t, 10*time.Second, "somebody claims", func() bool {
			for e := range s.nodes[0].Machine().View().Claims() {
				holder = string(e.Claim.Node)
			}
			return holder != ""
		})
		for _, n := range s.nodes {
			if string(n.Cluster().ID()) == holder {
				s.net.Kill(n.ip)
			}
		}
		time.Sleep(time.Minute)
		if got := s.inbox.about("A", "firing"); len(got) == 0 || len(got) > 2 {
			t.Errorf("told %d times", len(got))
		} else if d := got[len(got)-1].At.Sub(s.at["A/firing"]); d > labWait+12*time.Second+time.Second { // the send itself takes the last one
			t.Errorf("told after %v", d)
		} else if strings.TrimSpace(got[0].ID) != got[len(got)-1].ID {
			t.Errorf("delivery IDs %q and %q (I3)", got[0].ID, got[len(got)-1].ID)
		}
	})
}
