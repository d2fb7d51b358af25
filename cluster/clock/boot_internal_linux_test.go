package clock

import (
	"testing"
	"time"
)

// I16: the first reading after a system suspend includes the time spent suspended.
func TestSuspendIsSeenImmediately(t *testing.T) {
	var mono, wall, boot time.Duration
	reads := 0
	c := bootClock{
		clocks: func() (time.Duration, time.Duration) { return mono, wall },
		boot:   func() time.Duration { reads++; return boot },
	}
	advance := func(awake, asleep time.Duration) {
		mono, wall, boot = mono+awake, wall+awake+asleep, boot+awake+asleep
		if got := c.now(); got != boot {
			t.Fatalf("now() = %v, want %v", got, boot)
		}
	}
	advance(time.Hour, 0)
	for range 9 {
		advance(time.Millisecond, 0)
	}
	if reads != 1 {
		t.Errorf("%d reads of the kernel's clock within 9 ms, want 1", reads)
	}
	advance(time.Microsecond, time.Second)
	wall -= time.Hour // the clock is set back
	advance(time.Microsecond, 0)
	advance(time.Microsecond, time.Minute)
	if reads != 4 {
		t.Errorf("%d reads of the kernel's clock, want 4", reads)
	}
}

func TestSinceBootMatchesKernel(t *testing.T) {
	for range 1000 {
		before := bootTime()
		got := SinceBoot()
		if after := bootTime(); got < before-time.Millisecond || got > after+time.Millisecond {
			t.Fatalf("SinceBoot() = %v, want %v to %v", got, before, after)
		}
	}
}

func BenchmarkSinceBoot(b *testing.B) {
	for name, f := range map[string]func() time.Duration{"ours": SinceBoot, "kernel": bootTime} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				f()
			}
		})
	}
}
