package proposer

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Raft is the part of *consensus.Raft that a Proposer uses.
type Raft interface {
	ProposeAs(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error)
	CatchUp(ctx context.Context) error
	IsInSync(ctx context.Context) bool
}

// OfflineWrites holds the writes that wait for a quorum. *offline.Writes implements it.
type OfflineWrites interface {
	Put(ctx context.Context, c command.Signed, madeAt model.Millis) error
	Flush(ctx context.Context, target string)
}

// Options configures a [Proposer]. All fields are required.
type Options struct {
	// Node is the ID of this node.
	Node    model.NodeID
	Raft    Raft
	Offline OfflineWrites
	// Joining reports whether the node is moving to another cluster.
	Joining func() bool
	// Revocable reports whether the API request in ctx could become unauthorized if the tokens or
	// the access policy changed.
	Revocable func(ctx context.Context) bool
	// Reauthorize checks the permissions of the API request in ctx, if there is one, against this
	// node's current state.
	Reauthorize func(ctx context.Context) error
	Now         func() time.Time
}

// Proposer submits commands on behalf of users. It is safe for concurrent use.
type Proposer struct {
	opts Options
}

// New returns a Proposer.
func New(o Options) *Proposer { return &Proposer{opts: o} }

// errJoining rejects writes during a join, because they would reach the new cluster without having
// passed its access policy.
var errJoining = model.Errorf(model.ErrUnavailable,
	"nothing was written: this node is joining another cluster; retry, or use a member of that cluster")

// Propose applies cmds through the cluster, and returns once this node has applied them. Each
// command gets an audit entry. The zero Actor stands for Tocsin itself, and its commands are not
// audited. The errors are those of Options.Reauthorize and of consensus.Raft.Propose.
func (p *Proposer) Propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	if actor.Name != "" && p.opts.Joining() {
		return nil, errJoining
	}
	if err := p.reauthorize(ctx); err != nil {
		return nil, err
	}
	for _, c := range cmds {
		_, target, _ := command.Describe(c)
		p.opts.Offline.Flush(ctx, target)
	}
	return p.opts.Raft.ProposeAs(ctx, actor, cmds...)
}

// reauthorize checks the API request in ctx against the leader's tokens and access policy. Without
// this check, a lagging node could accept a revoked token. It usually costs one request to the
// leader and no log entry.
func (p *Proposer) reauthorize(ctx context.Context) error {
	if !p.opts.Revocable(ctx) {
		return nil
	}
	if !p.opts.Raft.IsInSync(ctx) {
		err := p.opts.Raft.CatchUp(ctx)
		if errors.Is(err, consensus.ErrLagging) {
			// The cluster has a quorum, so the caller must not fall back to ProposeOffline.
			return &model.Error{
				Kind:    model.ErrUnavailable,
				Message: "nothing was written: this node is behind the cluster; retry, or use another node",
				Cause:   consensus.ErrLagging,
			}
		}
		if err != nil {
			return err
		}
	}
	return p.opts.Reauthorize(ctx)
}

// ProposeOffline makes c take effect at once on this node and on all reachable nodes. The command
// is proposed to the cluster when the quorum is back.
func (p *Proposer) ProposeOffline(ctx context.Context, actor model.Actor, c command.Signed) error {
	if p.opts.Joining() {
		return errJoining
	}
	if err := p.opts.Reauthorize(ctx); err != nil {
		return err
	}
	var token model.Token
	rand.Read(token[:]) // never fails
	return p.opts.Offline.Put(ctx, command.SignedBy(actor, p.opts.Node, token, c), model.MillisOf(p.opts.Now()))
}

// CatchUp waits until this node's state includes every acknowledged write, and then checks that
// this state still permits the API request in ctx.
func (p *Proposer) CatchUp(ctx context.Context) error {
	if err := p.opts.Raft.CatchUp(ctx); err != nil {
		return err
	}
	return p.opts.Reauthorize(ctx)
}

// PutRecord stores r. If r.Rev is 0, it creates the record. Otherwise it replaces the record,
// provided that its revision is still r.Rev.
func (p *Proposer) PutRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error {
	return p.proposeOne(ctx, actor, command.NewPutRecord(r, note))
}

// DropRecord removes the record r, provided that its revision is still r.Rev.
func (p *Proposer) DropRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error {
	return p.proposeOne(ctx, actor, command.NewDropRecord(r, note))
}

func (p *Proposer) proposeOne(ctx context.Context, actor model.Actor, c command.Command) error {
	results, err := p.Propose(ctx, actor, c)
	if err != nil {
		return err
	}
	return results[0].Err()
}
