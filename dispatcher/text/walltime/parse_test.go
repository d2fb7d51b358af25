package walltime_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestParse(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	friday := time.Date(2027, 3, 26, 12, 0, 0, 0, berlin) // the clocks go forward on Sunday
	for _, c := range []struct {
		text, next, last string
		needsZone        bool
	}{
		{"22:00", "2027-03-26T22:00:00+01:00", "2027-03-25T22:00:00+01:00", true},
		{"9:30", "2027-03-27T09:30:00+01:00", "2027-03-26T09:30:00+01:00", true},
		{"FRI 12:00", "2027-04-02T12:00:00+02:00", "2027-03-19T12:00:00+01:00", true},
		{"2027-01-09 18:00", "2027-01-09T18:00:00+01:00", "2027-01-09T18:00:00+01:00", true},
		{"2027-01-09T18:00:00Z", "2027-01-09T18:00:00Z", "2027-01-09T18:00:00Z", false},
		{"2027-01-08T22:00", "2027-01-08T22:00:00+01:00", "2027-01-08T22:00:00+01:00", true},
		{"2027-01-08 22:00:30", "2027-01-08T22:00:30+01:00", "2027-01-08T22:00:30+01:00", true},
		{"next Friday 22:00", "2027-04-02T22:00:00+02:00", "not a time", true},
		{"Next sat 22:00", "can mean Mar 27 or Apr 3", "not a time", true},
		{"Fri 22:00 america/new_york", "2027-03-26T22:00:00-04:00", "2027-03-19T22:00:00-04:00", true},
		{"22:00 EST", "no daylight saving", "no daylight saving", true},
		{"22:00 Mars", "not a time", "not a time", true},
		{"sun 02:30", "the clocks skip", "2027-03-21T02:30:00+01:00", true},
		{"2027-10-31 02:30", "occurs twice", "occurs twice", true},
		{"s 12:00", "not a day of the week", "not a day of the week", true},
		{"soon", "not a time", "not a time", false},
		{"", "not a time", "not a time", false},
	} {
		next, last := describe(walltime.Next(c.text, friday, friday)), describe(walltime.Last(c.text, friday, friday))
		if !strings.Contains(next, c.next) || !strings.Contains(last, c.last) || walltime.NeedsZone(c.text) != c.needsZone {
			t.Errorf("%+v: got next %s, last %s, needs a zone: %t", c, next, last, walltime.NeedsZone(c.text))
		}
	}
}

func describe(t time.Time, err error) string {
	if err != nil {
		return err.Error()
	}
	return t.Format(time.RFC3339)
}

func TestSuggestDate(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	monday := time.Date(2027, 3, 22, 8, 0, 0, 0, berlin) // the clocks go forward on Sunday
	for _, c := range []struct{ planned, text, want string }{
		{"2027-03-27 19:00", "19:37", "2027-03-27 19:37"},
		{"2027-03-23 19:00", "18:30", "2027-03-23 18:30"},
		{"2027-03-29 19:00", " 19:37 ", "2027-03-29 19:37"},
		{"2027-03-27 23:45", "00:15", "2027-03-28 00:15"},
		{"2027-04-02 19:00", "Fri 19:37", "2027-04-02 19:37"},
		{"2027-04-02 19:00", "thu 22:00", "2027-04-01 22:00"},
		{"2027-03-29 19:00", "Mon 19:37", "2027-03-29 19:37"},
		{"2027-03-27 19:00", "18:37 UTC", "2027-03-27 18:37 UTC"},
		{"2027-03-26 19:00", "Fri 19:37", ""},
		{"2027-03-26 19:00", "Thu 22:00", ""},
		{"2027-03-22 22:00", "21:00", ""},
		{"2027-03-22 22:00", "09:00", ""},
		{"2027-03-22 23:45", "00:15", ""},
		{"2027-03-23 02:00", "23:00", ""},
		{"2027-03-20 19:00", "19:37", ""},
		{"2027-04-02 19:00", "2027-03-22 19:37", ""},
		{"2027-04-02 19:00", "2027-03-22T19:37:00Z", ""},
	} {
		planned, plannedErr := walltime.Next(c.planned, monday, monday)
		start, startErr := walltime.Next(c.text, monday, monday)
		if plannedErr != nil || startErr != nil {
			t.Fatal(plannedErr, startErr)
		}
		if got := walltime.SuggestDate(c.text, start, planned.UTC()); got != c.want {
			t.Errorf("SuggestDate(%q) for a start planned at %s = %q, want %q", c.text, c.planned, got, c.want)
		}
	}
}

func TestEnd(t *testing.T) {
	friday := time.Date(2027, 1, 8, 22, 0, 0, 0, time.UTC)
	for text, hours := range map[string]time.Duration{
		"02:00": 4, "21:00": 23, "Fri 23:00": 1, "Sat 02:00": 4, "Mon 08:00": 58, "Thu 09:00": 131, "Fri 22:00": 168,
		"2027-01-15 02:00": 148, "2027-01-15T02:00:00Z": 148,
		"2 hours": 2, "next Fri 02:00": 148, "2027-01-15T02:00": 148, "0s": 0,
		"Fri 02:00": 0, " friday 21:00 ": 0,
	} {
		got, err := walltime.End(text, friday, friday)
		if refused := err != nil; refused != (hours == 0) || !refused && got.Sub(friday) != hours*time.Hour {
			t.Errorf("End(%q) = %v, %v; want %d hours, where 0 is an error", text, got, err, hours)
		}
	}
}

