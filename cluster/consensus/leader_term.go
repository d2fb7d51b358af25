package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Term represents one period of this node's leadership. Changes made through it are never
// forwarded, so a deposed leader's command cannot reach its successor.
type Term struct {
	r      *Raft
	e      *engine
	lessor *lessor
	// leaderlessFor is how long the cluster had no leader before this term, capped by
	// maxLeaderlessTenths.
	leaderlessFor time.Duration
	ctx           context.Context // canceled when leadership ends
	cancel        context.CancelFunc
	wg            sync.WaitGroup
}

// barrierAttempts is how many times a new leader tries to reach a quorum before it offers
// leadership to another node.
const barrierAttempts = 3

// maxLeaderlessTenths limits how much a new leader shortens the timers of live claims, in tenths of
// model.LeaseTTL.
//
// A claim's timer normally runs for 2 LeaseTTL. To meet I12, a new leader subtracts the time that
// the election took, up to this limit, so at least 1.6 LeaseTTL remain. That is safe: a deposed
// leader renews claims for at most its lease (0.2 LeaseTTL), and a claim's holder sends for at most
// 1 LeaseTTL after its last renewal.
const maxLeaderlessTenths = 4

// runLeadership starts and stops a Term as Raft reports changes of leadership, until ctx is
// canceled.
func (r *Raft) runLeadership(ctx context.Context, e *engine) {
	var t *Term
	stop := func() {
		if t != nil {
			t.stop()
			t = nil
		}
	}
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return
		case isLeader := <-e.leaderCh:
			// Always stop the old term: leadership may have been lost and regained.
			stop()
			if isLeader {
				t = r.startTerm(ctx, e)
			}
		}
	}
}

func (r *Raft) startTerm(ctx context.Context, e *engine) *Term {
	t := &Term{r: r, e: e}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.lessor = newLessor(r.opts.Machine, 2*model.LeaseTTL, t.expire)
	t.leaderlessFor = min(time.Since(e.raft.LastContact()), model.LeaseTTL*maxLeaderlessTenths/10)
	t.wg.Go(t.run)
	r.log.Info("Became leader", "node", r.opts.Self, "term", e.raft.CurrentTerm())
	return t
}

func (t *Term) stop() {
	t.r.term.CompareAndSwap(t, nil)
	t.cancel()
	t.wg.Wait()
	t.r.log.Info("Stopped being leader", "node", t.r.opts.Self)
}

func (t *Term) run() {
	began, outage := t.r.opts.Now(), t.r.withoutLeaderFor(t.e)
	// Register the observer before the barrier, so that every claim granted in the meantime gets a
	// timer.
	stop := t.r.opts.Machine.Observe(t.lessor.observe)
	defer stop()
	for err := t.establish(); err != nil; err = t.establish() {
		if t.ctx.Err() != nil {
			return
		}
		// If no other node takes over, the loop tries again.
		t.r.log.Warn("Failed to establish leadership; offering it to another node", "err", err)
		_ = t.Transfer(t.ctx, "")
		loop.Sleep(t.ctx, time.Second)
	}
	t.lessor.armAll(t.leaderlessFor)
	t.r.term.Store(t)
	defer t.r.term.CompareAndSwap(t, nil)
	if t.ctx.Err() != nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { t.lessor.run(t.ctx) })
	wg.Go(t.runGC)
	if outage >= minQuorumLoss {
		wg.Go(func() {
			t.recordQuorumLoss(model.QuorumLoss{From: model.MillisOf(began.Add(-outage)), Until: model.MillisOf(began)})
		})
	}
	for _, task := range t.r.opts.LeaderTasks {
		wg.Go(func() { task(t) })
	}
	wg.Wait()
}

// establish waits until all entries of earlier terms are applied, and then calls
// Options.InitCluster.
func (t *Term) establish() error {
	var err error
	for range barrierAttempts {
		err = t.e.barrier(t.ctx)
		if err == nil || t.ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("reach a majority: %w", err)
	}
	return t.r.opts.InitCluster(t)
}

// Context returns a context that is canceled when leadership ends.
func (t *Term) Context() context.Context { return t.ctx }

// Propose is like Raft.Propose, but makes only one attempt, and only while this node is the leader.
func (t *Term) Propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error) {
	p, err := newProposal(cmds)
	if err != nil {
		return nil, err
	}
	resp, err := t.r.toRaft.submit(ctx, p)
	return resp.Results, err
}
