package health

import (
	"context"

	"tocsin/httpapi/doctor"
)

// probeSignIn asks the sign-in provider of the running configuration. It returns nil if there is
// none.
func (c *Collector) probeSignIn(ctx context.Context) *doctor.SignIn {
	running := c.configs.Running()
	if running == nil || running.Extensions.Access == nil || running.Extensions.Access.OIDC == nil {
		return nil
	}
	provider := running.Extensions.Access.OIDC
	result := &doctor.SignIn{Issuer: provider.Issuer}
	if err := c.opts.ProbeIssuer(ctx, provider); err != nil {
		result.Error = err.Error()
	}
	return result
}
