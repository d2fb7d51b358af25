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

// If a node without peers bootstraps a cluster, the cluster starts with an open period. During that
// period, nodes may join without proof if the configuration has too few secrets to identify them.
// The period ends after openTTL, or once the cluster has openMembers members.

const (
	openTTL      = time.Hour
	openMembers  = 3
	admissionTTL = time.Hour
	maxAdmitted  = 64
)

var (
	// ErrRequirement means that a join requirement is unknown.
	ErrRequirement = model.Errorf(model.ErrInvalid, "the join requirement must be a token, the configuration or nothing")
	// errAdmitPolicy means that admitting an address has no effect under the current policy.
	errAdmitPolicy = model.Errorf(model.ErrInvalid, "addresses can be admitted only while nodes join by their configuration; see `tocsin raft token require`")
	// errTooManyAdmitted means that the limit of 64 admitted addresses is reached.
	errTooManyAdmitted = model.Errorf(model.ErrLimit, "too many addresses are admitted; they expire after an hour")
)

func encodePolicy(p model.JoinPolicy) []byte {
	b, err := json.Marshal(p)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return b
}

// JoinPolicy returns the effective join policy. If the stored policy is unreadable, the result
// requires a token. In the result, OpenUntil is zero if the open period has ended, or if the
// configuration has enough secrets to identify a node. Unproven lists only the nodes that still
// need confirmation.
func (ca *CA) JoinPolicy() model.JoinPolicy {
	p, _ := ca.joinPolicy()
	p.Unproven = ca.stillUnproven(p.Unproven)
	p.OpenUntil, p.ClosedIn = openUntil(p, ca.opts.Machine.View(), ca.opts.Now()), 0
	cfg, raftRunning := ca.opts.Raft.Configuration()
	active, _ := ca.proofs.get()
	if !raftRunning || len(cfg.Servers) >= openMembers || active != nil && len(active.Secrets) > 1 {
		p.OpenUntil = time.Time{}
	}
	return p
}

// openUntil returns the end of the open period, or zero if it is over.
func openUntil(p model.JoinPolicy, state *fsm.View, now time.Time) time.Time {
	if r, ok := incarnation.FromState(state); ok && r.Backup && r.Incarnation.Number() != p.ClosedIn {
		// A cluster restored from a backup also starts on a node without peers, so it gets a new
		// open period.
		p.OpenUntil = r.Incarnation.StartedAt().Add(openTTL).UTC()
	}
	if p.Require != model.RequireConfiguration || !now.Before(p.OpenUntil) {
		return time.Time{}
	}
	return p.OpenUntil
}

