package enroll

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The open period ends after openTTL, or once the cluster has openMembers members.
const (
	openTTL     = time.Hour
	openMembers = 3
)

// ErrRequirement means that a join requirement is unknown.
var ErrRequirement = model.Errorf(model.ErrInvalid, "the join requirement must be token or configuration")

// JoinPolicy returns the effective join policy. In the result, OpenUntil is zero unless the open
// period applies now, and Unproven lists only current members.
func (m *Manager) JoinPolicy() model.JoinPolicy {
	p, _ := m.storedPolicy()
	cfg, raftRunning := m.opts.Raft.Configuration()
	p.Unproven = slices.DeleteFunc(p.Unproven, func(id model.NodeID) bool { return !cfg.Has(id) })
	secrets, known := m.secrets()
	switch {
	case p.Require != model.RequireConfiguration, !m.opts.Now().Before(p.OpenUntil), !raftRunning, len(cfg.Servers) >= openMembers,
		!known, secrets.ClosedAPI, m.opts.Kubernetes, len(backup.ForksOf(m.opts.Machine.View())) > 0:
		p.OpenUntil = time.Time{}
	}
	return p
}

// storedPolicy returns the replicated policy and its revision. An unreadable policy requires a token.
func (m *Manager) storedPolicy() (p model.JoinPolicy, rev uint64) {
	r, ok := m.opts.Machine.View().Record(model.RecordPolicy, recordJoin)
	if !ok {
		return m.initialPolicy(), 0
	}
	if json.Unmarshal(r.Body, &p) != nil || p.Require != model.RequireConfiguration {
		p.Require = model.RequireToken
	}
	return p, r.Rev
}

// initialPolicy returns the policy of a node whose state has none.
func (m *Manager) initialPolicy() model.JoinPolicy {
	if m.opts.JoinToken != nil {
		return model.JoinPolicy{Require: model.RequireToken}
	}
	return model.JoinPolicy{Require: model.RequireConfiguration}
}

// CloseIfComplete ends the open period if the cluster is about to have memberCount members, and that
// is enough. The period then stays over even if a member leaves. Errors are those of
// consensus.Raft.Propose.
func (m *Manager) CloseIfComplete(ctx context.Context, memberCount int) error {
	if p, _ := m.storedPolicy(); memberCount < openMembers || !m.opts.Now().Before(p.OpenUntil) {
		return nil
	}
	return m.updatePolicy(ctx, func(p *model.JoinPolicy) { p.OpenUntil = time.Time{} })
}

// Require sets the proof that nodes need to join, and reports whether the requirement changed. A
// change ends the open period. It returns ErrRequirement, ErrExternalCertificates, model.ErrConflict
// on a concurrent change, or an error of consensus.Raft.Propose.
func (m *Manager) Require(ctx context.Context, actor model.Actor, requirement model.Requirement) (changed bool, err error) {
	if requirement != model.RequireToken && requirement != model.RequireConfiguration {
		return false, ErrRequirement
	}
	if err := m.checkAdmitsByPolicy(); err != nil {
		return false, err
	}
	p, rev := m.storedPolicy()
	if p.Require == requirement {
		return false, nil
	}
	p.Require, p.OpenUntil = requirement, time.Time{}
	return true, m.changeRecord(ctx, actor, command.As(policyCommand(p, rev), "cluster.require", string(requirement), ""))
}

// maxUnproven is the length above which JoinPolicy.Unproven is pruned of nodes that are not members.
const maxUnproven = 64

// recordUnproven records that a node was admitted without any proof.
func (m *Manager) recordUnproven(ctx context.Context, id model.NodeID) error {
	if p, _ := m.storedPolicy(); slices.Contains(p.Unproven, id) {
		return nil
	}
	return m.updatePolicy(ctx, func(p *model.JoinPolicy) {
		if len(p.Unproven) >= maxUnproven {
			p.Unproven = m.JoinPolicy().Unproven
		}
		p.Unproven = append(p.Unproven, id)
	})
}

// updatePolicy calls the change function on the replicated policy and stores the result. It retries
// on conflicts.
func (m *Manager) updatePolicy(ctx context.Context, change func(*model.JoinPolicy)) error {
	for {
		p, rev := m.storedPolicy()
		change(&p)
		if done, err := m.putRecord(ctx, policyCommand(p, rev)); err != nil || done {
			return err
		}
	}
}

func policyCommand(p model.JoinPolicy, baseRev uint64) command.PutRecord {
	body, err := json.Marshal(p)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return command.PutRecord{Record: model.RecordPolicy, Name: recordJoin, BaseRev: baseRev, Body: body}
}
