package app

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	clustermembers "tocsin/cluster/members"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
)

// ledger is what was sent to receivers, for the API.
type ledger struct {
	machine *fsm.Machine
	node    *cluster.Node
}

// Entries are all entries of the ledger.
func (l ledger) Entries() iter.Seq[*model.Entry] { return l.machine.View().Entries() }

// Deliveries are what was sent without a quorum and is not in the history yet,
// if the first page is asked for, and then rows of the history, newest first.
func (l ledger) Deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	var out []model.Delivery
	if q.Before == 0 {
		out = l.unmerged(q)
	}
	if len(out) == q.Limit {
		return out, nil
	}
	q.Limit -= len(out)
	rows, err := l.machine.History(q)
	return append(out, rows...), err
}

func (l ledger) unmerged(q model.HistoryQuery) []model.Delivery {
	var out []model.Delivery
	for _, o := range l.node.Offline.All() {
		d := o.Delivery
		d.Seq, d.Degraded = 0, true
		if len(out) == q.Limit {
			break
		}
		if d.Outcome != 0 && q.Picks(&d) {
			out = append(out, d)
		}
	}
	return out
}

// members changes who is in the cluster, for the API.
type members struct {
	node *cluster.Node
	log  *slog.Logger
	// stop ends the process, once what it answers is answered.
	stop func()
}

// AddPeer makes a node a member.
func (m members) AddPeer(ctx context.Context, id model.NodeID, raftAddress string, voter bool) error {
	if !voter {
		return model.Errorf(model.ErrInvalid, "a member without a vote cannot be added by hand: it gets its vote once it has caught up")
	}
	return m.noted(ctx, command.Note("node.add", string(id), raftAddress), changeTime, func(ctx context.Context) error {
		return m.node.Members.AddPeer(ctx, id, raftAddress)
	})
}

// ChangePeer changes a member, which is named by its ID or name.
func (m members) ChangePeer(ctx context.Context, idOrName string, change admin.PeerChange) (did string, err error) {
	id, err := m.node.Members.FindPeer(idOrName)
	if err != nil {
		return "", err
	}
	note := command.Note("node."+change.Verb, string(id), strings.TrimSpace(change.Address+" "+byForce(change.Force)))
	err = m.noted(ctx, note, changeTime, func(ctx context.Context) (err error) {
		did, err = m.node.Members.ChangeMember(ctx, clustermembers.Change{Op: clustermembers.Op(change.Verb), Node: id, Address: change.Address, Force: change.Force})
		return err
	})
	return did, err
}

// TransferLeadership makes another voter lead: the one of an ID or a name, or any.
func (m members) TransferLeadership(ctx context.Context, to model.NodeID) (string, error) {
	if to != "" {
		var err error
		if to, err = m.node.Members.FindPeer(string(to)); err != nil {
			return "", err
		}
	}
	if to != "" && m.leader() == to {
		return m.named(to) + " leads already: nothing to do", nil
	}
	err := m.noted(ctx, command.Note("leadership.transfer", string(to), ""), changeTime, func(ctx context.Context) error {
		return m.node.Members.TransferLeadership(ctx, to)
	})
	return m.named(m.leader()) + " leads now", err
}

func (m members) leader() model.NodeID {
	if l := m.node.Status().Cluster.Leader; l != nil {
		return l.ID
	}
	return ""
}

// Leave takes this node out of the cluster, and then stops it.
func (m members) Leave(ctx context.Context, force bool) (did string, err error) {
	if err := m.node.Members.CheckLeave(force); err != nil {
		return "", err
	}
	note := command.Note("node.leave", string(m.node.ID()), byForce(force))
	err = m.noted(ctx, note, leaveTime, func(ctx context.Context) error {
		_, err := m.node.Members.Leave(ctx, force)
		return err
	})
	if err != nil {
		return "", err
	}
	m.stop()
	return m.named(m.node.ID()) + " has left the cluster, and stops. To let it join again, start it with an empty data folder", nil
}

// byForce is what the audit has of a change that was forced.
func byForce(force bool) string {
	if force {
		return "by force"
	}
	return ""
}

// named is a node for people.
func (m members) named(id model.NodeID) string {
	for _, p := range m.node.Peers.ListPeers() {
		if p.ID == id && p.Name != "" && p.Name != string(id) {
			return fmt.Sprintf("node %s (%s)", p.Name, id)
		}
	}
	return "node " + string(id)
}

// LookAround asks all nodes how they are.
func (m members) LookAround(ctx context.Context) { m.node.Peers.ProbeAll(ctx) }

// Autopilot is how the cluster looks after its members.
func (m members) Autopilot() model.Autopilot { return m.node.Members.Autopilot() }

// SetAutopilot changes that.
func (m members) SetAutopilot(ctx context.Context, a model.Autopilot) error {
	return m.node.Members.SetAutopilot(ctx, access.Actor(ctx), a)
}

const (
	// changeTime bounds a change of the members, leaveTime that of a node that leaves:
	// it finishes what it is sending.
	changeTime = 5 * time.Second
	leaveTime  = 25 * time.Second
	// noteTime bounds a note: without a quorum nobody waits for one twice.
	noteTime = 3 * time.Second
)

// noted does what is no command of the state machine, and notes in the audit what became of
// it. Only this node's own removal is recorded beforehand, because it is no member afterwards.
// Both go on although who asked has hung up: what is done has a row.
func (m members) noted(ctx context.Context, note command.Signed, within time.Duration, do func(context.Context) error) error {
	ctx = context.WithoutCancel(ctx)
	before := note.Target == string(m.node.ID()) && (note.Action == "node.remove" || note.Action == "node.leave")
	if before {
		if err := m.note(ctx, note); err != nil {
			return err
		}
	}
	changing, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := do(changing)
	switch {
	case err != nil:
		note.Action += suffixFailed
		if errors.Is(err, consensus.ErrRefused) {
			note.Action = strings.TrimSuffix(note.Action, suffixFailed) + suffixRefused
		}
		text := err.Error()
		note.Detail = strings.ToValidUTF8(text[:min(len(text), model.MaxDetailBytes)], "")
	case before:
		return nil
	}
	if err != nil {
		_ = m.note(ctx, note) // the caller gets the error of the change
		return err
	}
	m.noteOrLog(ctx, note)
	return nil
}

// noteOrLog notes what was done, and logs it if the audit cannot be written.
func (m members) noteOrLog(ctx context.Context, note command.Signed) {
	if err := m.note(ctx, note); err != nil {
		who := access.Actor(ctx)
		m.log.Warn("What was done has no row in the audit", "who", who.Name, "from", who.Address,
			"action", note.Action, "target", note.Target, "detail", note.Detail, "err", err)
	}
}

// note puts a row into the audit. That this node has not applied it yet is no error.
func (m members) note(ctx context.Context, note command.Signed) error {
	ctx, cancel := context.WithTimeout(ctx, noteTime)
	defer cancel()
	if _, err := m.node.Raft.ProposeAs(ctx, access.Actor(ctx), note); !errors.Is(err, consensus.ErrBehind) {
		return err
	}
	return nil
}
