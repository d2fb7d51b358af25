package logthrottle_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/logthrottle"
)

func TestOneMessageAMinuteForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle logthrottle.Throttle
		for i, step := range []struct {
			after      time.Duration
			key        string
			suppressed int
			allowed    bool
		}{
			{0, "a", 0, true},
			{0, "a", 0, false},
			{0, "b", 0, true},
			{59 * time.Second, "a", 0, false},
			{time.Second, "a", 2, true},
			{time.Minute, "a", 0, true},
		} {
			time.Sleep(step.after)
			if suppressed, allowed := throttle.AllowCounted(step.key); suppressed != step.suppressed || allowed != step.allowed {
				t.Errorf("step %d: AllowCounted(%q) = %d, %t; want %d, %t", i, step.key, suppressed, allowed, step.suppressed, step.allowed)
			}
		}
	})
}

func TestFloodOfKeysIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle logthrottle.Throttle
		for minute := range 2 {
			allowed := 0
			for i := range 2000 {
				if throttle.Allow(strconv.Itoa(minute*2000 + i)) {
					allowed++
				}
			}
			if allowed != 1024 {
				t.Errorf("minute %d: %d of 2000 new keys were allowed, want 1024", minute, allowed)
			}
			time.Sleep(time.Minute)
		}
	})
}
