package model_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"tocsin/fsm/model"
)

func TestAsError(t *testing.T) {
	internal := errors.New("dial 10.0.0.1")
	busy := &model.Error{Kind: model.ErrUnavailable, Message: "busy", Cause: internal}
	for _, tc := range []struct {
		err     error
		kind    model.ErrorKind
		message string
	}{
		{model.ErrConflict, model.ErrConflict, "changed concurrently"},
		{fmt.Errorf("%w: 3 of 3", model.Errorf(model.ErrLimit, "too many")), model.ErrLimit, "too many: 3 of 3"},
		{fmt.Errorf("%w: %w", busy, internal), model.ErrUnavailable, "busy"},
		{&model.Error{Kind: model.ErrUnknownOutcome, Message: "in doubt", Cause: busy}, model.ErrUnknownOutcome, "in doubt"},
		{fmt.Errorf("propose: %w", context.DeadlineExceeded), model.ErrUnknownOutcome, model.ErrUnknownOutcome.Error()},
	} {
		e, ok := model.AsError(tc.err)
		if !ok || e.Kind != tc.kind || e.Message != tc.message || !errors.Is(e, tc.kind) {
			t.Errorf("AsError(%v) = %+v, want kind %q and message %q", tc.err, e, tc.kind, tc.message)
		}
	}
	for _, err := range []error{nil, internal} {
		if e, ok := model.AsError(err); ok {
			t.Errorf("AsError(%v) = %v, want false", err, e)
		}
	}
	if !errors.Is(busy, internal) || errors.Is(busy, model.ErrInvalid) {
		t.Error("an Error must match its cause, and no other kind")
	}
}
