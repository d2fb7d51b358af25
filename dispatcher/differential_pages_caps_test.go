package dispatcher_test

import (
	"math"
	"slices"
	"testing"
)

// usualShares has how often each exemption and cause applies, for 1,000 firings that Alertmanager delivers. The figures
// are from 800 seeds, and rounded up. A new fault can look like one of these cases, and then shows only in its count.
var usualShares = map[string]float64{
	exemptBrief:        7,
	exemptRival:        1,
	exemptSecondFiring: 2,
	exemptUnlisted:     1,
	exemptOwner:        7,
	exemptFormer:       2,
	exemptStrayEnd:     1,
	exemptContinued:    2,

	"other flush":     240,
	"missed firing":   90,
	"missed end":      150,
	"unlisted change": 5,
	"new address":     9,
	"moved group":     1,
	"twin route":      12,
	"closed incident": 1,
	"unfinished send": 4,
	causeRepeat:       2,
}

// checkCaps checks that no exemption or cause exceeds its usual share by more than a quarter, plus what chance explains.
func (tally pagesTally) checkCaps(t *testing.T) {
	if *pagesRuns < 50 { // a single scenario can have any of them often
		return
	}
	for _, name := range slices.Concat(pageExemptions, causeNames()) {
		usual := usualShares[name] * float64(tally[totalFirings]) / 1000
		if limit := int(1.25*usual + 3*math.Sqrt(usual) + 3); tally[name] > limit {
			t.Errorf("VIOLATION I34: %q applies %d times in %d firings, want at most %d", name, tally[name], tally[totalFirings], limit)
		}
	}
}
