package silence_test

import (
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// planRepeating returns a new silence with a rule, as planned at the UTC time at.
func planRepeating(at, rule, zone string, length time.Duration, annotations ...model.Pair) (model.Silence, error) {
	now, err := time.Parse("2006-01-02 15:04", at)
	if err != nil {
		return model.Silence{}, err
	}
	plan, err := silence.PlanChange(nil, model.Silence{
		MatcherSets: [][]model.Matcher{{{Name: "a", Value: "b"}}}, EndsAt: model.Millis(now.Add(length).UnixMilli()),
		Annotations: slices.Concat([]model.Pair{{Name: model.SilenceRepeat, Value: rule}}, annotations, []model.Pair{{Name: model.SilenceZone, Value: zone}}),
	}, now, func() string { return "id" })
	return plan.Put, err
}

// oneSilence is a view with a single silence.
type oneSilence struct{ s *model.Silence }

func (v oneSilence) Silences() iter.Seq[*model.Silence] { return slices.Values([]*model.Silence{v.s}) }
func (v oneSilence) SilenceLog() *model.SilenceLog      { return nil }
func (v oneSilence) SilenceRev() uint64                 { return 1 }

// dueAt returns the changes that a new leader would write at the given time.
func dueAt(s model.Silence, at model.Millis) []model.Silence {
	return silence.NewScheduler(nil, slog.New(slog.DiscardHandler)).Due(oneSilence{&s}, time.UnixMilli(int64(at)))
}

func TestWindows(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ at, rule, zone, want string }{
		// Both daylight saving transitions, east and west of Greenwich, and one of half an hour.
		{"2027-03-26 12:00", "day 02:30", "Europe/Berlin", "03-27 02:30 CET, 03-28 03:30 CEST, 03-29 02:30 CEST"},
		{"2027-10-29 12:00", "day 02:30", "Europe/Berlin", "10-30 02:30 CEST, 10-31 02:30 CEST, 11-01 02:30 CET"},
		{"2027-03-12 12:00", "day 02:30", "America/New_York", "03-13 02:30 EST, 03-14 03:30 EDT, 03-15 02:30 EDT"},
		{"2027-11-05 12:00", "day 01:30", "America/New_York", "11-06 01:30 EDT, 11-07 01:30 EDT, 11-08 01:30 EST"},
		{"2027-10-01 12:00", "day 02:15", "Australia/Lord_Howe", "10-02 02:15 +1030, 10-03 02:45 +11, 10-04 02:15 +11"},
		{"2027-03-20 12:00", "Sunday 22:00", "Europe/Berlin", "03-21 22:00 CET, 03-28 22:00 CEST, 04-04 22:00 CEST"},

		{"2027-01-05 22:10", "tue 22:00", "", "01-05 22:10 UTC, 01-12 22:00 UTC, 01-19 22:00 UTC"}, // the window has already started
		{"2027-01-01 12:00", "sat-sun,wed 06:00", "", "01-02 06:00 UTC, 01-03 06:00 UTC, 01-06 06:00 UTC"},
		{"2027-01-01 12:07", "FREQ=MONTHLY;BYDAY=2TU;BYHOUR=22", "", "01-12 22:00 UTC, 02-09 22:00 UTC, 03-09 22:00 UTC"},
		{"2028-01-01 12:00", "FREQ=MONTHLY;BYMONTHDAY=-1", "", "01-31 12:00 UTC, 02-29 12:00 UTC, 03-31 12:00 UTC"},
		{"2027-01-01 12:00", "FREQ=WEEKLY;INTERVAL=2;COUNT=2", "", "01-01 12:00 UTC, 01-15 12:00 UTC"},
		{"2027-01-01 12:00", "FREQ=DAILY;UNTIL=20270102T120000Z", "", "01-01 12:00 UTC, 01-02 12:00 UTC"},
	} {
		s, err := planRepeating(c.at, c.rule, c.zone, 20*time.Minute)
		if err != nil {
			t.Fatal(c.rule, err)
		}
		zone, _ := time.LoadLocation(c.zone)
		var got []string
		for s.Repeats() && len(got) < 3 {
			got = append(got, time.UnixMilli(int64(s.StartsAt)).In(zone).Format("01-02 15:04 MST"))
			if len(dueAt(s, s.EndsAt-1)) > 0 {
				t.Errorf("%s: a window is advanced before its end", c.rule)
			}
			s = dueAt(s, s.EndsAt)[0]
			if s.EndsAt-s.StartsAt != 20*60_000 {
				t.Errorf("%s: a window lasts %d ms, want 20 minutes", c.rule, s.EndsAt-s.StartsAt)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s in %s: got %q, want %s", c.rule, c.zone, got, c.want)
		}
	}
}

func TestShortenedWindowDoesNotComeBack(t *testing.T) {
	t.Parallel()
	s, err := planRepeating("2027-01-01 12:00", "day 22:00", "", time.Hour)
	s.EndsAt = s.StartsAt + 1000
	if next := dueAt(s, s.EndsAt+1); err != nil || next[0].StartsAt != s.StartsAt+24*3600_000 {
		t.Errorf("next = %+v, err = %v; want the next day's window", next, err)
	}
}

var badRules = map[string]string{
	"tue": "write days and a time", "t 22:00": "write days", "tue 25:00": "write days", "mon- 01:00": "write days",
	"FREQ=SECONDLY": "FREQ must be", "FREQ=HOURLY": "FREQ must be", "BYDAY=TU": "FREQ",
	"FREQ=DAILY;BYSECOND=1": "not supported", "FREQ=DAILY;BYHOUR=1,2": "one time of day", "FREQ=DAILY;BYHOUR=24": "byhour",
	"FREQ=DAILY;COUNT=0": "COUNT", "FREQ=DAILY;INTERVAL=9223372036854775807": "INTERVAL", "FREQ=MONTHLY;BYDAY=53MO": "BYDAY",
	"FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30": "no window", "FREQ=DAILY;UNTIL=20200101": "no window", "FREQ=WEEKLY;BYSETPOS=-9": "no window",
	strings.Repeat("mon,", 60): "longer than",
}

func TestBadRules(t *testing.T) {
	t.Parallel()
	expectRejected := func(want, rule, zone string, length time.Duration, annotations ...model.Pair) {
		t.Helper()
		if _, err := planRepeating("2027-01-01 12:00", rule, zone, length, annotations...); !errors.Is(err, silence.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", rule, err, want)
		}
	}
	for rule, want := range badRules {
		expectRejected(want, rule, "", time.Hour)
	}
	for _, zone := range []string{"Berlin", "Local", "../../etc/passwd"} {
		expectRejected("unknown time zone", "day 03:00", zone, time.Hour)
	}
	expectRejected("until the next begins", "sat,sun 00:00", "", 24*time.Hour)
	expectRejected("from 1m", "day 03:00", "", time.Second)
	expectRejected("from 1970", "day 03:00", "", time.Hour, model.Pair{Name: model.SilenceSince, Value: "0001-01-01T00:00:00Z"})
	until := model.Pair{Name: model.SilenceUntil, Value: model.UntilResolved}
	expectRejected("not both", "day 03:00", "", time.Hour, until)
	expectRejected("7 days", "", "", 8*24*time.Hour, until)
	expectRejected("can only be", "", "", time.Hour, model.Pair{Name: model.SilenceUntil, Value: "friday"})
}

// No rule makes the leader panic, or write the same window forever.
func FuzzRule(f *testing.F) {
	f.Add("mon-fri,sun 02:30")
	f.Add("FREQ=YEARLY;INTERVAL=2;BYMONTH=1,12;BYDAY=5MO,-5SU;BYSETPOS=-1;WKST=SU")
	f.Add("FREQ=WEEKLY;COUNT=9;BYMONTHDAY=31,-31;BYHOUR=2;BYMINUTE=5;BYSETPOS=1")
	f.Fuzz(func(t *testing.T, rule string) {
		s, err := planRepeating("2027-01-01 12:00", rule, "Europe/Berlin", time.Hour)
		if err != nil || rule == "" {
			return
		}
		if next := dueAt(s, s.EndsAt+1)[0]; next.Repeats() && next.EndsAt <= s.EndsAt {
			t.Errorf("window %+v does not end after its predecessor %+v", next, s)
		}
	})
}
