package dispatcher_test

import (
	"testing"
	"time"
)

// Virtual time cannot suspend a process, so the wall clock jumps, as after a machine has slept.
func TestStallResolvesNothing(t *testing.T) {
	const inhibit = "inhibit_rules: [{source_matchers: [alertname=a], target_matchers: [alertname=b]}]\n"
	withRig(t, 1, simple("1s", "2s", "4h")+inhibit, func(r *rig) {
		n := r.nodes[0]
		n.post(20*sec, "a")
		n.fire("b")
		r.until(2500 * ms)
		r.expect("1s hook firing a")
		n.shift.Store(int64(10 * time.Minute))
		r.until(20 * sec)
		n.post(20*sec, "a")
		r.until(39 * sec)
		r.expect()
	})
}

func TestAlertResolvesAfterAStallIfItsSourceIsGone(t *testing.T) {
	withRig(t, 1, simple("1s", "2s", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.post(20*sec, "a")
		r.until(1500 * ms)
		n.shift.Store(int64(time.Minute))
		r.until(time.Minute)
		r.expect("1s hook firing a", "23s hook resolved a")
	})
}
