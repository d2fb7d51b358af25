package silence_test

import (
	"errors"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

const now = model.Millis(1_700_000_000_500)

func at(d time.Duration) model.Millis { return now + model.Millis(d.Milliseconds()) }

func eq(name, value string) [][]model.Matcher {
	return [][]model.Matcher{{{Name: name, Value: value}}}
}

func TestValidateTimes(t *testing.T) {
	for _, c := range []struct {
		from, to time.Duration
		want     error
	}{
		{0, time.Hour, nil},
		{time.Hour, time.Hour, silence.ErrEndBeforeStart},
		{2 * time.Hour, time.Hour, silence.ErrEndBeforeStart},
		{-2 * time.Hour, -time.Hour, silence.ErrEndInPast},
	} {
		err := silence.ValidateTimes(&model.Silence{StartsAt: at(c.from), EndsAt: at(c.to)}, time.UnixMilli(int64(now)))
		if !errors.Is(err, c.want) {
			t.Errorf("%v to %v: %v, want %v", c.from, c.to, err, c.want)
		}
	}
}

func TestValidate(t *testing.T) {
	for _, c := range []struct {
		want string
		sets [][]model.Matcher
	}{
		{"", eq("a", "b")},
		{"", [][]model.Matcher{{{Name: "a", Type: model.MatchNotEqual, Value: "x"}}}},
		{"", [][]model.Matcher{{{Name: "a", Type: model.MatchNotRegexp, Value: ".*"}}}},
		{"", [][]model.Matcher{{{Name: "a"}, {Name: "b", Type: model.MatchRegexp, Value: "x+"}}}},
		{"at least one matcher set required", nil},
		{"matcher set 0 is empty", [][]model.Matcher{{}}},
		{"matcher set 1 is empty", [][]model.Matcher{{{Name: "a", Value: "b"}}, {}}},
		{"matcher set 0: at least one matcher must not match the empty string", [][]model.Matcher{{{Name: "a"}, {Name: "b", Type: model.MatchRegexp, Value: "x*"}}}},
		{`invalid label matcher 0 in set 0: invalid label name ""`, eq("", "b")},
		{`invalid label matcher 1 in set 0: invalid regular expression "(": error parsing regexp: missing closing ): ` + "`(`", [][]model.Matcher{{{Name: "a", Value: "b"}, {Name: "b", Type: model.MatchRegexp, Value: "("}}}},
		{`invalid label matcher 0 in set 0: invalid label value "\xff"`, eq("a", "\xff")},
	} {
		s := model.Silence{MatcherSets: c.sets, StartsAt: now, EndsAt: at(time.Hour)}
		got := ""
		if err := silence.Validate(&s); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%v: %q, want %q", c.sets, got, c.want)
		}
	}
	year10000 := model.MillisOf(time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC))
	if err := silence.Validate(&model.Silence{MatcherSets: eq("a", "b"), StartsAt: now, EndsAt: year10000 - 1}); err != nil {
		t.Errorf("an end at the last millisecond of the year 9999: %v, want no error", err)
	}
	for _, c := range []struct {
		want     string
		from, to model.Millis
	}{
		{"invalid zero start timestamp", 0, now},
		{"invalid zero end timestamp", now, 0},
		{"end time must not be before start time", now, now - 1},
		{"end time must be before the year 10000 in UTC", now, year10000},
	} {
		if err := silence.Validate(&model.Silence{MatcherSets: eq("a", "b"), StartsAt: c.from, EndsAt: c.to}); err == nil || err.Error() != c.want {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}
