package ui

import (
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestParseUntil(t *testing.T) {
	now := time.Date(2026, 12, 18, 15, 30, 0, 0, time.FixedZone("", 3600)) // a Friday
	for text, want := range map[string]string{
		"2h": "Fri 17:30", "3d": "Mon 15:30", "1h 30m": "Fri 17:00", "18:00": "Fri 18:00", "09:00": "Sat 09:00",
		"mon 09:00": "Mon 09:00", "Thursday 9:00": "Thu 09:00", "Fri 18:00": "Fri 18:00",
		"": "", "0s": "", "-1h": "", "soon": "", "25:00": "", "xx 09:00": "", "Fri 09:00": "",
	} {
		got, err := parseMoment(text, now, now, walltime.End)
		if want == "" {
			if err == nil {
				t.Errorf("parseMoment(%q) = %v, want an error", text, got)
			}
		} else if err != nil || got.Format("Mon 15:04") != want || !got.After(now) {
			t.Errorf("parseMoment(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
}
