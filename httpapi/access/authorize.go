package access

import (
	"context"
	"fmt"
	"net/http"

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

// admission is the question that the gate answered for a request.
type admission struct {
	gate    *Gate
	request *http.Request
	need    need
}

type admissionKey struct{}

// Reauthorize checks the request of ctx again, against the current tokens and policy. Call it
// before a write if these may have changed since the request arrived: the node may have been
// behind, or the client may have held back the body. It returns a *Refusal, or nil if the
// request is still allowed or ctx belongs to no request.
func Reauthorize(ctx context.Context) error {
	a, ok := ctx.Value(admissionKey{}).(admission)
	if !ok {
		return nil
	}
	if _, refusal := a.gate.admit(a.request, a.need); refusal != nil {
		return refusal
	}
	return nil
}
