package access

import (
	"context"
	"fmt"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Authorize checks a write that does not arrive as an HTTP request. It returns ctx with the caller
// that the token secret identifies, or with the anonymous caller if secret is empty. It returns an
// error if the token is invalid, or if the caller lacks the role need. If the token belongs to a
// team, the caller of Authorize must keep the write within TeamOf.
func (k *Keys) Authorize(ctx context.Context, secret string, need Role, teams config.Teams) (context.Context, error) {
	n := k.current()
	who := caller{actor: model.Actor{Name: Anonymous}, role: n.policy.Anonymous}
	subject := "anonymous requests have"
	if secret != "" {
		t, err := k.find(n, secret)
		if err != nil {
			return nil, err
		}
		who, subject = caller{actor: model.Actor{Name: "token:" + t.Name}, role: t.Role}, "the token has"
		if who.team = teams[t.Team]; t.Team != "" && who.team == nil {
			return nil, fmt.Errorf("%s has no team %s", config.ExtensionsFile, t.Team)
		}
	}
	if !who.role.Allows(need) {
		return nil, fmt.Errorf("requires the %s role, but %s the %s role", need, subject, who.role)
	}
	return who.in(ctx), nil
}
