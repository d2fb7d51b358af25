package dispatcher

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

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
