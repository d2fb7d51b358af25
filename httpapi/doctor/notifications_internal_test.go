package doctor

import "testing"

func TestResponseIsNoTemplateFailure(t *testing.T) {
	f := FailingIntegration{Partly: true, Error: "sent as plain text: unexpected status code 400: unknown template: card"}
	if f.IsTemplateFailure() {
		t.Errorf("IsTemplateFailure() = true for %q, want false", f.Error)
	}
}
