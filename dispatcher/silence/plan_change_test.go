package silence_test

import (
	"errors"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

func change(t *testing.T, old *model.Silence, want model.Silence) silence.Change {
	t.Helper()
	p, err := silence.PlanChange(old, want, time.UnixMilli(int64(now)), func() string { return "new" })
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestNewSilence(t *testing.T) {
	p := change(t, nil, model.Silence{MatcherSets: eq("a", "b"), StartsAt: at(-time.Hour), EndsAt: at(time.Hour), Comment: "c"})
	if p.ID != "new" || p.Put.ID != "new" || p.BaseRev != 0 || p.Expire != "" || p.Put.StartsAt != now || p.Put.UpdatedAt != now || p.Put.Comment != "c" {
		t.Errorf("change = %+v, want a new silence that starts now", p)
	}
	if p := change(t, nil, model.Silence{MatcherSets: eq("a", "b"), EndsAt: at(time.Hour)}); p.Put.StartsAt != now {
		t.Errorf("without a start: change = %+v, want the start to be now", p)
	}
	if p := change(t, nil, model.Silence{MatcherSets: eq("a", "b"), StartsAt: at(time.Minute), EndsAt: at(time.Hour)}); p.Put.StartsAt != at(time.Minute) {
		t.Errorf("with a future start: change = %+v, want the start kept", p)
	}
}

func TestChangeErrors(t *testing.T) {
	_, err := silence.PlanChange(nil, model.Silence{ID: "gone", MatcherSets: eq("a", "b"), EndsAt: at(time.Hour)}, time.UnixMilli(int64(now)), nil)
	if !errors.Is(err, silence.ErrNotFound) || err.Error() != "silence not found" {
		t.Errorf("unknown ID: %v, want ErrNotFound", err)
	}
	// Validation errors take precedence over ErrNotFound.
	_, err = silence.PlanChange(nil, model.Silence{ID: "gone", EndsAt: at(time.Hour)}, time.UnixMilli(int64(now)), nil)
	if !errors.Is(err, silence.ErrInvalid) || err.Error() != "invalid silence: at least one matcher set required" {
		t.Errorf("invalid silence with an unknown ID: %v, want ErrInvalid", err)
	}
}

func TestChangeInPlaceOrNot(t *testing.T) {
	active := model.Silence{ID: "old", Rev: 5, MatcherSets: eq("a", "b"), StartsAt: at(-time.Hour), EndsAt: at(time.Hour)}
	pending := model.Silence{ID: "old", Rev: 5, MatcherSets: eq("a", "b"), StartsAt: at(time.Hour), EndsAt: at(2 * time.Hour)}
	expired := model.Silence{ID: "old", Rev: 5, MatcherSets: eq("a", "b"), StartsAt: at(-2 * time.Hour), EndsAt: at(-time.Hour)}
	with := func(s model.Silence, f func(*model.Silence)) model.Silence { f(&s); return s }
	for _, c := range []struct {
		name    string
		old     model.Silence
		want    model.Silence
		keepsID bool
		expires bool
	}{
		{"comment", active, with(active, func(s *model.Silence) { s.Comment = "x" }), true, false},
		{"end", active, with(active, func(s *model.Silence) { s.EndsAt = at(5 * time.Hour) }), true, false},
		{"end now", active, with(active, func(s *model.Silence) { s.EndsAt = now }), true, false},
		{"end before now", active, with(active, func(s *model.Silence) { s.EndsAt = now - 1 }), false, true},
		{"start in the same second", active, with(active, func(s *model.Silence) { s.StartsAt -= 500 }), true, false},
		{"start", active, with(active, func(s *model.Silence) { s.StartsAt = at(-time.Minute) }), false, true},
		{"matchers", active, with(active, func(s *model.Silence) { s.MatcherSets = eq("a", "c") }), false, true},
		{"pending start", pending, with(pending, func(s *model.Silence) { s.StartsAt = at(time.Minute) }), true, false},
		{"pending start before now", pending, with(pending, func(s *model.Silence) { s.StartsAt = now - 1 }), false, true},
		{"pending matchers", pending, with(pending, func(s *model.Silence) { s.MatcherSets = eq("a", "c") }), false, true},
		{"expired", expired, with(expired, func(s *model.Silence) { s.EndsAt = at(time.Hour) }), false, false},
	} {
		p := change(t, &c.old, c.want)
		if c.keepsID && (p.ID != "old" || p.Put.ID != "old" || p.BaseRev != 5 || p.Expire != "" || p.Put.StartsAt != c.want.StartsAt) {
			t.Errorf("%s: change = %+v, want an update in place", c.name, p)
		}
		if !c.keepsID && (p.ID != "new" || p.Put.ID != "new" || p.BaseRev != 0 || p.Put.StartsAt < now || (p.Expire == "old") != c.expires) {
			t.Errorf("%s: change = %+v, want a replacement with a new ID", c.name, p)
		}
	}
}
