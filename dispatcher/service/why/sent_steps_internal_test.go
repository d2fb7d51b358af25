package why

import (
	"testing"

	"tocsin/fsm/model"
)

// The resend keeps waiting, and may surprise people when it arrives.
func TestFailedResendNamesItsAuthor(t *testing.T) {
	d := &model.Delivery{Outcome: model.OutcomeFailed, Resend: &model.Resend{By: "ann"}}
	if got, want := deliveryStep(d, "Webhook", false, nil).Text, "Webhook failed at a resend that ann requested"; got != want {
		t.Errorf("deliveryStep().Text = %q, want %q", got, want)
	}
}
