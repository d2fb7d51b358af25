package dispatcher

import (
	"testing"

	"tocsin/fsm/model"
)

// A claim that only updates the ledger must not be reported as a notification in progress.
func TestIsForMessage(t *testing.T) {
	alerts := model.NewAlertSet(1)
	for name, c := range map[string]struct {
		claim              *model.Claim
		sendResolved, want bool
	}{
		"no claim":              {nil, true, false},
		"firing":                {&model.Claim{Reason: model.ReasonFirst, Firing: alerts}, false, true},
		"ledger update":         {&model.Claim{Firing: alerts}, true, false},
		"resolved":              {&model.Claim{Reason: model.ReasonAllResolved, Resolved: alerts}, true, true},
		"resolved and not sent": {&model.Claim{Reason: model.ReasonAllResolved, Resolved: alerts}, false, false},
	} {
		if got := isForMessage(c.claim, c.sendResolved); got != c.want {
			t.Errorf("%s: isForMessage() = %t, want %t", name, got, c.want)
		}
	}
}
