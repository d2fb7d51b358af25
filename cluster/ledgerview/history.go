package ledgerview

import (
	"iter"
	"slices"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// History reads the ledger and the delivery history. It is safe for concurrent use.
type History struct {
	machine  *fsm.Machine
	unmerged func() []model.Overlay
}

// NewHistory returns a History. The unmerged function must return the overlays that are not in the
// ledger yet.
func NewHistory(m *fsm.Machine, unmerged func() []model.Overlay) *History {
	return &History{machine: m, unmerged: unmerged}
}

// Entries returns all entries of the ledger.
func (h *History) Entries() iter.Seq[*model.Entry] { return h.machine.View().Entries() }

// Deliveries returns the deliveries that match q, newest first. The first page of results starts
// with the deliveries that were made without a quorum and are not in the history yet.
func (h *History) Deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	var out []model.Delivery
	if q.Before == 0 {
		out = h.unmergedDeliveries(q)
	}
	if len(out) == q.Limit {
		return out, nil
	}
	q.Limit -= len(out)
	stored, err := h.machine.History(q)
	return append(out, stored...), err
}

func (h *History) unmergedDeliveries(q model.HistoryQuery) []model.Delivery {
	var out []model.Delivery
	for _, o := range h.unmerged() {
		all := []model.Delivery{o.Delivery}
		if q.Complete {
			if end, ok := o.Delivery.EndOfGroup(o.Key); ok {
				all[0] = end
			}
			for _, e := range slices.Backward(o.Earlier) {
				e.Delivery.Key, e.Delivery.Node = o.Key, o.Origin
				all = append(all, e.Delivery)
			}
		}
		for _, d := range all {
			if len(out) == q.Limit {
				return out
			}
			d.Seq, d.Degraded = 0, true
			if d.Outcome != 0 && q.Matches(&d) {
				out = append(out, d)
			}
		}
	}
	return out
}
