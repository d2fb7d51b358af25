package enroll

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// maxJoinTokens limits the number of join tokens in a cluster, including expired ones.
const maxJoinTokens = 256

var (
	// ErrExternalCertificates means that the operator supplies the certificates, which replace
	// join tokens and the join policy.
	ErrExternalCertificates = error(&model.Error{
		Kind:    model.ErrInvalid,
		Message: "nodes join this cluster with your own certificates (--cluster.tls-config), so it has no join tokens",
		Hint: "to add a node, give it a certificate and no token; " +
			"to lock one out, replace the CA on the other nodes, as in `tocsin help security-nodes`",
	})
	// errTooManyTokens means that the cluster already has maxJoinTokens tokens.
	errTooManyTokens = model.Errorf(model.ErrLimit, "too many join tokens; revoke some")
)

// CreateJoinToken creates a token that expires after ttl and admits up to maxUses nodes. A maxUses
// of 0 means no limit. The token's text appears only in the result, and cannot be retrieved later.
// CreateJoinToken returns ErrExternalCertificates, an error of consensus.Raft.Propose, or
// model.ErrLimit if there are too many tokens.
func (m *Manager) CreateJoinToken(ctx context.Context, actor model.Actor, ttl time.Duration, maxUses int) (model.JoinToken, error) {
	if err := m.checkAdmitsByPolicy(); err != nil {
		return model.JoinToken{}, err
	}
	if m.opts.Machine.View().RecordCount(model.RecordJoinToken) >= maxJoinTokens {
		return model.JoinToken{}, errTooManyTokens
	}
	now := m.opts.Now()
	t := nodeauth.NewToken(now.Add(ttl))
	admission := nodeauth.NewAdmission(t, maxUses, actor.Name, now)
	out := describeToken(t.ID.String(), admission)
	out.Text = t.Text()
	cmd := command.PutRecord{Record: model.RecordJoinToken, Name: out.ID, Body: admission.Encode()}
	detail := fmt.Sprintf("with --uses %d, until %s", maxUses, t.Expires.UTC().Format(time.RFC3339))
	return out, m.changeRecord(ctx, actor, command.As(cmd, "join_token.create", out.ID, detail))
}

// describeToken returns the description of a token, which omits the secret.
func describeToken(id string, a nodeauth.Admission) model.JoinToken {
	out := model.JoinToken{
		ID:        id,
		Created:   model.At(a.Created),
		CreatedBy: a.By,
		Expires:   model.At(a.Expires),
		Uses:      a.Uses,
		Used:      []model.JoinUse{},
	}
	for _, u := range a.Used {
		out.Used = append(out.Used, model.JoinUse{Node: u.Node, At: model.At(u.At)})
	}
	return out
}

// JoinTokens returns the cluster's tokens, newest first and without their secrets.
func (m *Manager) JoinTokens() []model.JoinToken {
	out := []model.JoinToken{}
	for r := range m.opts.Machine.View().Records(model.RecordJoinToken) {
		a, err := nodeauth.ParseAdmission(r.Body)
		if err != nil {
			m.opts.Logger.Error("Failed to read join token", "token", r.Name, "err", err)
			continue
		}
		t := describeToken(r.Name, a)
		t.Expired = a.IsExpired(m.opts.Now())
		out = append(out, t)
	}
	slices.SortFunc(out, func(a, b model.JoinToken) int {
		return cmp.Or(b.Created.Compare(a.Created.Time), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// RevokeJoinToken deletes a token and reports whether it existed.
func (m *Manager) RevokeJoinToken(ctx context.Context, actor model.Actor, id string) (found bool, err error) {
	if _, ok := m.opts.Machine.View().Record(model.RecordJoinToken, id); !ok {
		return false, nil
	}
	cmd := command.DropRecord{Record: model.RecordJoinToken, Name: id, BaseRev: model.AnyRev}
	return true, m.changeRecord(ctx, actor, command.As(cmd, "join_token.revoke", id, ""))
}
