package ledgerview

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// History reads the ledger and the delivery history. It is safe for concurrent use.
type History struct {
	machine  *fsm.Machine
	overlays func() []model.Overlay
	failures func() []model.Delivery

	mu    sync.Mutex // guards pages
	pages map[pageFilter]polledPage
}

// NewHistory returns a History. The functions must return the overlays that are not in the ledger yet, and
// this node's failed attempts that are not in the history yet, oldest first.
func NewHistory(m *fsm.Machine, overlays func() []model.Overlay, failures func() []model.Delivery) *History {
	return &History{machine: m, overlays: overlays, failures: failures, pages: make(map[pageFilter]polledPage)}
}

// Entries returns all entries of the ledger.
func (h *History) Entries() iter.Seq[*model.Entry] { return h.machine.View().Entries() }

// Deliveries returns the deliveries that match q, newest first. The first page of results starts
// with those of Unmerged.
func (h *History) Deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	var out []model.Delivery
	if q.Before == 0 {
		out = h.Unmerged(q)
		out = out[:min(len(out), q.Limit)]
	}
	if len(out) == q.Limit {
		return out, nil
	}
	if q.IsPolled && q.Before == 0 {
		stored, err := h.poll(q)
		return append(out, stored[:min(len(stored), q.Limit-len(out))]...), err
	}
	q.Limit -= len(out)
	stored, err := h.machine.History(q)
	return append(out, stored...), err
}

// Unmerged returns what was sent or has failed without a quorum, and is not in the history yet, newest first.
// It ignores q.Before and q.Limit.
func (h *History) Unmerged(q model.HistoryQuery) []model.Delivery {
	var all []model.Delivery
	for _, o := range h.overlays() {
		last := o.Delivery
		if end, ok := last.EndOfGroup(o.Key); ok {
			last = end
		}
		all = append(all, last)
		for _, e := range slices.Backward(o.Earlier) {
			e.Delivery.Key, e.Delivery.Node = o.Key, o.Origin
			all = append(all, e.Delivery)
		}
	}
	for _, d := range slices.Backward(h.failures()) {
		all = append(all, d)
	}
	out := all[:0]
	for _, d := range all {
		d.Seq, d.Degraded = 0, true
		if d.Outcome != 0 && q.Matches(&d) {
			out = append(out, d)
		}
	}
	slices.SortStableFunc(out, func(a, b model.Delivery) int { return cmp.Compare(b.At, a.At) })
	return out
}
