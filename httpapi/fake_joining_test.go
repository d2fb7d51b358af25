package httpapi_test

import (
	"context"
	"time"

	"tocsin/fsm/model"
)

// fakeJoining is a backend.Joining that does nothing.
type fakeJoining struct{}

func (fakeJoining) JoinTokens() []model.JoinToken { return nil }

func (fakeJoining) CreateJoinToken(context.Context, model.Actor, time.Duration, int) (model.JoinToken, error) {
	return model.JoinToken{}, nil
}

func (fakeJoining) RevokeJoinToken(context.Context, model.Actor, string) (bool, error) {
	return true, nil
}

func (fakeJoining) JoinPolicy() model.JoinPolicy { return model.JoinPolicy{} }

func (fakeJoining) Require(context.Context, model.Actor, model.Requirement) (bool, error) {
	return true, nil
}

func (fakeJoining) Join(context.Context, model.JoinRequest) (model.JoinResult, error) {
	return model.JoinResult{}, nil
}

func (fakeJoining) Security(context.Context) model.Security { return model.Security{} }

func (fakeJoining) RotateKey(context.Context, model.Actor) error { return nil }
