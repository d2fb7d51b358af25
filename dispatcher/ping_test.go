package dispatcher_test

import (
	"testing"
	"time"
)

func TestPings(t *testing.T) {
	withRig(t, 3, extended(prometheusBeat+"pings: [{receiver: snitch, heard: [prom], delivers: [hook]}]"), func(r *rig) {
		phase := func(pings int, held string) {
			t.Helper()
			if got, is := r.sentTo("snitch"), r.nodes[1].Pings()[0].Held; len(got) != pings || is != held {
				t.Errorf("got %v, held %q; want %d pings, held %q", got, is, pings, held)
			}
			r.clear()
		}
		r.silences.put("all", "TocsinPing", r.zero, r.zero.Add(24*time.Hour))
		r.beats(10*minute, "Watchdog job=eu")
		phase(11, "")
		r.nodes[0].stop()
		r.until(20 * minute)
		phase(4, "heartbeat prom is lost")
		r.beats(30*minute, "Watchdog job=eu")
		phase(10, "")
		r.breakReceiver("hook", 0, time.Hour, fails("503"))
		r.fire("a")
		r.beats(40*minute, "Watchdog job=eu")
		phase(5, "a notification does not get through to hook")
	})
}
