package oncall

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/policy/ack"
	"tocsin/fsm/model"
)

// An end is written after a random time of up to maxEndDelay. The ends of many groups then share a record,
// and the first node's write spares the others theirs.
const (
	maxEndDelay   = 2 * time.Second
	endRetryDelay = 10 * time.Second
)

// AckEnds records the ends of acknowledged alerts. It is safe for concurrent use.
type AckEnds struct {
	index  *ack.Index
	writer RecordWriter
	logger *slog.Logger
	added  chan struct{}

	mu sync.Mutex
	// pending has at most one entry for each acknowledged alert.
	pending map[model.AlertHash]model.Millis
}

// NewAckEnds returns an AckEnds that reads from index and writes to w.
func NewAckEnds(index *ack.Index, w RecordWriter, logger *slog.Logger) *AckEnds {
	return &AckEnds{index: index, writer: w, logger: logger, added: make(chan struct{}, 1), pending: make(map[model.AlertHash]model.Millis)}
}

// Add queues the end of an alert for Run. It does not block.
func (e *AckEnds) Add(h model.AlertHash, end model.Millis) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pending[h] = max(e.pending[h], end)
	select {
	case e.added <- struct{}{}:
	default:
	}
}

// Run writes the queued ends until ctx is done.
func (e *AckEnds) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.added:
		}
		if !loop.Sleep(ctx, rand.N(maxEndDelay)) {
			return nil
		}
		ended := e.take()
		if err := e.write(ctx, ended); err != nil && ctx.Err() == nil {
			e.logger.Warn("Failed to end acknowledgements of resolved alerts; retrying", "err", err)
			for h, end := range ended {
				e.Add(h, end)
			}
			loop.Sleep(ctx, endRetryDelay)
		}
	}
}

func (e *AckEnds) take() (ended map[model.AlertHash]model.Millis) {
	e.mu.Lock()
	defer e.mu.Unlock()
	ended = e.pending
	e.pending = make(map[model.AlertHash]model.Millis)
	return ended
}

func (e *AckEnds) write(ctx context.Context, ended map[model.AlertHash]model.Millis) error {
	for _, end := range e.index.ResolutionRecords(ended) {
		if !slices.ContainsFunc(end.Alerts, func(h model.AlertHash) bool { return e.index.NeedsResolution(h, ended[h]) }) {
			continue // another node has written it meanwhile
		}
		note := model.AuditNote{Action: "ack.end", Detail: fmt.Sprintf("resolved alerts: %d, by %s", len(end.Alerts), end.By)}
		if err := e.writer.PutRecord(ctx, model.Actor{Name: model.ActorLocal}, end.Record(), note); err != nil {
			return err
		}
	}
	return nil
}
