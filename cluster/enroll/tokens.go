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

// MaxJoinTokens limits the number of join tokens in a cluster, including expired ones.
const MaxJoinTokens = 256

var (
	// ErrExternalCertificates says that the nodes have the operator's certificates,
	// so that the cluster has neither tokens nor keys of its own.
	ErrExternalCertificates = model.Errorf(model.ErrInvalid, "the nodes have certificates of your own (--cluster.tls-config), so the cluster has no authority and no join tokens")
	// ErrRotationInProgress says that a rotation is in progress.
	ErrRotationInProgress = model.Errorf(model.ErrConflict, "a replacement is under way; `tocsin raft keys show` says what it waits for")
	// ErrTooManyTokens says that the cluster has MaxJoinTokens tokens already.
	ErrTooManyTokens = model.Errorf(model.ErrLimit, "there are too many join tokens; revoke some")
)

// CreateJoinToken makes a token for a number of nodes, 0 for any, that expires
// after ttl. Errors: ErrOwnCertificates, ErrTooManyTokens, and those of Propose.
func (ca *CA) CreateJoinToken(ctx context.Context, actor model.Actor, ttl time.Duration, uses int) (model.JoinToken, error) {
	a, err := ca.requireAuthorities()
	if err != nil {
		return model.JoinToken{}, err
	}
	if ca.opts.Machine.View().RecordCount(model.RecordJoinToken) >= MaxJoinTokens {
		return model.JoinToken{}, ErrTooManyTokens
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
	kept := pki.AdmissionOf(t, uses, actor.Name, now)
	out := describeToken(t.ID.String(), kept)
	out.Text = t.Text()
	cmd := command.PutRecord{Record: model.RecordJoinToken, Name: out.ID, Body: kept.Encode()}
	detail := fmt.Sprintf("for %d nodes, until %s", uses, t.Expires.UTC().Format(time.RFC3339))
	return out, ca.changeRecord(ctx, actor, command.As(cmd, "join_token.create", out.ID, detail))
}

// describeToken returns a token without its secret.
func describeToken(id string, a pki.Admission) model.JoinToken {
	out := model.JoinToken{ID: id, Created: model.At(a.Created), CreatedBy: a.By, Expires: model.At(a.Expires), Uses: a.Uses, Used: []model.JoinUse{}}
	for _, u := range a.Used {
		out.Used = append(out.Used, model.JoinUse{Node: u.Node, At: model.At(u.At)})
	}
	return out
}

// JoinTokens returns the cluster's tokens, the newest first.
func (ca *CA) JoinTokens() []model.JoinToken {
	out := []model.JoinToken{}
	own, _, _ := ca.authorities()
	for r := range ca.opts.Machine.View().Records(model.RecordJoinToken) {
		a, err := pki.ParseAdmission(r.Body)
		if err != nil {
			ca.opts.Logger.Error("a join token cannot be read", "token", r.Name, "err", err)
			continue
		}
		t := describeToken(r.Name, a)
		t.Expired, t.Void = a.Expired(ca.opts.Now()), a.Void(own)
		out = append(out, t)
	}
	slices.SortFunc(out, func(a, b model.JoinToken) int {
		return cmp.Or(b.Created.Compare(a.Created.Time), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// RevokeJoinToken drops a token and reports whether there was one.
func (ca *CA) RevokeJoinToken(ctx context.Context, actor model.Actor, id string) (found bool, err error) {
	if _, ok := ca.opts.Machine.View().Record(model.RecordJoinToken, id); !ok {
		return false, nil
	}
	cmd := command.DropRecord{Record: model.RecordJoinToken, Name: id, BaseRev: model.AnyRev}
	return true, ca.changeRecord(ctx, actor, command.As(cmd, "join_token.revoke", id, ""))
}