// CloseIfComplete ends the open period once the cluster is large enough. memberCount is the number
// of members that the cluster is about to have. The cluster then stays closed even if a member
// leaves. Errors are those of consensus.Raft.Propose.
func (ca *CA) CloseIfComplete(ctx context.Context, memberCount int) error {
	if p, _ := ca.joinPolicy(); ca.IsDisabled() || memberCount < openMembers || openUntil(p, ca.opts.Machine.View(), ca.opts.Now()).IsZero() {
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

// initialPolicy returns the policy of a cluster that this node bootstraps.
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

// Require sets the proof that nodes need to join, and reports whether the requirement changed. A
// change ends the open period and drops all admitted addresses. It returns ErrRequirement,
// ErrExternalCertificates, ErrRotationInProgress on a concurrent change, or an error of
// consensus.Raft.Propose.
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

// AdmitAddress allows the node at address to join within the next hour, and returns a message for
// the operator. It returns ErrExternalCertificates, ErrRotationInProgress on a concurrent change,
// or an error of consensus.Raft.Propose. It also fails if the join policy ignores addresses, or if
// too many addresses are admitted.
func (ca *CA) AdmitAddress(ctx context.Context, actor model.Actor, address string) (message string, err error) {
	if _, err := ca.requireAuthorities(); err != nil {
		return "", err
	}
	p, rev := ca.joinPolicy()
	if p.Require != model.RequireConfiguration {
		return "", errAdmitPolicy
	}
	now := ca.opts.Now().UTC().Truncate(time.Second)
	p.Admitted = slices.DeleteFunc(p.Admitted, func(a model.Admitted) bool { return a.Address == address || !now.Before(a.Until) })
	if len(p.Admitted) >= maxAdmitted {
		return "", errTooManyAdmitted
	}
	p.Admitted = append(p.Admitted, model.Admitted{Address: address, Until: now.Add(admissionTTL), By: actor.Name})
	return fmt.Sprintf("the node at %s may join until %s", address, now.Add(admissionTTL).Format("15:04 MST")),
		ca.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.admit", address, ""))
}

func policyCommand(p model.JoinPolicy, rev uint64) command.PutRecord {
	return command.PutRecord{Record: model.RecordPolicy, Name: recordJoin, BaseRev: rev, Body: encodePolicy(p)}
}

// updatePolicy calls the change function on the replicated policy and stores the result. It retries
// on conflicts.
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

// bindAdmittedAddress binds an admitted address to the first node that joins from it.
func (srv *Server) bindAdmittedAddress(ctx context.Context, req request) error {
	return srv.ca.updatePolicy(ctx, func(p *model.JoinPolicy) {
		for i := range p.Admitted {
			if p.Admitted[i].Address == req.Address {
				p.Admitted[i].Node = req.Node
			}
		}
	})
}

// A node is unproven if it joined during the open period without any proof. The status lists it
// until an operator confirms it.

// recordUnproven records an applicant as unproven, if it gave no proof. It exempts an applicant
// that listens on this machine's loopback interface, as the nodes of a demo or a test do.
func (srv *Server) recordUnproven(ctx context.Context, app applicant, proven bool) error {
	addrPort, err := netip.ParseAddrPort(app.request.Address)
	if proven || err == nil && addrPort.Addr().IsLoopback() && srv.verifyAddress(ctx, app) {
		return nil
	}
	return srv.ca.updatePolicy(ctx, func(p *model.JoinPolicy) {
		p.Unproven = append(p.Unproven, model.Unproven{
			Node: app.request.Node, Name: truncate(app.request.Name), Address: app.conn.RemoteAddr().String(), At: srv.ca.opts.Now().UTC().Truncate(time.Second),
		})
	})
}

// stillUnproven returns the recorded nodes that still need confirmation. It omits this node, nodes
// that were removed or left behind by a recovery, and members listed in --cluster.peer.
func (ca *CA) stillUnproven(recorded []model.Unproven) []model.Unproven {
	if len(recorded) == 0 {
		return nil
	}
	var peerAddresses []string
	if g := ca.opts.Peers.Gossip(); g != nil {
		peerAddresses, _, _ = g.PeerAddresses()
	}
	cfg, _ := ca.opts.Raft.Configuration()
	current, _ := incarnation.FromState(ca.opts.Machine.View())
	return slices.DeleteFunc(slices.Clone(recorded), func(u model.Unproven) bool {
		s, member := cfg.Find(u.Node)
		gone := ca.IsRemoved(u.Node) || !member && slices.Contains(current.LeftBehind, u.Node)
		return u.Node == ca.opts.Self || gone || member && slices.Contains(peerAddresses, s.Address)
	})
}

// Confirm marks an unproven member as trusted, and returns a message for the operator. The message
// refers to the member by the given name.
func (ca *CA) Confirm(ctx context.Context, actor model.Actor, id model.NodeID, name string) (message string, err error) {
	p, rev := ca.joinPolicy()
	remaining := slices.DeleteFunc(slices.Clone(p.Unproven), func(u model.Unproven) bool { return u.Node == id })
	if len(remaining) == len(p.Unproven) {
		return "nothing to do: node " + name + " is a member and needs no confirmation", nil
	}
	p.Unproven = remaining
	return "node " + name + " is confirmed", ca.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.admit", name, ""))
}
