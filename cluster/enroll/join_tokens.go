package enroll

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// maxJoinTokens limits the number of join tokens in a cluster, including expired ones.
const maxJoinTokens = 256

var (
	// ErrExternalCertificates means that the operator supplies the certificates, so the cluster has
	// no CA or join tokens of its own.
	ErrExternalCertificates = model.Errorf(model.ErrInvalid, "the nodes use external certificates (--cluster.tls-config), so the cluster has no CA and no join tokens")
	// ErrRotationInProgress means that a key rotation is in progress, or that the same record was
	// changed concurrently.
	ErrRotationInProgress = model.Errorf(model.ErrConflict, "a key rotation is in progress; see `tocsin raft keys show`")
	// errTooManyTokens means that the cluster already has maxJoinTokens tokens.
	errTooManyTokens = model.Errorf(model.ErrLimit, "too many join tokens; revoke some")
)

// CreateJoinToken creates a token that expires after ttl and admits up to maxUses nodes. A maxUses
// of 0 means no limit. The token's text appears only in the result, and cannot be retrieved later.
// CreateJoinToken returns ErrExternalCertificates, an error of consensus.Raft.Propose, or
// model.ErrLimit if there are too many tokens.
func (ca *CA) CreateJoinToken(ctx context.Context, actor model.Actor, ttl time.Duration, maxUses int) (model.JoinToken, error) {
	a, err := ca.requireAuthorities()
	if err != nil {
		return model.JoinToken{}, err
	}
	if ca.opts.Machine.View().RecordCount(model.RecordJoinToken) >= maxJoinTokens {
		return model.JoinToken{}, errTooManyTokens
	}
	_, signer, err := a.Open()
	if err != nil {
		return model.JoinToken{}, err
	}
	if signer == nil {
		return model.JoinToken{}, errNoCA
	}
	now := ca.opts.Now()
	t := pki.NewToken(signer.Fingerprint(), now.Add(ttl))
	admission := pki.NewAdmission(t, maxUses, actor.Name, now)
	out := describeToken(t.ID.String(), admission)
	out.Text = t.Text()
	cmd := command.PutRecord{Record: model.RecordJoinToken, Name: out.ID, Body: admission.Encode()}
	detail := fmt.Sprintf("for %d nodes, until %s", maxUses, t.Expires.UTC().Format(time.RFC3339))
	return out, ca.changeRecord(ctx, actor, command.As(cmd, "join_token.create", out.ID, detail))
}

// describeToken returns the description of a token, which omits the secret.
func describeToken(id string, a pki.Admission) model.JoinToken {
	out := model.JoinToken{ID: id, Created: model.At(a.Created), CreatedBy: a.By, Expires: model.At(a.Expires), Uses: a.Uses, Used: []model.JoinUse{}}
	for _, u := range a.Used {
		out.Used = append(out.Used, model.JoinUse{Node: u.Node, At: model.At(u.At)})
	}
	return out
}

// JoinTokens returns the cluster's tokens, newest first and without their secrets.
func (ca *CA) JoinTokens() []model.JoinToken {
	out := []model.JoinToken{}
	authorities, _, _ := ca.authorities()
	for r := range ca.opts.Machine.View().Records(model.RecordJoinToken) {
		a, err := pki.ParseAdmission(r.Body)
		if err != nil {
			ca.opts.Logger.Error("Failed to read join token", "token", r.Name, "err", err)
			continue
		}
		t := describeToken(r.Name, a)
		t.Expired, t.Void = a.IsExpired(ca.opts.Now()), a.IsVoid(authorities)
		out = append(out, t)
	}
	slices.SortFunc(out, func(a, b model.JoinToken) int {
		return cmp.Or(b.Created.Compare(a.Created.Time), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// RevokeJoinToken deletes a token and reports whether it existed.
func (ca *CA) RevokeJoinToken(ctx context.Context, actor model.Actor, id string) (found bool, err error) {
	if _, ok := ca.opts.Machine.View().Record(model.RecordJoinToken, id); !ok {
		return false, nil
	}
	cmd := command.DropRecord{Record: model.RecordJoinToken, Name: id, BaseRev: model.AnyRev}
	return true, ca.changeRecord(ctx, actor, command.As(cmd, "join_token.revoke", id, ""))
}
