package walltime_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestLoadZone(t *testing.T) {
	for name, want := range map[string]string{
		"utc": "UTC", "Europe/Berlin": "Europe/Berlin", "CET": "CET", "EST": "", "Berlin": "Europe/Berlin", "": "",
		"america/new_york": "America/New_York", "EUROPE/BERLIN": "Europe/Berlin", "america/port-au-prince": "America/Port-au-Prince",
		"etc/gmt+1": "Etc/GMT+1", "cet": "CET", "est": "",
		"Tokyo": "Asia/Tokyo", "America/New York": "America/New_York", "new york": "America/New_York", "Buenos Aires": "America/Buenos_Aires",
		"UTC+2": "Etc/GMT-2", "gmt -5": "Etc/GMT+5", "UTC+02:00": "Etc/GMT-2", "+0900": "Etc/GMT-9", "UTC+5:30": "Asia/Kolkata",
		"JST": "Asia/Tokyo", "cest": "CET", "PDT": "America/Los_Angeles",
		"CST": "", "IST": "", "UTC+15": "", "UTC+2:10": "", "2": "", "West": "WET", "North": "", "Europe": "", "../Tokyo": "",
	} {
		got := ""
		if zone, err := walltime.LoadZone(name); err == nil {
			got = zone.String()
		}
		if got != want {
			t.Errorf("LoadZone(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestPrintedTimes(t *testing.T) {
	zone, err := walltime.LoadZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	from, want := time.Date(2027, 1, 5, 0, 0, 0, 0, zone), time.Date(2027, 1, 9, 22, 0, 0, 0, time.UTC)
	for _, text := range []string{"2027-01-09 22:00:00 UTC", "2027-01-09 23:00:00 CET"} {
		if got, err := walltime.Next(text, from, from); err != nil || !got.Equal(want) {
			t.Errorf("Next(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	if got, err := walltime.Next("2027-01-09 14:00:00 PST", from, from); err == nil {
		t.Errorf("another zone's abbreviation: Next() = %v, want an error", got)
	}
}
