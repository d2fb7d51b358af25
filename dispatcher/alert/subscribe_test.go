package alert_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// changeLog records the changes that a subscriber receives.
type changeLog struct {
	mu  sync.Mutex
	got []string // guarded by mu
}

func (h *changeLog) record(changes []alert.Change, from alert.Origin) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range changes {
		h.got = append(h.got, fmt.Sprintf("%s %s %s", from, c.Kind, c.New.Name()))
	}
}

func TestSubscribe(t *testing.T) {
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 2})
	var first, second changeLog
	cancel := s.Subscribe(first.record)
	s.Put(base, []alert.Alert{newAlert("a", "x", times{0, time.Hour, 0}), newAlert("b", "x", times{0, time.Hour, 0})})
	cancelTwo := s.Subscribe(second.record)
	refresh := newAlert("a", "x", times{0, 2 * time.Hour, time.Second})
	s.Put(base.Add(time.Second), []alert.Alert{refresh, newAlert("b", "y", times{0, time.Hour, time.Second})})
	s.Merge(base.Add(time.Second), []alert.Alert{refresh}) // already stored, so nothing is published
	s.Merge(base.Add(2*time.Second), []alert.Alert{newAlert("c", "x", times{0, time.Hour, time.Second})})
	cancel()
	cancel()
	res := s.Put(base.Add(3*time.Second), []alert.Alert{newAlert("a", "x", times{0, 2 * time.Second, 3 * time.Second})})
	if len(res.Changes) != 1 || res.Changes[0].Kind != alert.Resolved {
		t.Errorf("Changes = %v, want one Resolved change", res.Changes)
	}
	cancelTwo()
	s.Put(base.Add(4*time.Second), []alert.Alert{newAlert("d", "x", times{0, time.Hour, 4 * time.Second})})

	want := []string{"posted refreshed a", "posted reworded b", "merged new c"}
	if all := append([]string{"posted new a", "posted new b"}, want...); !slices.Equal(first.got, all) {
		t.Errorf("the first subscriber got %q, want %q", first.got, all)
	}
	if all := append(want, "posted resolved a"); !slices.Equal(second.got, all) {
		t.Errorf("the second subscriber got %q, want %q", second.got, all)
	}
}

// Refreshes reach subscribers, but are not listed in results.
func TestSubscribeResult(t *testing.T) {
	s := alert.NewStore(alert.Options{})
	var h changeLog
	s.Subscribe(h.record)
	s.Put(base, []alert.Alert{newAlert("a", "x", times{0, time.Hour, 0})})
	res := s.Put(base.Add(time.Second), []alert.Alert{newAlert("a", "x", times{0, 2 * time.Hour, time.Second})})
	if len(res.Changes) != 0 || res.Refreshed != 1 || len(h.got) != 2 {
		t.Errorf("Put() = %+v, subscriber got %q; want only a counted refresh in the result, and two published changes", res, h.got)
	}
}

// Concurrent updates must not share a buffer of changes.
func TestSubscribeConcurrently(t *testing.T) {
	s := alert.NewStore(alert.Options{})
	var h changeLog
	s.Subscribe(h.record)
	var all sync.WaitGroup
	const posters, rounds = 8, 50
	for p := range posters {
		all.Go(func() {
			name := fmt.Sprint(p)
			for i := range rounds {
				d := time.Duration(i) * time.Second
				s.Put(base.Add(d), []alert.Alert{newAlert(name, "x", times{0, time.Hour + d, d})})
			}
		})
	}
	all.Wait()
	counts := map[string]int{}
	for _, g := range h.got {
		counts[g]++
	}
	for p := range posters {
		if n, r := counts[fmt.Sprintf("posted new %d", p)], counts[fmt.Sprintf("posted refreshed %d", p)]; n != 1 || r != rounds-1 {
			t.Errorf("poster %d: published %d times as new and %d times as refreshed, want 1 and %d", p, n, r, rounds-1)
		}
	}
}
