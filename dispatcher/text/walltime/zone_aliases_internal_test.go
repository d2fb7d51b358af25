package walltime

import (
	"testing"
	"time"
)

func TestAliasesNameZones(t *testing.T) {
	for _, a := range &abbreviations {
		if _, err := time.LoadLocation(a.zone); err != nil {
			t.Errorf("%s: %v", a.names, err)
		}
	}
	for _, odd := range &oddOffsets {
		zone, err := time.LoadLocation(odd.zone)
		if err != nil {
			t.Fatal(err)
		}
		for _, month := range []time.Month{time.January, time.July} {
			if got := time.Date(2027, month, 1, 0, 0, 0, 0, zone).Format("-07:00"); got != odd.offset {
				t.Errorf("%s is at %s in %s, want %s", odd.zone, got, month, odd.offset)
			}
		}
	}
}
