package command

import (
	"fmt"
	"strings"

	"tocsin/fsm/model"
)

// Describe returns the text of the audit entry for c. It leaves out anything that may be secret,
// such as a record's body or a configuration file.
func Describe(c Command) (action, target, detail string) {
	switch c := c.(type) {
	case Signed:
		return c.Action, c.Target, c.Detail
	case PutSilence:
		action = "silence.change"
		if c.BaseRev == 0 {
			action = "silence.create"
		}
		return action, c.Silence.ID, c.Silence.Comment
	case ExpireSilence:
		return "silence.expire", c.ID, ""
	case PutConfig:
		return "config.apply", fmt.Sprintf("sha256:%x", c.Version.SHA256[:8]), c.Version.Comment
	case PutRecord:
		action = ".change"
		if c.BaseRev == 0 {
			action = ".create"
		}
		return c.Record.String() + action, c.Name, ""
	case DropRecord:
		return c.Record.String() + ".drop", c.Name, ""
	case RemoveNode:
		return "node.forget", string(c.ID), ""
	default:
		return c.Kind().String(), "", ""
	}
}

// SignedBy wraps c with an audit entry. The entry records the actor, and the node that received the
// request. Fields that are too long are truncated.
func SignedBy(actor model.Actor, node model.NodeID, token model.Token, c Command) Signed {
	s := Signed{Command: c}
	if signed, ok := c.(Signed); ok {
		s.Command = signed.Command
	}
	s.Who = actor
	s.Node = node
	s.Token = token
	s.Action, s.Target, s.Detail = Describe(c)
	s.Who.Name = truncate(s.Who.Name, model.MaxActorBytes/2)
	s.Who.Address = truncate(s.Who.Address, model.MaxActorBytes/2)
	s.Action = truncate(s.Action, model.MaxActionBytes)
	s.Target = truncate(s.Target, model.MaxTargetBytes)
	s.Detail = truncate(s.Detail, model.MaxDetailBytes)
	return s
}

// truncate returns at most n bytes of s, without invalid UTF-8.
func truncate(s string, n int) string {
	if len(s) > n {
		s = s[:n]
	}
	return strings.ToValidUTF8(s, "")
}

// Signed is a user's change together with its audit entry. No cryptographic signature is involved.
// The proposer supplies the entry's text, so that all releases write the same entry.
type Signed struct {
	Who model.Actor `cbor:"1,keyasint"`
	// Node is the node that received the request.
	Node model.NodeID `cbor:"2,keyasint,omitempty"`
	// Token identifies the proposal, so that a repeated one is logged only once.
	Token model.Token `cbor:"3,keyasint,omitzero"`
	// Action, Target and Detail are as in [model.AuditEntry], and must not contain secrets.
	// [Describe] provides defaults.
	Action string `cbor:"4,keyasint,omitempty"`
	Target string `cbor:"5,keyasint,omitempty"`
	Detail string `cbor:"6,keyasint,omitempty"`
	// Command is the change. If it is nil, only the audit entry is written.
	Command Command `cbor:"-"`
}

// Note returns a command that only writes an audit entry, for an action that does not change the
// replicated state.
func Note(action, target, detail string) Signed {
	return Signed{Action: action, Target: target, Detail: detail}
}

// As wraps c with custom text for its audit entry.
func As(c Command, action, target, detail string) Signed {
	return Signed{Action: action, Target: target, Detail: detail, Command: c}
}

// Kind implements [Command].
func (Signed) Kind() Kind { return KindSigned }

// Since returns the version that the wrapped command needs.
func (c Signed) Since() uint32 { return Since(c.Command) }

func (c Signed) check() error {
	if c.Token.IsZero() {
		return errNoToken
	}
	if c.Action == "" {
		return fmt.Errorf("no action: %w", ErrInvalid)
	}
	for _, f := range []struct {
		what string
		n    int
		max  int
	}{
		{"actor", len(c.Who.Name) + len(c.Who.Address), model.MaxActorBytes},
		{"groups", len(c.Who.Groups), model.MaxGroupsBytes},
		{"teams", len(c.Who.Teams), model.MaxTeamSetBytes},
		{"action", len(c.Action), model.MaxActionBytes},
		{"target", len(c.Target), model.MaxTargetBytes},
		{"detail", len(c.Detail), model.MaxDetailBytes},
	} {
		if f.n > f.max {
			return fmt.Errorf("%s of %d bytes: %w", f.what, f.n, ErrLimit)
		}
	}
	if err := checkName("node", string(c.Node), true); err != nil {
		return err
	}
	switch in := c.Command.(type) {
	case nil:
		return nil
	case Signed:
		return fmt.Errorf("signed twice: %w", ErrInvalid)
	default:
		return in.check()
	}
}
