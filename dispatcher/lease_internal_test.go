package dispatcher

import (
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/turn"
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
			t.Error("covers() = false while the lease is valid, want true")
		}
		time.Sleep(38 * time.Second)
		for d, want := range map[time.Duration]bool{
			0: true, 2 * time.Second: true, turn.LeaseTTL - time.Millisecond: true, turn.LeaseTTL: false, 39 * time.Second: false,
		} {
			if got := l.covers(at(d)); got != want {
				t.Errorf("covers(start + %v) = %v, want the opposite", d, got)
			}
		}
		if l.covers(time.Time{}) {
			t.Error("covers(now) = true after the lease has expired, want false")
		}
		ahead = 10 * time.Second
		if l.covers(at(2 * time.Second)) {
			t.Error("covers() = true after the machine was suspended, want false")
		}
		l.restart(l.clocks())
		if !l.covers(at(2 * time.Second)) {
			t.Error("covers() = false after a renewal, want true")
		}
	})
}
