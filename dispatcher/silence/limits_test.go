package silence_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

func TestLimits(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	limits := silence.Limits{MaxDuration: 30 * day, RequireLabels: []string{"team", "instance"}}
	db := model.Matcher{Type: model.MatchEqual, Name: "team", Value: "db"}
	page := model.Matcher{Type: model.MatchEqual, Name: "severity", Value: "page"}
	during := func(start, end time.Duration, sets ...model.Matcher) *model.Silence {
		s := &model.Silence{StartsAt: model.MillisOf(now.Add(start)), EndsAt: model.MillisOf(now.Add(end))}
		for _, m := range sets {
			s.MatcherSets = append(s.MatcherSets, []model.Matcher{m})
		}
		return s
	}
	regex := func(value string) *model.Silence {
		return during(0, day, model.Matcher{Type: model.MatchRegexp, Name: "instance", Value: value})
	}
	series := func(rule string, start, end time.Duration) *model.Silence {
		s := during(start, end, db)
		s.Annotations = []model.Pair{{Name: model.SilenceLength, Value: "2h"}, {Name: model.SilenceRepeat, Value: rule}, {Name: model.SilenceSince, Value: now.Format(time.RFC3339)}}
		return s
	}
	daily := series("FREQ=DAILY", 0, 2*time.Hour)
	for name, c := range map[string]struct {
		old, s *model.Silence
		want   string
	}{
		"the maximum":            {nil, during(0, 30*day+time.Second, db), ""},
		"too long":               {nil, during(0, 31*day, db), "max_duration"},
		"planned":                {nil, during(60*day, 90*day, db), ""},
		"renewed":                {during(-29*day, day, db), during(-29*day, 30*day, db), ""},
		"another label":          {nil, during(0, day, page), "require_labels"},
		"one set lacks it":       {nil, during(0, day, db, page), "require_labels"},
		"negation":               {nil, during(0, day, model.Matcher{Type: model.MatchNotEqual, Name: "team", Value: "db"}), "require_labels"},
		"empty value":            {nil, during(0, day, model.Matcher{Type: model.MatchEqual, Name: "team"}), "require_labels"},
		"list":                   {nil, regex(`^(db1\.example\.com|web[0-9])$`), ""},
		"long list":              {nil, regex(strings.Repeat("db|web|", 100) + "mail"), ""},
		"wildcard":               {nil, regex("db|.+"), "require_labels"},
		"prefix":                 {nil, regex("db.*"), "require_labels"},
		"all short names":        {nil, regex("[a-z]{1,9}"), "require_labels"},
		"list with empty value":  {nil, regex("db|"), "require_labels"},
		"shortened":              {during(-day, 90*day, page), during(-day, 60*day, page), ""},
		"extended":               {during(-day, 90*day, db), during(-day, 91*day, db), "max_duration"},
		"broad, and extended":    {during(-day, day, page), during(-day, 2*day, page), "require_labels"},
		"broad, and moved ahead": {during(day, 2*day, page), during(0, 2*day, page), "require_labels"},
		"other matchers":         {during(0, day, db), during(0, day, page), "require_labels"},
		"expiry undone":          {during(-day, 0, db), during(0, 90*day, db), "max_duration"},
		"endless series":         {nil, daily, "COUNT or UNTIL"},
		"short series":           {nil, series("FREQ=DAILY;COUNT=30", 0, 2*time.Hour), ""},
		"window skipped":         {daily, series("FREQ=DAILY", day, day+2*time.Hour), ""},
		"skip undone":            {series("FREQ=DAILY", day, day+2*time.Hour), daily, ""},
		"only the last windows":  {nil, series("FREQ=DAILY;COUNT=90", 80*day, 80*day+2*time.Hour), "COUNT or UNTIL"},
		"planned series":         {nil, series("FREQ=YEARLY;BYMONTH=6;BYMONTHDAY=1,2;COUNT=2", 147*day, 147*day+2*time.Hour), ""},
		"window stretched":       {daily, series("FREQ=DAILY", 0, 90*day), "max_duration"},
	} {
		err := limits.Check(c.old, c.s, now)
		if c.want == "" && err != nil || c.want != "" && (!errors.Is(err, silence.ErrInvalid) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: Check() = %v, want %q", name, err, c.want)
		}
		if err := (silence.Limits{}).Check(c.old, c.s, now); err != nil {
			t.Errorf("%s: Check() without limits = %v, want nil", name, err)
		}
	}
}
