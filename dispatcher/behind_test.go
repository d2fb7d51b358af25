package dispatcher_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

var errBehind = errors.New("applied, but this node is behind")

// laggingLedger responds before this node's own state has the result.
type laggingLedger struct {
	*nodeLedger
	behind atomic.Bool
}

func (l *laggingLedger) Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error) {
	g, err := l.nodeLedger.Claim(ctx, req)
	if l.behind.Load() && err == nil {
		return model.Grant{}, errBehind
	}
	return g, err
}

func (l *laggingLedger) Release(ctx context.Context, r model.Release) error {
	if err := l.nodeLedger.Release(ctx, r); err != nil || !l.behind.Load() {
		return err
	}
	return errBehind
}

// A node whose state lags does not treat that as a missing quorum. It releases the claim, and
// another node sends.
func TestLaggingNodeReleasesItsClaim(t *testing.T) {
	var first *laggingLedger
	withRig(t, 2, simple("1s", "1m", "4h"), func(r *rig) {
		first.behind.Store(true)
		r.fire("a")
		r.until(50 * sec)
		if got := r.notifications(); len(got) != 1 || got[0].node != "n1" || got[0].at > 4*sec || got[0].degraded {
			t.Errorf("notified %v", got)
		}
		if r.nodes[0].Degraded() || r.ledger.stats().expiries != 0 {
			t.Errorf("degraded %v, %d claims expired", r.nodes[0].Degraded(), r.ledger.stats().expiries)
		}
	}, func(o *dispatcher.Options) {
		o.IsBehind = func(err error) bool { return errors.Is(err, errBehind) }
		if first == nil {
			first = &laggingLedger{nodeLedger: o.Ledger.(*nodeLedger)}
			o.Ledger = first
		}
	})
}

// A node without a quorum leaves notifications to peers that have one, as long as its alerts are in
// sync with theirs. Otherwise it sends them itself.
func TestQuorumElsewhere(t *testing.T) {
	for _, inSync := range []bool{true, false} {
		withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
			n := r.nodes[0]
			n.ledger.mu.Lock()
			n.ledger.voters, n.ledger.reachable, n.ledger.elsewhere = 3, 3, true
			n.ledger.mu.Unlock()
			n.loseQuorum()
			n.fire("a")
			r.until(2 * time.Minute)
			if inSync {
				r.expect()
				n.ledger.mu.Lock()
				n.ledger.elsewhere = false
				n.ledger.mu.Unlock()
				r.until(2*time.Minute + 20*sec)
			}
			if got := r.notifications(); len(got) != 1 {
				t.Errorf("in sync %v: notified %v", inSync, got)
			}
		}, func(o *dispatcher.Options) { o.InSync = func() bool { return inSync } })
	}
}
