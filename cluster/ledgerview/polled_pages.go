package ledgerview

import (
	"slices"

	"tocsin/fsm/model"
)

// maxPolledPages limits the filters whose first page is kept.
const maxPolledPages = 100

type pageFilter struct {
	receiver string
	outcome  model.Outcome
}

// polledPage is the first page of a filter, from when newest was the last entry of the history.
type polledPage struct {
	rows   []model.Delivery
	newest model.Delivery
}

// poll returns the stored entries that match q, and searches only those that are new since the last poll.
func (h *History) poll(q model.HistoryQuery) ([]model.Delivery, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	newest, err := h.machine.History(model.HistoryQuery{Limit: 1, Complete: true})
	if len(newest) == 0 {
		return nil, err
	}
	filter := pageFilter{q.Receiver, q.Outcome}
	last := h.pages[filter]
	var kept []model.Delivery
	q.Before = newest[0].Seq + 1
	if last.newest.Seq != 0 && !h.isGone(last.newest) {
		q.After = last.newest.Seq
		kept = slices.DeleteFunc(slices.Clone(last.rows), h.isGone)
	}
	rows, err := h.machine.History(q)
	rows = append(rows, kept...)
	if err == nil && len(last.rows) == q.Limit && len(rows) < q.Limit {
		q.After = 0 // older entries move up
		rows, err = h.machine.History(q)
	}
	if err != nil {
		return nil, err
	}
	if len(h.pages) >= maxPolledPages {
		clear(h.pages)
	}
	rows = rows[:min(len(rows), q.Limit)]
	h.pages[filter] = polledPage{rows, newest[0]}
	return rows, nil
}

// isGone reports whether d has been deleted, or replaced by a further retry or a restore.
func (h *History) isGone(d model.Delivery) bool {
	found, _ := h.machine.History(model.HistoryQuery{Before: d.Seq + 1, Limit: 1, Complete: true})
	return len(found) == 0 || found[0].Position() != d.Position()
}
