package rollout

import (
	"context"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// checkIssuer rejects v if it introduces an OpenID Connect issuer that does not respond, which is
// probably a typing error. An outage of the provider must not block anything else, so the provider
// is not asked at startup, nor if a version in the history has the same issuer.
func (m *Manager) checkIssuer(ctx context.Context, v *model.ConfigVersion) error {
	next := m.oidcOf(ctx, v)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if next == nil || m.opts.ProbeIssuer == nil || isAtStart(ctx) {
		return nil
	}
	history, err := m.History(0)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(history, func(old *model.ConfigVersion) bool {
		known := m.oidcOf(ctx, old)
		return known != nil && known.Issuer == next.Issuer
	}) {
		return nil
	}
	if err := m.opts.ProbeIssuer(ctx, next); err != nil {
		return &config.InvalidError{Problems: config.Problems{config.IssuerProblem(v.Tocsin, err.Error())}}
	}
	return nil
}

// oidcOf returns the OpenID Connect provider that v names. It returns nil if there is none, or if ctx is done.
func (m *Manager) oidcOf(ctx context.Context, v *model.ConfigVersion) *config.OIDC {
	if a, _ := config.ParseAccess(ctx, v.Tocsin, m.opts.Load.ExtensionsDir); a != nil { // v has been checked already
		return a.OIDC
	}
	return nil
}
