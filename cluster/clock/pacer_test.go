package clock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clock"
)

func TestPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		var p clock.Pacer
		began := time.Now() // a whole second
		sleep := func(state string, d, wantEnd time.Duration) {
			t.Helper()
			if ok := p.Sleep(t.Context(), d); !ok || time.Since(began) != wantEnd {
				t.Fatalf("%s: Sleep(%v) = %v at %v, want true at %v", state, d, ok, time.Since(began), wantEnd)
			}
		}
		time.Sleep(30 * ms)
		sleep("idle", 100*ms, 500*ms)
		time.AfterFunc(130*ms, p.Wake)
		sleep("woken", 100*ms, 700*ms)
		sleep("active", 150*ms, 850*ms)
		time.Sleep(800 * ms)
		sleep("idle again", 100*ms, 2000*ms)
		sleep("long interval", 700*ms, 2700*ms)

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if p.Sleep(ctx, 100*ms) {
			t.Error("Sleep with a canceled context = true, want false")
		}
	})
}
