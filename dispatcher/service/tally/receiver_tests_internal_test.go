package tally

import (
	"slices"
	"testing"

	"tocsin/fsm/model"
)

// The text is stored, so later releases must read it too.
func TestReceiverTestsInTheAuditLog(t *testing.T) {
	const text = "webhook/1 failed, db/ann, or bob/slack/1a2b ok"
	results := []model.ReceiverTest{
		{Receiver: "ops", Integration: "webhook/1"},
		{Receiver: "db/ann, or bob", Integration: "slack/1a2b", Passed: true},
	}
	note := model.ReceiverTestNote("ops", results)
	if note.Detail != text {
		t.Errorf("ReceiverTestNote() = %q, want %q", note.Detail, text)
	}
	entry := model.AuditEntry{Action: note.Action, Target: "ops", Detail: text}
	if got := ReceiverTestsOf(&entry); !slices.Equal(got, results) {
		t.Errorf("ReceiverTestsOf() = %+v, want %+v", got, results)
	}

	results[0].Error = "403, a/b ok, errors: none"
	results = append(results, model.ReceiverTest{Receiver: "ops", Integration: "email/2", Error: "550"})
	entry.Detail = model.ReceiverTestNote("ops", results).Detail
	if got := ReceiverTestsOf(&entry); !slices.Equal(got, results) {
		t.Errorf("with errors: ReceiverTestsOf(%q) = %+v, want %+v", entry.Detail, got, results)
	}
}
