package httpapi_test

import (
	"context"
	"time"

	"tocsin/fsm/model"
)

// fakeTrust is a cluster that nothing is asked of.
type fakeTrust struct{}

func (fakeTrust) JoinTokens() []model.JoinToken { return nil }

func (fakeTrust) CreateJoinToken(context.Context, model.Actor, time.Duration, int) (model.JoinToken, error) {
	return model.JoinToken{}, nil
}

func (fakeTrust) RevokeJoinToken(context.Context, model.Actor, string) (bool, error) {
	return true, nil
}

func (fakeTrust) JoinPolicy() model.JoinPolicy { return model.JoinPolicy{} }

func (fakeTrust) Admit(context.Context, model.Actor, string) (string, error) { return "admitted", nil }

func (fakeTrust) Require(context.Context, model.Actor, model.Requirement) (bool, error) {
	return true, nil
}

func (fakeTrust) Join(context.Context, model.JoinRequest) (model.JoinResult, error) {
	return model.JoinResult{}, nil
}

func (fakeTrust) Security(context.Context) model.Security { return model.Security{} }

func (fakeTrust) RotateKeys(context.Context, model.Actor, model.KeyKind) error { return nil }
