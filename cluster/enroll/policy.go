package enroll

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"tocsin/cluster/incarnation"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The cluster's policy on who may join.

const (
	openTTL      = time.Hour
	openMembers  = 3
	admissionTTL = time.Hour
	maxAdmitted  = 64
)

var (
	// ErrRequirement says that there is no such requirement.
	ErrRequirement = model.Errorf(model.ErrInvalid, "nodes can be required to have a token, the configuration or nothing")
	// ErrAdmitPolicy says that an admitted address would make no difference.
	ErrAdmitPolicy = model.Errorf(model.ErrInvalid, "addresses count only where nodes join by their configuration; see `tocsin raft token require`")
	// ErrTooManyAdmitted says that maxAdmitted addresses are admitted already.
	ErrTooManyAdmitted = model.Errorf(model.ErrLimit, "too many addresses are admitted already; they expire after an hour")
)

func encodePolicy(p model.JoinPolicy) []byte {
	b, err := json.Marshal(p)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return b
}

// JoinPolicy returns the cluster's policy. An unreadable policy requires a token. OpenUntil is zero
// once it has ended, or if the secrets alone decide. Unproven lists only nodes that are still unconfirmed.
func (ca *CA) JoinPolicy() model.JoinPolicy {
	p, _ := ca.joinPolicy()
	p.Unproven = ca.stillUnproven(p.Unproven)
	p.OpenUntil, p.ClosedIn = openUntil(p, ca.opts.Machine.View(), ca.opts.Now()), 0
	cfg, up := ca.opts.Raft.Configuration()
	active, _ := ca.proofs.get()
	if !up || len(cfg.Servers) >= openMembers || active != nil && len(active.Secrets) > 1 {
		p.OpenUntil = time.Time{}
	}
	return p
}

// openUntil returns the end of a new cluster's open hour; zero if that is over.
func openUntil(p model.JoinPolicy, state *fsm.View, now time.Time) time.Time {
	if r, ok := incarnation.FromState(state); ok && r.Backup && r.Incarnation.Number() != p.ClosedIn {
		// It was founded again from a backup, also by a node without peers.
		p.OpenUntil = r.Incarnation.StartedAt().Add(openTTL).UTC()
	}
	if p.Require != model.RequireConfiguration || !now.Before(p.OpenUntil) {
		return time.Time{}
	}
	return p.OpenUntil
}

// CloseIfComplete ends the open hour for good if that many members complete the cluster, so that it
// stays closed when one leaves. Errors: those of Propose.
func (ca *CA) CloseIfComplete(ctx context.Context, members int) error {
	if p, _ := ca.joinPolicy(); ca.IsDisabled() || members < openMembers || openUntil(p, ca.opts.Machine.View(), ca.opts.Now()).IsZero() {
		return nil
	}
	r, _ := incarnation.FromState(ca.opts.Machine.View())
	return ca.updatePolicy(ctx, func(p *model.JoinPolicy) { p.OpenUntil, p.ClosedIn = time.Time{}, r.Incarnation.Number() })
}

func (ca *CA) joinPolicy() (p model.JoinPolicy, rev uint64) {
	r, ok := ca.opts.Machine.View().Record(model.RecordPolicy, recordJoin)
	if !ok {
		return ca.initialPolicy(), 0
	}
	if err := json.Unmarshal(r.Body, &p); err != nil {
		return model.JoinPolicy{Require: model.RequireToken}, r.Rev
	}
	return p, r.Rev
}

// initialPolicy returns the policy of a cluster that this node founds.
func (ca *CA) initialPolicy() model.JoinPolicy {
	if ca.opts.JoinToken != nil {
		return model.JoinPolicy{Require: model.RequireToken}
	}
	p := model.JoinPolicy{Require: model.RequireConfiguration}
	if !ca.opts.HasPeers {
		p.OpenUntil = ca.opts.Now().Add(openTTL).UTC().Truncate(time.Second)
	}
	return p
}

// Require sets what nodes need to join, and reports whether that is a change. Errors: ErrRequirement,
// ErrOwnCertificates, ErrKeysChanging, and those of Propose.
func (ca *CA) Require(ctx context.Context, actor model.Actor, requirement model.Requirement) (changed bool, err error) {
	if !slices.Contains([]model.Requirement{model.RequireToken, model.RequireConfiguration, model.RequireNothing}, requirement) {
		return false, ErrRequirement
	}
	if _, err := ca.requireAuthorities(); err != nil {
		return false, err
	}
	p, rev := ca.joinPolicy()
	if p.Require == requirement {
		return false, nil
	}
	p.Require, p.OpenUntil, p.Admitted = requirement, time.Time{}, nil
	return true, ca.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.require", string(requirement), ""))
}

