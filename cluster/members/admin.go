package members

import (
	"context"
	"time"

	"tocsin/cluster/auditlog"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

const (
	// adminChangeTimeout limits a membership change that an operator has requested.
	adminChangeTimeout = 5 * time.Second
	// adminLeaveTimeout is longer, because a leaving node first finishes its sends.
	adminLeaveTimeout = 25 * time.Second
)

// Admin makes the membership changes that operators request, and records each in the audit log. A
// method's string result is a message for the operator. Admin is safe for concurrent use.
type Admin struct {
	manager *Manager
	audit   *auditlog.Log
	stop    func()
}

// NewAdmin returns an Admin. The Admin calls the stop function after this node has left the
// cluster. The function must not block.
func NewAdmin(m *Manager, log *auditlog.Log, stop func()) *Admin {
	return &Admin{manager: m, audit: log, stop: stop}
}

// RemovePeer removes the member with the given ID or name; see Manager.Remove.
func (a *Admin) RemovePeer(ctx context.Context, actor model.Actor, idOrName string, force bool) (message string, err error) {
	id, err := a.manager.FindPeer(idOrName)
	if err != nil {
		return "", err
	}
	entry := command.Note("node.remove", string(id), forceDetail(force))
	err = a.runAudited(ctx, actor, entry, adminChangeTimeout, func(ctx context.Context) (err error) {
		message, err = a.manager.Remove(ctx, id, force)
		return err
	})
	return message, err
}

// TransferLeadership transfers leadership to target, which is a voter's ID or name. If target is
// empty, any other voter may become the leader.
func (a *Admin) TransferLeadership(ctx context.Context, actor model.Actor, target model.NodeID) (message string, err error) {
	if target != "" {
		if target, err = a.manager.FindPeer(string(target)); err != nil {
			return "", err
		}
		if leader, _ := a.manager.raft.Leader(); leader == target {
			return a.manager.nameAndID(target) + " is already the leader", nil
		}
	}
	entry := command.Note("leadership.transfer", string(target), "")
	err = a.runAudited(ctx, actor, entry, adminChangeTimeout, func(ctx context.Context) error {
		return a.manager.TransferLeadership(ctx, target)
	})
	leader, _ := a.manager.raft.Leader()
	return a.manager.nameAndID(leader) + " is now the leader", err
}

// Leave removes this node from the cluster, and then stops it.
func (a *Admin) Leave(ctx context.Context, actor model.Actor, force bool) (message string, err error) {
	if err := a.manager.checkLeave(force); err != nil {
		return "", err
	}
	self := a.manager.self
	entry := command.Note("node.leave", string(self), forceDetail(force))
	err = a.runAudited(ctx, actor, entry, adminLeaveTimeout, func(ctx context.Context) error {
		_, err := a.manager.Leave(ctx, force)
		return err
	})
	if err != nil {
		return "", err
	}
	a.stop()
	return a.manager.nameAndID(self) +
		" has left the cluster and is stopping. To add it again, start it and run `tocsin raft join ADDRESS`", nil
}

// ProbeAll refreshes this node's information about all other nodes.
func (a *Admin) ProbeAll(ctx context.Context) { a.manager.peers.ProbeAll(ctx) }

// runAudited calls the change function and records the outcome in the audit log. The removal of
// this node is recorded beforehand, because a removed node can no longer propose commands.
// runAudited ignores the cancellation of ctx, so that every change gets its audit entry.
func (a *Admin) runAudited(
	ctx context.Context, actor model.Actor, entry command.Signed, timeout time.Duration, change func(context.Context) error,
) error {
	removesSelf := entry.Target == string(a.manager.self) && (entry.Action == "node.remove" || entry.Action == "node.leave")
	if removesSelf {
		if err := a.audit.Record(ctx, actor, entry); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if err := change(ctx); err != nil {
		a.audit.RecordFailure(ctx, actor, entry, err)
		return err
	}
	if !removesSelf {
		a.audit.RecordOrLog(ctx, actor, entry)
	}
	return nil
}

// forceDetail returns the audit detail that marks a forced change.
func forceDetail(force bool) string {
	if force {
		return "by force"
	}
	return ""
}
