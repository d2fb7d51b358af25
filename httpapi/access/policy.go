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
	// LoopbackOff treats requests over loopback as anonymous instead of trusting them. Set it
	// behind a local proxy that adds no forwarding header, because all proxied requests would look
	// local. It does not affect the admin socket.
	LoopbackOff bool
}

// DefaultAnonymous is the role of anonymous requests if no policy is set. It grants the same access
// that Alertmanager grants to everyone.
const DefaultAnonymous = Operator

// policyName is the name of the policy record.
const policyName = model.AccessPolicyRecord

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
	// ErrAnonymous is returned for a policy that gives anonymous requests a role above Operator.
	ErrAnonymous = errors.New("the role of anonymous requests must be none, ingest, viewer or operator")
	// ErrConfigured is returned for a change to something that tocsin.yml defines.
	ErrConfigured = errors.New("the access block of tocsin.yml defines this: change it there, and apply the file")
	// ErrLockedOut is returned for a policy that could lock out every admin, so that nobody could
	// revert it.
	ErrLockedOut = errors.New("turning loopback off could lock out every admin: first create an admin token that never expires " +
		"(`tocsin token create NAME --role admin`), or use the admin socket: `sudo tocsin access set --loopback off --address unix:///DIR/admin.sock`, where DIR is the node's --storage.path")
)

// ChangePolicy calls the given function to modify a copy of the current policy, and stores the
// result. It may call the function twice. It returns ErrAnonymous, ErrConfigured or ErrLockedOut if
// the result is not allowed, and model.ErrConflict if the policy was changed concurrently.
func (s *Store) ChangePolicy(ctx context.Context, change func(*Policy)) error {
	old := s.current()
	p, stored := old.policy, old.storedPolicy
	change(&p)
	change(&stored) // the settings from tocsin.yml must not outlast that file
	if p.Anonymous > Operator {
		return ErrAnonymous
	}
	if old.configured.override(p) != p {
		return ErrConfigured
	}
	if p.LoopbackOff && !old.policy.LoopbackOff && !s.hasAdminWithoutLoopback(ctx) {
		return ErrLockedOut
	}
	body, err := json.Marshal(policyRecord(stored))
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

// hasAdminWithoutLoopback reports whether someone would keep admin access after loopback is turned
// off. That is the case if the caller uses the admin socket, or if a cluster-wide admin token never
// expires.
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
