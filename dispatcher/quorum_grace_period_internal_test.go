package dispatcher

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// A claim that timed out during a partition is forgotten after it, so a node with nothing to send
// does not stay degraded.
func TestClaimTimeoutIsForgottenAfterAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &quorumState{peerTimeout: 15 * time.Second, now: time.Now, logger: slog.New(slog.DiscardHandler)}
		healthy := model.Quorum{Held: true, Reachable: 3, Voters: 3}
		isDegraded := func(q model.Quorum) bool { return c.mode(q, time.Now()).degraded }

		began := time.Now()
		if isDegraded(healthy) {
			t.Fatal("degraded before the partition")
		}
		time.Sleep(claimTimeout)
		c.claimTimedOut(began)
		if !isDegraded(model.Quorum{LostAt: model.At(time.Now()), Reachable: 1, Voters: 3}) {
			t.Fatal("not degraded during the partition")
		}
		time.Sleep(time.Minute)
		isDegraded(healthy)
		time.Sleep(claimTimeout - time.Millisecond)
		if !isDegraded(healthy) {
			t.Error("a quorum that may only flap ended the degraded mode at once")
		}
		time.Sleep(time.Millisecond)
		if isDegraded(healthy) {
			t.Error("still degraded, although the quorum has been back for a while")
		}

		// Without a quorum loss, only a response ends the degraded mode.
		c.claimTimedOut(time.Now())
		time.Sleep(time.Minute)
		if !isDegraded(healthy) {
			t.Error("an unanswered claim under quorum was forgotten")
		}
		c.claimAnswered()
		if isDegraded(healthy) {
			t.Error("still degraded after a response")
		}
	})
}

// Claims that one quorum loss interrupts do not count against later claims, however many they are.
// If two losses interrupt claims with no response in between, claims count as timed out.
func TestClaimsInterruptedByOneLossAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &quorumState{peerTimeout: 15 * time.Second, now: time.Now, logger: slog.New(slog.DiscardHandler)}
		healthy := model.Quorum{Held: true, Reachable: 3, Voters: 3}
		degraded := func() bool { return c.mode(healthy, time.Now()).degraded }
		interruptClaim := func() {
			began := time.Now()
			time.Sleep(10 * time.Millisecond)
			c.claimInterrupted(began, model.Quorum{LostAt: model.At(time.Now()), Reachable: 1, Voters: 3})
		}
		// The flapping lasts longer than the grace period, and the quorum never becomes stable.
		flap := func() {
			for range 10 {
				c.mode(healthy, time.Now())
				time.Sleep(500 * time.Millisecond)
				c.mode(model.Quorum{LostAt: model.At(time.Now()), Reachable: 1, Voters: 3}, time.Now())
				time.Sleep(3500 * time.Millisecond)
			}
		}

		for range 30 {
			began := time.Now()
			c.claimInterrupted(began, model.Quorum{LostAt: model.At(began), Reachable: 1, Voters: 3})
			time.Sleep(time.Millisecond)
		}
		flap()
		if degraded() {
			t.Error("claims that one loss interrupted count against later ones")
		}
		interruptClaim()
		flap()
		if degraded() {
			t.Error("two losses that lie far apart count as consecutive")
		}
		interruptClaim()
		time.Sleep(4 * time.Second)
		c.claimAnswered()
		interruptClaim()
		flap()
		if degraded() {
			t.Error("claims interrupted before a response still count after it")
		}
		interruptClaim()
		time.Sleep(4 * time.Second)
		interruptClaim()
		flap()
		if !degraded() {
			t.Error("a quorum that never responds to claims counts as a quorum")
		}
	})
}

// A node that has just started does not know the voters for a moment. A single voter must not count
// as isolated then, because that would hold back alerts that timed out.
func TestStartIsNotIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &quorumState{peerTimeout: 15 * time.Second, now: time.Now, logger: slog.New(slog.DiscardHandler)}
		start := time.Now()
		if c.mode(model.Quorum{LostAt: model.At(start)}, time.Now()).isolated {
			t.Error("isolated before the voters are known")
		}
		time.Sleep(150 * time.Millisecond)
		if c.mode(model.Quorum{Held: true, Voters: 1, Reachable: 1}, time.Now()).isolated {
			t.Error("the only voter is isolated")
		}
		time.Sleep(time.Second)
		// A node that keeps waiting to become a member may be the only survivor.
		start = time.Now()
		c.mode(model.Quorum{LostAt: model.At(start)}, time.Now())
		time.Sleep(claimTimeout)
		if !c.mode(model.Quorum{LostAt: model.At(start)}, time.Now()).isolated {
			t.Error("a node that reaches no peer for a long time is not isolated")
		}
	})
}
