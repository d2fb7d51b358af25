package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

const (
	// maxBatchBytes bounds a batch of several proposals; a single proposal may be
	// larger, up to command.MaxBytes.
	maxBatchBytes = 512 << 10
	// maxQueuedProposals and maxQueuedBytes bound the queue.
	maxQueuedProposals = 8192
	maxQueuedBytes     = 32 << 20
	// These bound the batches that are being sent. While a batch waits, it grows, and shares its
	// sync with more proposals. Raft can write one and apply another; to the leader, two more
	// can be on the network.
	batchesToRaft   = 2
	batchesToLeader = 4
	// batchTimeout bounds one attempt. Its outcome is unknown when it expires.
	batchTimeout = 5 * time.Second
)

// reply is what the cluster answered to a batch.
type reply struct {
	results []command.Result
	index   uint64 // log index; the node that asks waits for its own state to reach it
}

// Wire is the form of reply.
func (r *reply) Wire(w *wire.Codec) {
	wire.Uint(w, 1, &r.index)
	wire.List(w, 2, &r.results)
}

// proposal is a list of commands that stay together and in order.
type proposal struct {
	cmds   []command.Command
	bytes  int
	answer chan answer
}

type answer struct {
	reply reply
	err   error
}

// batcher sends proposals to Raft or to the leader. Those that arrive while others are
// being sent share the next batch.
type batcher struct {
	send  func(ctx context.Context, cmds []command.Command) (reply, error)
	ctx   context.Context
	limit int // of the batches that are being sent
	wg    sync.WaitGroup

	mu      sync.Mutex // guards the rest
	queue   []*proposal
	bytes   int
	sending int
	closed  bool
	refused uint64
}

func newBatcher(ctx context.Context, limit int, send func(context.Context, []command.Command) (reply, error)) *batcher {
	return &batcher{ctx: ctx, limit: limit, send: send}
}

// submit queues a proposal and waits for the answer. When ctx ends first, the outcome is
// "not applied" if the proposal was still queued, else unknown.
func (b *batcher) submit(ctx context.Context, p proposal) (reply, error) {
	p.answer = make(chan answer, 1)
	if err := b.enqueue(&p); err != nil {
		return reply{}, err
	}
	select {
	case a := <-p.answer:
		return a.reply, a.err
	case <-ctx.Done():
		if b.withdraw(&p) {
			return reply{}, fmt.Errorf("%w: still queued: %w", errNotLeading, ctx.Err())
		}
		return reply{}, ctx.Err()
	}
}

func (b *batcher) enqueue(p *proposal) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return ErrClosed
	case len(b.queue) >= maxQueuedProposals || b.bytes+p.bytes > maxQueuedBytes && b.bytes > 0:
		b.refused++
		return ErrBusy
	}
	b.queue = append(b.queue, p)
	b.bytes += p.bytes
	if b.sending < b.limit {
		b.sending++
		b.wg.Go(b.sendBatches)
	}
	return nil
}

// withdraw removes p from the queue and reports whether it was still queued.
func (b *batcher) withdraw(p *proposal) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, q := range b.queue {
		if q == p {
			b.queue = append(b.queue[:i], b.queue[i+1:]...)
			b.bytes -= p.bytes
			return true
		}
	}
	return false
}

// sendBatches sends until the queue is empty.
func (b *batcher) sendBatches() {
	for batch := b.next(); len(batch) > 0; batch = b.next() {
		b.sendBatch(batch)
	}
}

func (b *batcher) sendBatch(batch []*proposal) {
	var cmds []command.Command
	for _, p := range batch {
		cmds = append(cmds, p.cmds...)
	}
	ctx, cancel := context.WithTimeout(b.ctx, batchTimeout)
	defer cancel()
	r, err := b.send(ctx, cmds)
	if err == nil && len(r.results) != len(cmds) {
		err = fmt.Errorf("%d results for %d commands", len(r.results), len(cmds))
	}
	for _, p := range batch {
		a := answer{err: err}
		if err == nil {
			a.reply = reply{results: r.results[:len(p.cmds):len(p.cmds)], index: r.index}
			r.results = r.results[len(p.cmds):]
		}
		p.answer <- a
	}
}

// next removes the next batch from the queue. It returns nil when the queue is empty, and
// then the calling sendBatches ends.
func (b *batcher) next() []*proposal {
	b.mu.Lock()
	defer b.mu.Unlock()
	bytes, count, n := 0, 0, 0
	for n < len(b.queue) && (n == 0 ||
		bytes+b.queue[n].bytes <= maxBatchBytes && count+len(b.queue[n].cmds) <= command.MaxCommands) {
		bytes += b.queue[n].bytes
		count += len(b.queue[n].cmds)
		n++
	}
	if n == 0 {
		b.sending--
		b.queue = nil
		return nil
	}
	batch := append([]*proposal(nil), b.queue[:n]...)
	clear(b.queue[:n])
	b.queue = b.queue[n:]
	b.bytes -= bytes
	return batch
}

// close refuses new proposals, answers the queued ones with ErrClosed, and waits for the
// batches that are being sent. Their context must have ended.
func (b *batcher) close() {
	b.mu.Lock()
	b.closed = true
	waiting := b.queue
	b.queue, b.bytes = nil, 0
	b.mu.Unlock()
	for _, p := range waiting {
		p.answer <- answer{err: ErrClosed}
	}
	b.wg.Wait()
}

// depth is how many proposals are queued, and how many were refused so far.
func (b *batcher) depth() (queued int, refused uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue), b.refused
}

// newProposal checks cmds as the state machine's wire form does.
func newProposal(cmds []command.Command) (proposal, error) {
	b, err := command.Encode(command.Envelope{Commands: cmds})
	if err != nil {
		return proposal{}, err
	}
	return proposal{cmds: cmds, bytes: len(b)}, nil
}

// encodeForLog is a log entry: the leader stamps it.
func encodeForLog(stamp model.Millis, by model.NodeID, cmds []command.Command) ([]byte, error) {
	return command.Encode(command.Envelope{Stamp: stamp, Proposer: by, Commands: cmds})
}
