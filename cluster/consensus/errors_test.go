package consensus

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestErrorsAsClientsSeeThem(t *testing.T) {
	for _, tc := range []struct {
		err  error
		kind model.ErrorKind
		want string
	}{
		{&NoQuorumError{Cause: ErrTooLarge}, model.ErrUnavailable, "no quorum: the cluster has no leader"},
		{&NoQuorumError{Leader: "n1", LeaderAPI: "10.0.0.1:9093"}, model.ErrUnavailable, "leader, 10.0.0.1:9093,"},
		{fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed), model.ErrUnknownOutcome, "the outcome is unknown"},
		{ErrBusy, model.ErrUnavailable, "too many writes"},
		{ErrClosed, model.ErrUnavailable, "stopping"},
		{ErrStorage, model.ErrUnavailable, "disk"},
		{ErrUnknownPeer, model.ErrNotFound, "tocsin raft list-peers"},
		{ErrTooLarge, model.ErrInvalid, "too large"},
		{&TooNewError{Need: 2, Have: 1}, model.ErrInvalid, "command version 2"},
	} {
		e, ok := model.AsError(tc.err)
		if !ok || e.Kind != tc.kind || !strings.Contains(e.Message, tc.want) {
			t.Errorf("AsError(%v) = %+v, want kind %q and a message with %q", tc.err, e, tc.kind, tc.want)
		}
	}
	if !errors.Is(&NoQuorumError{Cause: ErrLagging}, ErrLagging) {
		t.Error("a NoQuorumError does not match its cause")
	}
}

// A single node returns these errors too, so another node cannot be the only advice.
func TestErrorsGiveASingleNodeANextStep(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want string
	}{
		{&NoQuorumError{DiskFailed: true}, "free up or repair the disk"},
		{ErrStorage, "free up or repair the disk"},
		{ErrClosed, "retry after it has restarted"},
	} {
		e, ok := model.AsError(tc.err)
		if !ok || !strings.Contains(e.Message+e.Hint, tc.want) {
			t.Errorf("AsError(%v) = %#v, want the advice %q", tc.err, e, tc.want)
		}
	}
}
