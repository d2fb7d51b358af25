package consensus

import (
	"context"
	"errors"
	"fmt"

	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Ledger is what a sender of notifications asks of the cluster: who may send, and what receivers
// know. All methods may be called from several goroutines.
type Ledger struct{ raft *Raft }

// Ledger is the cluster's, by this node's Raft.
func (r *Raft) Ledger() *Ledger { return &Ledger{r} }

// Entry is the ledger's entry of key in this node's own state.
func (l *Ledger) Entry(key model.DeliveryKey) (*model.Entry, bool) {
	l.raft.metrics.lookups.Inc()
	return l.raft.opts.Machine.View().Entry(key)
}

// Watch calls changed with the keys whose entries have changed, until cancel is called. changed
// runs on the goroutine that applies the log, and must not block.
func (l *Ledger) Watch(changed func([]model.DeliveryKey)) (cancel func()) {
	return l.raft.opts.Machine.Observe(func(c fsm.Change) { changed(c.Keys) })
}

// Claim asks for the right to send. The grant is told after this node's own
// state machine has applied it. Errors are Propose's.
func (l *Ledger) Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error) {
	got, err := l.one(ctx, command.Claim{ClaimRequest: req})
	if err != nil {
		return model.Grant{}, err
	}
	switch got.Code {
	case command.CodeOK, command.CodeDenied:
		return got.Grant, nil
	default:
		return model.Grant{}, fmt.Errorf("claim %v: %w", req.Key, Rejection(got))
	}
}

// Settle reports what was sent. Errors are Propose's, and ErrRejected.
func (l *Ledger) Settle(ctx context.Context, s model.Settlement) error {
	return l.mustDo(ctx, "settle", s.Key, command.Settle{Settlement: s})
}

// Release gives a claim back unsent. Errors are Propose's, and ErrRejected.
func (l *Ledger) Release(ctx context.Context, what model.Release) error {
	return l.mustDo(ctx, "release", what.Key, command.Release{Release: what})
}

func (l *Ledger) mustDo(ctx context.Context, verb string, key model.DeliveryKey, c command.Command) error {
	got, err := l.one(ctx, c)
	if err == nil && !got.Done() {
		err = Rejection(got)
	}
	if err != nil {
		return fmt.Errorf("%s %v: %w", verb, key, err)
	}
	return nil
}

func (l *Ledger) one(ctx context.Context, c command.Command) (command.Result, error) {
	rs, err := l.raft.Propose(ctx, c)
	if err != nil {
		return command.Result{}, err
	}
	return rs[0], nil
}

// Rejection is the error of a result that is not done: ErrRejected with its reason.
func Rejection(r command.Result) error {
	return fmt.Errorf("%w: %v: %s", ErrRejected, r.Code, r.Detail)
}

// Renew gives a live claim its full time again, in the leader's memory only. It
// tries until ctx ends (Timing.Hold, if ctx has no deadline). Errors:
// ErrClaimNotLive, *NoQuorumError.
func (l *Ledger) Renew(ctx context.Context, key model.DeliveryKey, token model.Token) error {
	ctx, cancel := l.raft.withDeadline(ctx)
	defer cancel()
	for try := 0; ; try++ {
		err := l.renewOnce(ctx, key, token)
		if err == nil || errors.Is(err, ErrClaimNotLive) {
			return err
		}
		if !l.raft.waitRetry(ctx, try, false) {
			return l.raft.NoQuorum(err)
		}
	}
}

func (l *Ledger) renewOnce(ctx context.Context, key model.DeliveryKey, token model.Token) error {
	if t := l.raft.term.Load(); t != nil {
		return t.lessor.renew(key, token)
	}
	_, err := l.raft.askLeader(ctx, transport.KindRenew, wire.Encode(&renewal{key, token}))
	var refusal *transport.Refusal
	if errors.As(err, &refusal) && refusal.Verdict == transport.VerdictRefused {
		return fmt.Errorf("renew %v: %w", key, ErrClaimNotLive)
	}
	return err
}

// renewal is the question of transport.KindRenew.
type renewal struct {
	key   model.DeliveryKey
	token model.Token
}

// Wire is the form of renewal.
func (r *renewal) Wire(w *wire.Codec) {
	wire.Message(w, 1, &r.key)
	wire.Array(w, 2, r.token[:])
}
