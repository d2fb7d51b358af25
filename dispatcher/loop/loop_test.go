package loop_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/loop"
)

func TestLoopsThatStartApartWakeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now() // midnight
		woke := make(chan time.Duration)

		time.Sleep(300 * time.Millisecond)
		go func() {
			loop.Tick(t.Context(), 2*time.Second)
			woke <- time.Since(start)
		}()
		time.Sleep(time.Second)
		go func() {
			for range loop.Rounds(t.Context(), time.Second, nil) {
				break
			}
			woke <- time.Since(start)
		}()

		for range 2 {
			if got := <-woke; got != 2*time.Second {
				t.Errorf("a loop woke after %v, want 2s", got)
			}
		}
	})
}

// During an alert storm, a loop is busy with a signal whenever a tick passes.
func TestSignalsDoNotCrowdOutTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		wake := make(chan struct{}, 1)
		wake <- struct{}{}

		var seconds []int
		for isTick := range loop.Rounds(ctx, time.Second, wake) {
			if isTick {
				seconds = append(seconds, int(time.Since(start).Seconds()))
				continue
			}
			time.Sleep(7 * time.Millisecond)
			wake <- struct{}{}
		}
		if want := []int{1, 2, 3}; !slices.Equal(seconds, want) {
			t.Errorf("ticks came in the seconds %v, want %v", seconds, want)
		}
	})
}
