package walltime_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "500ms": time.Second / 2, "1.5h": 90 * time.Minute, "-1s": -time.Second, "1d": day, "1w2d": 9 * day, "1h 30m": 90 * time.Minute,
		"30 min": 30 * time.Minute, "1 day": day, "2 hours": 2 * time.Hour, " 1 Week ": 7 * day, "1 hr 5 secs": time.Hour + 5*time.Second,
	} {
		if got, err := walltime.ParseDuration(text); got != want || err != nil {
			t.Errorf("ParseDuration(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "30", "soon", "1 2h", "1 month", "1M", "18:00", "Fri 18:00", "999999y"} {
		if got, err := walltime.ParseDuration(text); err == nil {
			t.Errorf("ParseDuration(%q) = %v, want an error", text, got)
		}
	}
}

func TestDurationFlag(t *testing.T) {
	for text, want := range map[string]string{"1d": "24h", "90m": "1h30m", "10m": "10m", "70s": "1m10s", "0": "8h", "-1h": "8h"} {
		d := 8 * time.Hour
		flag := walltime.NewDurationFlag(&d, time.Second)
		if err := flag.Set(text); flag.String() != want || (err != nil) != (want == "8h") {
			t.Errorf("Set(%q) = %v, and the flag is %s; want %s", text, err, flag, want)
		}
	}
}

func TestFormatLength(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Hour: "0 s", 45 * time.Second: "45 s", time.Hour - time.Second: "1 h", 150 * time.Minute: "2 h 30 min",
		25 * time.Hour: "25 h", 54 * time.Hour: "2 d 6 h", 168*time.Hour + time.Minute: "7 d 1 min",
		1<<63 - 1: "over 292 years",
	} {
		if got := walltime.FormatLength(d); got != want {
			t.Errorf("FormatLength(%v) = %q, want %q", d, got, want)
		}
	}
}
