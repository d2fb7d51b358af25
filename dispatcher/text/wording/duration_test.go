package wording_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/text/wording"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string][2]string{
		"0s": {"0 s", "0 s"}, "1500ms": {"1.5 s", "2 s"}, "90s": {"90 s", "2 min"}, "-10m": {"10 min", "10 min"},
		"90m": {"90 min", "90 min"}, "150m": {"150 min", "3 h"}, "119m50s": {"7190 s", "2 h"},
		"36h": {"36 h", "36 h"}, "60h": {"60 h", "3 d"}, "168h": {"7 d", "7 d"},
	} {
		d, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := [2]string{wording.Duration(d), wording.Roughly(d)}; got != want {
			t.Errorf("%s: Duration and Roughly = %q, want %q", text, got, want)
		}
	}
}

func TestDurationToTheYear9999(t *testing.T) {
	d := time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC).Sub(time.Unix(0, 0))
	for _, got := range []string{wording.Duration(d), wording.Roughly(d), wording.Roughly(-d), wording.Roughly(d - time.Second)} {
		if want := "over 292 years"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPeriod(t *testing.T) {
	for d, want := range map[time.Duration]string{
		1500 * time.Millisecond: "1.5 s", 20 * time.Second: "20 s", 150 * time.Second: "2 min 30 s", 65 * time.Minute: "1 h 5 min",
		245 * time.Minute: "4 h 5 min", 36 * time.Hour: "36 h", 168*time.Hour + 5*time.Minute: "7 d 5 min",
		54*time.Hour + 5*time.Minute: "2 d 6 h 5 min",
	} {
		if got := wording.Period(d); got != want {
			t.Errorf("Period(%v) = %q, want %q", d, got, want)
		}
	}
}
