package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"tocsin/fsm/model"
)

// Policy is what those may do who show no token.
type Policy struct {
	// Anonymous is what somebody unknown may do.
	Anonymous Role
	// LoopbackOff: who comes from the node's own machine by loopback is unknown, too. A proxy
	// there that says nothing of itself looks like such a caller. The admin socket is not meant.
	LoopbackOff bool
}

// DefaultAnonymous is what somebody without a token may do where the cluster
// does not say: what Alertmanager lets everybody do.
const DefaultAnonymous = Operator

// policyName is that of the record of what is allowed.
const policyName = "access"

// policy is the body of that record. A node of the release before LoopbackOff does
// not go by it, and forgets it when it writes the policy.
type policy struct {
	Anonymous   Role `json:"anonymous"`
	LoopbackOff bool `json:"loopback_off,omitempty"`
}

// policyOf reads the record, if there is one. What cannot be read allows strangers nothing: rather
// nothing than what nobody has allowed. The node's own machine is left.
func policyOf(r model.Record, there bool) (Policy, error) {
	if !there {
		return Policy{Anonymous: DefaultAnonymous}, nil
	}
	var p policy
	if err := json.Unmarshal(r.Body, &p); err != nil {
		return Policy{Anonymous: None}, err
	}
	if p.Anonymous > Operator {
		return Policy{Anonymous: None, LoopbackOff: p.LoopbackOff}, ErrAnonymous
	}
	return Policy(p), nil
}

// Policy is what those may do who show no token.
func (k *Keys) Policy() Policy { return k.current().policy }

// Why a policy is refused.
var (
	// ErrAnonymous says that nobody in particular cannot have a role.
	ErrAnonymous = errors.New("those without a token can be none, ingest, viewer or operator: nobody is an admin without a name")
	// ErrLockedOut says that nobody might be left who may change the policy back.
	ErrLockedOut = errors.New("without loopback nobody might be left who may change this back: make an admin token that does not expire first " +
		"(`tocsin token create NAME --role admin`), or ask by the admin socket: `sudo tocsin access set --loopback off --address unix:///FOLDER/admin.sock`, with the node's --storage.path as FOLDER")
)

// ChangePolicy changes what those may do who show no token. Errors: ErrAnonymous,
// ErrLockedOut, those of Writer: refusal.ErrConflict if somebody else has changed it
// since change was given it.
func (k *Keys) ChangePolicy(ctx context.Context, change func(*Policy)) error {
	was := k.current()
	p := was.policy
	change(&p)
	if p.Anonymous > Operator {
		return ErrAnonymous
	}
	if p.LoopbackOff && !was.policy.LoopbackOff && !k.opensElsewhere(ctx) {
		return ErrLockedOut
	}
	body, err := json.Marshal(policy(p))
	if err != nil {
		return fmt.Errorf("encode the policy: %w", err)
	}
	record := model.Record{Kind: model.RecordPolicy, Name: policyName, Rev: was.policyRev, Body: body}
	detail := "anonymous may do what " + p.Anonymous.String() + " does"
	if p.LoopbackOff {
		detail += ", so may who comes by loopback"
	}
	return k.writer.PutRecord(ctx, record, Words{"access.set", detail})
}

// opensElsewhere reports whether an admin is left without loopback: who asks came
// by the admin socket, or there is a token.
func (k *Keys) opensElsewhere(ctx context.Context) bool {
	if name := Actor(ctx).Name; name == "unix" || strings.HasPrefix(name, "unix:") {
		return true
	}
	for _, t := range k.current().byID {
		if t.Role == Admin && t.Team == "" && t.Expires == 0 {
			return true
		}
	}
	return false
}
