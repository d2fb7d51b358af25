package dispatcher

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

func TestScheduleOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Now()
		q := newSchedule(now.Add(-time.Hour))
		runs := []*configRun{{}, {}}
		want := map[*slot]time.Duration{}
		var all []*slot
		for range rapid.IntRange(0, 60).Draw(t, "n") {
			switch op := rapid.IntRange(0, 5).Draw(t, "op"); {
			case op == 0 && len(all) > 0:
				s := rapid.SampledFrom(all).Draw(t, "remove")
				q.remove(s)
				delete(want, s)
			case op == 1 && len(all) > 0:
				s := rapid.SampledFrom(all).Draw(t, "again")
				at := time.Duration(rapid.IntRange(-50, 0).Draw(t, "at"))
				q.push(s, now.Add(at))
				want[s] = at
			case op == 2 && rapid.IntRange(0, 9).Draw(t, "drop") == 0:
				q.drop(runs[0])
				for s := range want {
					if s.run == runs[0] {
						delete(want, s)
					}
				}
			default:
				s := &slot{run: rapid.SampledFrom(runs).Draw(t, "of")}
				at := time.Duration(rapid.IntRange(-50, 0).Draw(t, "at"))
				q.push(s, now.Add(at))
				all, want[s] = append(all, s), at
			}
		}
		var last time.Time
		for len(want) > 0 {
			s, _ := q.pop(now)
			if s == nil {
				t.Fatalf("%d slots missing", len(want))
			}
			at, ok := want[s]
			if !ok || !s.at.Equal(now.Add(at)) || s.at.Before(last) {
				t.Fatalf("popped a slot for %v after one for %v, want offset %v (scheduled: %v)", s.at, last, at, ok)
			}
			last = s.at
			delete(want, s)
		}
		if s, _ := q.pop(now); s != nil {
			t.Fatal("pop returned a slot that should not be scheduled")
		}
	})
}

func TestScheduleStartDelayAndWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t0 := time.Now()
		q := newSchedule(t0.Add(10 * time.Second))
		ctx, cancel := context.WithCancel(context.Background())
		workers := make(chan *slot)
		go q.run(ctx, workers)
		var fired []time.Duration
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				select {
				case <-workers:
					fired = append(fired, time.Since(t0))
				case <-ctx.Done():
					return
				}
			}
		}()
		q.push(&slot{}, t0.Add(time.Second))
		q.push(&slot{}, t0.Add(30*time.Second))
		time.Sleep(15 * time.Second)
		q.push(&slot{}, t0.Add(20*time.Second))
		time.Sleep(25 * time.Second)
		cancel()
		<-done
		synctest.Wait()
		if want := []time.Duration{10 * time.Second, 20 * time.Second, 30 * time.Second}; !slices.Equal(fired, want) {
			t.Errorf("fired at %v, want %v", fired, want)
		}
	})
}
