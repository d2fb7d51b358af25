package dispatcher

import (
	"testing"
	"testing/synctest"
	"time"
)

// A message that was sent while the lease was valid stays covered, however late that is checked,
// unless the wall clock has advanced more than the monotonic clock.
func TestLeaseCoversEarlierSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		l := newLease(func() time.Time { return time.Now().Add(ahead) })
		begun := time.Now()
		at := func(d time.Duration) time.Time { return begun.Add(d) }
		time.Sleep(2 * time.Second)
		if !l.covers(time.Time{}) || !l.covers(at(time.Second)) {
			t.Error("not covered while the lease is valid")
		}
		time.Sleep(38 * time.Second)
		for d, want := range map[time.Duration]bool{
			0: true, 2 * time.Second: true, leaseTTL - time.Millisecond: true, leaseTTL: false, 39 * time.Second: false,
		} {
			if got := l.covers(at(d)); got != want {
				t.Errorf("sent after %v: %v", d, got)
			}
		}
		if l.covers(time.Time{}) {
			t.Error("covered after its end")
		}
		ahead = 10 * time.Second
		if l.covers(at(2 * time.Second)) {
			t.Error("covered, although the machine slept")
		}
		l.restart(l.clocks())
		if !l.covers(at(2 * time.Second)) {
			t.Error("not covered by a lease that was renewed since")
		}
	})
}
