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
