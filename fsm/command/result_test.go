package command_test

import (
	"errors"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestResultErr(t *testing.T) {
	for code, want := range map[command.Code]error{
		command.CodeOK:       nil,
		command.CodeConflict: model.ErrConflict,
		command.CodeNotFound: model.ErrNotFound,
		command.CodeLimit:    model.ErrLimit,
		command.CodeInvalid:  model.ErrInvalid,
		command.CodeDenied:   model.ErrInvalid,
	} {
		got := command.Result{Code: code, Detail: "detail"}.Err()
		if !errors.Is(got, want) || got != nil && got.Error() != "detail" {
			t.Errorf("Err() for %v = %v, want %v with the detail as its text", code, got, want)
		}
	}
}
