//go:build system

package e2e_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// TestClockSteps steps the wall clock of the leader and of a follower by an hour in each direction,
// and then corrects it. No notification may be missed or repeated, no firing alert may be reported
// as resolved, a silence must stay in effect (I16), and the node must keep reaching its peers.
func TestClockSteps(t *testing.T) {
	t.Parallel()
	s := newLoopbackFixture(t, "")
	mute := testkit.NewSilence("alertname", "muted", 30*time.Minute)
	s.cluster.Nodes[0].MustSilence(t, mute)
	s.repost("steady", "muted")
	s.awaitNotified("steady", 5*time.Second, 1, 1)
	var names []string
	for i, step := range []struct {
		leader bool
		offset time.Duration
	}{{false, time.Hour}, {true, -time.Hour}, {true, time.Hour}, {false, -time.Hour}} {
		victim := s.pickNode(step.leader)
		t.Logf("stepping the clock of %s (leader: %v) by %v", victim.Name, step.leader, step.offset)
		clock, err := fault.OpenClock(victim.PID())
		noError(t, err)
		noError(t, clock.Step(step.offset))
		names = append(names, s.fireAndResolve(fmt.Sprint("stepped", i), victim))
		noError(t, clock.Step(0))
		names = append(names, s.fireAndResolve(fmt.Sprint("right", i), victim))
	}
	time.Sleep(4 * time.Second)
	s.checkOnce("resolved", names...)
	s.checkOnce("firing", "steady")
	if n := len(s.notifications("muted")); n > 0 {
		t.Errorf("the silenced alert was notified %d times", n)
	}
	s.cluster.AwaitAgreement(t, 10*time.Second)
}

// fireAndResolve posts an alert only to victim, resolves it, and checks both notifications. It
// returns name.
func (s *fixture) fireAndResolve(name string, victim *testkit.Node) string {
	s.t.Helper()
	s.repost("steady", "muted")
	began := time.Now()
	now := time.Since(s.t0).Seconds()
	if r := victim.PostAlerts(testkit.A("alertname", name).From(now).API(s.t0)); r.Code != http.StatusOK {
		s.t.Errorf("POST %s: %v", name, r)
	}
	// A node that cannot reach its peers still notifies, so the notification does not show that it can.
	s.await(3*time.Second, "the other nodes have "+name, func() bool {
		return !slices.ContainsFunc(s.peersOf(victim), func(n *testkit.Node) bool {
			alerts, err := n.Alerts("filter=alertname=" + name)
			return err != nil || len(alerts) == 0
		})
	})
	// Allow for group_wait and at most one group_interval.
	s.awaitNotified(name, 6*time.Second-time.Since(began), 1, 1)
	s.t.Logf("%s: notified after %.1f s", name, time.Since(began).Seconds())
	s.resolve(name)
	s.awaitNotified(name, 8*time.Second, 2, 2)
	return name
}

// repost posts firing alerts without an end time, so each node computes one from its own clock.
func (s *fixture) repost(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.post(name, s.cluster.Nodes...)
	}
}
