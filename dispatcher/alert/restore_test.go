package alert_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// All times are offsets from base.
func TestRestore(t *testing.T) {
	const s, m = time.Second, time.Minute
	for _, c := range []struct {
		name                string
		end, updated, start time.Duration
		hadEnded            bool
		// The alert is kept from keptFrom to keptTo, and resolves at resolvesAt.
		keptFrom, keptTo, resolvesAt time.Duration
	}{
		{"timed out while the node was down", 4 * m, 0, 10 * m, false, 10 * m, 14 * m, 14 * m},
		{"would time out before the next refresh", 4 * m, 0, 4*m - s, false, 4 * m, 8*m - s, 8*m - s},
		{"immediate restart", 4 * m, 0, 5 * s, false, 4 * m, 4*m + 5*s, 4*m + 5*s},
		{"distant end is unchanged", time.Hour, 0, 10 * m, false, 0, 0, time.Hour},
		{"refresh window of an hour", time.Hour, 0, 2 * time.Hour, false, 2 * time.Hour, 2*time.Hour + 5*m, 2*time.Hour + 5*m},
		{"ended before the restart", 4 * m, 0, 10 * m, true, 0, 0, 4 * m},
		{"resolved explicitly", m, 2 * m, 3 * m, false, 0, 0, m},
		{"ended at its update", m, m, 3 * m, false, 0, 0, m},
		{"clock was set back", 4 * m, 0, -time.Hour, false, 0, 0, 4 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			saved := newAlert("a", "x", times{-m, c.end, c.updated})
			a := alert.Restore(saved, base.Add(c.start), c.hadEnded)
			if a.EndsAt != saved.EndsAt || a.UpdatedAt != saved.UpdatedAt {
				t.Error("Restore changed EndsAt or UpdatedAt")
			}
			for _, d := range []time.Duration{c.start, c.end - 1, c.end, c.keptFrom, c.keptTo - 1, c.keptTo, c.resolvesAt - 1, c.resolvesAt, c.resolvesAt + time.Hour} {
				if d < c.start {
					continue
				}
				now := base.Add(d)
				if got, want := a.Kept(now), c.keptFrom <= d && d < c.keptTo; got != want {
					t.Errorf("Kept(%v) = %v, want %v", d, got, want)
				}
				if got, want := a.Resolved(now), d >= c.resolvesAt; got != want {
					t.Errorf("Resolved(%v) = %v, want %v", d, got, want)
				}
				if got, want := a.Outlived(now), c.keptTo > 0 && d >= c.resolvesAt; got != want {
					t.Errorf("Outlived(%v) = %v, want %v", d, got, want)
				}
			}
		})
	}
}

// A kept alert is replaced by its resolution, and by any update posted since the restart.
func TestUpdateReplacesKeptAlert(t *testing.T) {
	start := base.Add(10 * time.Minute)
	saved := newAlert("a", "x", times{-time.Minute, 4 * time.Minute, 0})
	firing := newAlert("a", "x", times{-time.Minute, 14*time.Minute + 5*time.Second, 10*time.Minute + 5*time.Second})
	ended := newAlert("a", "x", times{-time.Minute, 9 * time.Minute, 10*time.Minute + 5*time.Second})
	laterRefresh := newAlert("a", "x", times{-time.Minute, 5 * time.Minute, time.Minute})
	endedBefore := newAlert("a", "x", times{-time.Minute, time.Minute, time.Minute})
	older := newAlert("a", "x", times{-time.Minute, 3 * time.Minute, -time.Second})
	for _, c := range []struct {
		name           string
		in             alert.Alert
		from           alert.Origin
		kind           alert.ChangeKind // 0: nothing changes
		kept, resolved bool
	}{
		{"posted as firing", firing, alert.Posted, alert.Changed, false, false},
		{"firing on a peer", firing, alert.Merged, alert.Changed, false, false},
		{"posted as resolved", ended, alert.Posted, alert.Resolved, false, true},
		{"resolved on a peer", ended, alert.Merged, alert.Resolved, false, true},
		{"a peer has a later refresh from before the start", laterRefresh, alert.Merged, alert.Changed, true, false},
		{"resolved on a peer before the start", endedBefore, alert.Merged, alert.Resolved, false, true},
		{"a peer has the same update", saved, alert.Merged, 0, true, false},
		{"a peer has an older update", older, alert.Merged, 0, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := alert.NewStore(alert.Options{})
			s.Merge(start, []alert.Alert{alert.Restore(saved, start, false)})
			now := start.Add(6 * time.Second)
			put := s.Put
			if c.from == alert.Merged {
				put = s.Merge
			}
			var changes []alert.Change
			s.Subscribe(func(cs []alert.Change, _ alert.Origin) { changes = append(changes, cs...) })
			put(now, []alert.Alert{c.in})
			switch {
			case c.kind == 0 && len(changes) > 0:
				t.Errorf("changes are %v, want none", changes)
			case c.kind != 0 && (len(changes) != 1 || changes[0].Kind != c.kind):
				t.Errorf("changes are %v, want %v", changes, c.kind)
			}
			a := mustGetRecord(t, s, saved).Load()
			if a.Kept(now) != c.kept || a.Resolved(now) != c.resolved || a.Outlived(now.Add(time.Hour)) != c.kept {
				t.Errorf("Kept() = %v, Resolved() = %v for %s; want %v and %v", a.Kept(now), a.Resolved(now), describe(a), c.kept, c.resolved)
			}
		})
	}
}

// A kept alert is collected only after it has timed out.
func TestKeptAlertIsNotCollected(t *testing.T) {
	start := base.Add(10 * time.Minute)
	s := alert.NewStore(alert.Options{})
	s.Merge(start, []alert.Alert{alert.Restore(newAlert("a", "x", times{0, 4 * time.Minute, 0}), start, false)})
	if gone := s.GC(start.Add(4*time.Minute - 1)); len(gone) != 0 {
		t.Error("the alert was collected while it was kept")
	}
	if gone := s.GC(start.Add(4 * time.Minute)); len(gone) != 1 {
		t.Error("the alert was not collected after it had timed out")
	}
}

// A refresh that has not drifted makes no difference to a restart.
func TestDrifted(t *testing.T) {
	const s, m = time.Second, time.Minute
	saved := times{0, 4 * m, 0}
	for _, c := range []struct {
		name string
		old  times
		upd  times
		want bool
	}{
		{"a refresh", saved, times{0, 5 * m, m}, false},
		{"delayed refresh", saved, times{0, 5 * m, m + 2*s}, false},
		{"longer refresh window", saved, times{0, 9 * m, m}, true},
		{"shorter refresh window", saved, times{0, 2 * m, m}, true},
		{"distant end that stays the same", times{0, 2 * time.Hour, 0}, times{0, 2 * time.Hour, m}, false},
		{"distant end that moves", times{0, 2 * time.Hour, 0}, times{0, 3 * time.Hour, m}, true},
		{"from resolved to firing", times{0, m, m}, times{0, 4 * m, m}, true},
	} {
		old, upd := newAlert("a", "x", c.old), newAlert("a", "x", c.upd)
		if got := alert.Drifted(&old, &upd); got != c.want {
			t.Errorf("%s: Drifted() = %v, want %v", c.name, got, c.want)
		}
	}
}