// AdmitAddress lets the node at an address join within the next hour, and returns what it did. Errors:
// ErrAdmitPolicy, ErrTooManyAdmitted, ErrOwnCertificates, ErrKeysChanging, and those of Propose.
func (ca *CA) AdmitAddress(ctx context.Context, actor model.Actor, address string) (message string, err error) {
	if _, err := ca.requireAuthorities(); err != nil {
		return "", err
	}
	p, rev := ca.joinPolicy()
	if p.Require != model.RequireConfiguration {
		return "", ErrAdmitPolicy
	}
	now := ca.opts.Now().UTC().Truncate(time.Second)
	p.Admitted = slices.DeleteFunc(p.Admitted, func(a model.Admitted) bool { return a.Address == address || !now.Before(a.Until) })
	if len(p.Admitted) >= maxAdmitted {
		return "", ErrTooManyAdmitted
	}
	p.Admitted = append(p.Admitted, model.Admitted{Address: address, Until: now.Add(admissionTTL), By: actor.Name})
	return fmt.Sprintf("the node at %s may join until %s", address, now.Add(admissionTTL).Format("15:04 MST")),
		ca.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.admit", address, ""))
}

func policyCommand(p model.JoinPolicy, rev uint64) command.PutRecord {
	return command.PutRecord{Record: model.RecordPolicy, Name: recordJoin, BaseRev: rev, Body: encodePolicy(p)}
}

// updatePolicy changes the policy in the state, and retries on conflicts.
func (ca *CA) updatePolicy(ctx context.Context, change func(*model.JoinPolicy)) error {
	for {
		p, rev := ca.joinPolicy()
		change(&p)
		done, err := ca.putRecord(ctx, model.RecordPolicy, recordJoin, rev, encodePolicy(p))
		if err != nil || done {
			return err
		}
	}
}

// bindAdmittedAddress binds an admitted address to the node that joins there.
func (srv *Server) bindAdmittedAddress(ctx context.Context, req request) error {
	return srv.ca.updatePolicy(ctx, func(p *model.JoinPolicy) {
		for i := range p.Admitted {
			if p.Admitted[i].Address == req.Address {
				p.Admitted[i].Node = req.Node
			}
		}
	})
}

// A node is unproven if it joined a new, open cluster without any proof. The status lists it until an
// operator confirms it.

// recordUnproven records an unproven node, unless it listens on this machine's loopback: a local user
// has full access anyway.
func (srv *Server) recordUnproven(ctx context.Context, c applicant, known bool) error {
	at, err := netip.ParseAddrPort(c.request.Address)
	if known || err == nil && at.Addr().IsLoopback() && srv.verifyAddress(ctx, c) {
		return nil
	}
	return srv.ca.updatePolicy(ctx, func(p *model.JoinPolicy) {
		p.Unproven = append(p.Unproven, model.Unproven{
			Node: c.request.Node, Name: truncate(c.request.Name), Address: c.conn.RemoteAddr().String(), At: srv.ca.opts.Now().UTC().Truncate(time.Second),
		})
	})
}

// stillUnproven leaves out this node, those that were removed or left behind by a recovery, and those
// at an address that this node was given with --cluster.peer.
func (ca *CA) stillUnproven(all []model.Unproven) []model.Unproven {
	if len(all) == 0 {
		return nil
	}
	var given []string
	if g := ca.opts.Peers.Gossip(); g != nil {
		given, _, _ = g.PeerAddresses()
	}
	cfg, _ := ca.opts.Raft.Configuration()
	current, _ := incarnation.FromState(ca.opts.Machine.View())
	return slices.DeleteFunc(slices.Clone(all), func(u model.Unproven) bool {
		s, member := cfg.Find(u.Node)
		gone := ca.IsRemoved(u.Node) || !member && slices.Contains(current.LeftBehind, u.Node)
		return u.Node == ca.opts.Self || gone || member && slices.Contains(given, s.Address)
	})
}

// Confirm confirms an unproven member, and returns what it did. name is for messages.
func (ca *CA) Confirm(ctx context.Context, actor model.Actor, id model.NodeID, name string) (message string, err error) {
	p, rev := ca.joinPolicy()
	left := slices.DeleteFunc(slices.Clone(p.Unproven), func(u model.Unproven) bool { return u.Node == id })
	if len(left) == len(p.Unproven) {
		return "nothing to do: node " + name + " is a member, and nothing is in doubt", nil
	}
	p.Unproven = left
	return "node " + name + " is taken for yours", ca.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.admit", name, ""))
}