func TestStart(t *testing.T) {
	now := time.Date(2027, 1, 8, 0, 20, 30, 0, time.UTC) // a Friday
	for text, want := range map[string]string{
		"Now": "Jan 8 00:20", "00:20": "Jan 8 00:20", "23:50": "Jan 7 23:50", "23:00": "Jan 8 23:00", "Fri 00:00": "Jan 8 00:00",
		"next Fri 00:00": "Jan 15 00:00", "next Fri 22:00": "Jan 15 22:00", "30 min": "Jan 8 00:50",
	} {
		if got, err := walltime.Start(text, now, now); err != nil || got.Format("Jan 2 15:04") != want {
			t.Errorf("Start(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestSpellings(t *testing.T) {
	chicago, err := time.LoadLocation("America/Chicago")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2027, 1, 8, 10, 0, 0, 0, chicago) // a Friday
	for text, want := range map[string]string{
		"next Friday at 22:00": "2027-01-15T22:00:00-06:00", "next mon 9am": "2027-01-11T09:00", "this Sunday at noon": "2027-01-10T12:00",
		"Fri 10pm": "2027-01-08T22:00", "Sat, 10:30 P.M.": "2027-01-09T22:30", "12am": "2027-01-09T00:00",
		"tomorrow 9:00": "2027-01-09T09:00", "today 23:00": "2027-01-08T23:00", "10pm tomorrow": "2027-01-09T22:00",
		"Jan 8 22:00": "2027-01-08T22:00", "8th March 22:00": "2027-03-08T22:00", "22:00 on October 1": "2027-10-01T22:00",
		"Dec 31 22:00": "2026-12-31T22:00", "Jan 8, 2028 22:00": "2028-01-08T22:00",
		"in 2h": "2027-01-08T12:00", "In 1.5 days": "2027-01-09T22:00", "2H": "2027-01-08T12:00", "1H30M": "2027-01-08T11:30",
		"22:00 New York": "2027-01-08T22:00:00-05:00", "tomorrow 9:00 JST": "2027-01-10T09:00:00+09:00", "22:00 UTC+2": "2027-01-08T22:00:00+02:00",
		"22:00 Australia/NSW": "2027-01-09T22:00:00+11:00", "22:00 CST": "2027-01-08T22:00:00-06:00",
		// These are as confirmations print them.
		"Sat Jan 9 2027 22:00 (UTC+05:30)": "2027-01-09T22:00:00+05:30", "Sun 2027-11-07 01:30:00 CST": "2027-11-07T01:30:00-06:00",

		"next Sunday 22:00": `"next Sunday" can mean Jan 10 or Jan 17`, "1/8 22:00": "can mean Jan 8 or Aug 1",
		"22:00 IST": "IST can mean Europe/Dublin, Asia/Jerusalem or Asia/Kolkata", "3M": "minutes or months",
		"Fri Jan 9 22:00": "is a Saturday, not a Friday", "Fri 2027-01-09 22:00:00 UTC": "is a Saturday", "Feb 30 22:00": "not a day",
		"tomorrow": "not a time", "Fri 10": "not a time", "13pm": "not a time", "in": "not a time", "22:00 Local": "not a time",
		"2027-01-09T 22:00": "2027-01-09T22:00", "22:00 2027-01-09T": "2027-01-09T22:00",
	} {
		if got := describe(walltime.Start(text, now, now)); !strings.Contains(got, want) {
			t.Errorf("Start(%q) = %s, want %s", text, got, want)
		}
	}
}

// "Tomorrow" is the day after today, and not the day after the start.
func TestEndRelativeToNow(t *testing.T) {
	now := time.Date(2027, 1, 8, 10, 0, 0, 0, time.UTC) // a Friday
	start := now.Add(26 * time.Hour)
	for text, want := range map[string]string{
		"tomorrow 18:00": "2027-01-09T18:00:00Z", "in 2d": "2027-01-10T10:00:00Z", "2d": "2027-01-11T12:00:00Z", "next Sat 02:00": "2027-01-16T02:00:00Z",
	} {
		if got := describe(walltime.End(text, start, now)); got != want {
			t.Errorf("End(%q) = %s, want %s", text, got, want)
		}
	}
}

func TestWith24HourClock(t *testing.T) {
	for text, want := range map[string]string{
		"tue 10pm": "tue 22:00", "Sat, Sun at 6:30 am": "sat,sun 06:30", "Mon-Fri 02:30": "Mon-Fri 02:30", "FREQ=DAILY": "FREQ=DAILY", "": "",
	} {
		if got := walltime.With24HourClock(text); got != want {
			t.Errorf("With24HourClock(%q) = %q, want %q", text, got, want)
		}
	}
}
