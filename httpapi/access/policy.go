package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"tocsin/fsm/model"
)

// Policy defines what requests without a token may do.
type Policy struct {
	// Anonymous is the role of anonymous requests, at most Operator.
	Anonymous Role
	// LoopbackOff makes requests over loopback anonymous, too. It is needed behind a local proxy
	// that sets no forwarding header. It does not affect the admin socket.
	LoopbackOff bool
}

// DefaultAnonymous is the role of anonymous requests if no policy is set. It allows what
// Alertmanager allows everyone.
const DefaultAnonymous = Operator

// policyName is the name of the policy record.
const policyName = "access"

// policyRecord is the body of the policy record.
type policyRecord struct {
	Anonymous   Role `json:"anonymous"`
	LoopbackOff bool `json:"loopback_off,omitempty"`
}

// decodePolicy decodes the policy record, or returns the default if there is none. An unreadable
// policy denies all anonymous access, but keeps the node's own machine trusted.
func decodePolicy(r model.Record, exists bool) (Policy, error) {
	if !exists {
		return Policy{Anonymous: DefaultAnonymous}, nil
	}
	var p policyRecord
	if err := json.Unmarshal(r.Body, &p); err != nil {
		return Policy{Anonymous: None}, err
	}
	if p.Anonymous > Operator {
		return Policy{Anonymous: None, LoopbackOff: p.LoopbackOff}, ErrAnonymous
	}
	return Policy(p), nil
}

// Policy returns the current policy.
func (s *Store) Policy() Policy { return s.current().policy }

var (
	// ErrAnonymous is returned for a policy that gives anonymous requests more than Operator.
	ErrAnonymous = errors.New("the role of anonymous requests must be none, ingest, viewer or operator")
	// ErrLockedOut is returned for a policy that might leave no admin to revert it.
	ErrLockedOut = errors.New("turning loopback off could lock out every admin: first create an admin token that never expires " +
		"(`tocsin token create NAME --role admin`), or use the admin socket: `sudo tocsin access set --loopback off --address unix:///DIR/admin.sock`, where DIR is the node's --storage.path")
)

// ChangePolicy applies change to the current policy and stores the result. It returns ErrAnonymous
// or ErrLockedOut if the result is not allowed, and model.ErrConflict if the policy was changed
// concurrently.
func (s *Store) ChangePolicy(ctx context.Context, change func(*Policy)) error {
	old := s.current()
	p := old.policy
	change(&p)
	if p.Anonymous > Operator {
		return ErrAnonymous
	}
	if p.LoopbackOff && !old.policy.LoopbackOff && !s.hasAdminWithoutLoopback(ctx) {
		return ErrLockedOut
	}
	body, err := json.Marshal(policyRecord(p))
	if err != nil {
		return fmt.Errorf("encode the policy: %w", err)
	}
	record := model.Record{Kind: model.RecordPolicy, Name: policyName, Rev: old.policyRev, Body: body}
	detail := "anonymous requests have the " + p.Anonymous.String() + " role"
	if p.LoopbackOff {
		detail += ", including those over loopback"
	}
	return s.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "access.set", Detail: detail})
}

// hasAdminWithoutLoopback reports whether an admin remains if loopback is not trusted: the caller
// uses the admin socket, or there is an admin token that never expires.
func (s *Store) hasAdminWithoutLoopback(ctx context.Context) bool {
	if name := Actor(ctx).Name; name == "unix" || strings.HasPrefix(name, "unix:") {
		return true
	}
	for _, t := range s.current().byID {
		if t.Role == Admin && t.Team == "" && t.Expires == 0 {
			return true
		}
	}
	return false
}
