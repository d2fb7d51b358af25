package dispatcher_test

import (
	"testing"
	"time"
)

// I7: a silence that is acknowledged before the grant applies to the message.
func TestSilenceBeforeGrantIsHonored(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a", "b")
		r.until(1100 * ms)
		r.silences.put("s", "a", time.Now(), time.Now().Add(time.Hour))
		r.until(60 * sec)
		r.expect("1.2s hook firing b")
		if e := onlyEntry(t, r); len(e.Must) != 1 || e.Claim != nil {
			t.Errorf("entry %+v", e)
		}
	})
}

// If such a silence mutes all alerts, the claim is released and nothing is sent.
func TestSilenceOfEverythingReleases(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.fire("a")
		r.until(1100 * ms)
		r.silences.put("s", "a", time.Now(), time.Now().Add(30*sec))
		r.until(20 * sec)
		r.expect()
		if e := onlyEntry(t, r); e.Claim != nil || len(e.Must)+len(e.Maybe) != 0 || r.ledger.stats().grants != 1 {
			t.Errorf("entry %+v after %d grants", e, r.ledger.stats().grants)
		}
		if n.Pending() != 0 {
			t.Errorf("%d deliveries pending", n.Pending())
		}
		r.until(60 * sec)
		r.expect("32.3s hook firing a")
	})
}

// A resolved alert that fires again during the claim is not notified as resolved.
func TestRefireBeforeGrant(t *testing.T) {
	withRig(t, 1, simple("1s", "10s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.fire("a", "b")
		r.until(5 * sec)
		n.ledger.mu.Lock()
		n.ledger.latency = 200 * ms
		n.ledger.mu.Unlock()
		n.resolve("a")
		r.until(11*sec + 100*ms)
		n.fire("a")
		r.until(100 * sec)
		r.expect("1s hook firing a,b")
	})
}
