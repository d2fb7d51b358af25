package ui

import (
	"testing"

	"tocsin/fsm/model"
)

func TestResendWithoutAResponseSaysWhatFollows(t *testing.T) {
	const want = "Webhook of team: waiting. Tocsin keeps trying, and the group's timeline will show the result."
	if got := describeResendResults([]model.ResendResult{{Integration: "Webhook", Receiver: "team", Status: model.ResendWaiting}}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
