package fsm

import (
	"encoding/binary"
	"fmt"
	"iter"

	"tocsin/fsm/model"
	"tocsin/store"
)

// Default and maximum of a query's Limit.
const (
	defaultHistoryLimit = 100
	MaxHistoryLimit     = 10_000
)

func effectiveLimit(limit int) int {
	if limit <= 0 {
		return defaultHistoryLimit
	}
	return min(limit, MaxHistoryLimit)
}

// History returns the matching entries of the delivery history, newest first. A query with few
// matches scans the whole history in the state file, so it is not for hot paths.
func (m *Machine) History(q model.HistoryQuery) ([]model.Delivery, error) {
	matching := func(tx *store.Tx) iter.Seq2[*model.Delivery, error] { return tx.FindDeliveries(&q) }
	return collect(m, "the delivery history", q.Limit, matching, nil)
}

// collect reads records from the state file until it has reached a query's limit. keep selects them, unless it is nil.
func collect[T any](m *Machine, what string, limit int, records func(*store.Tx) iter.Seq2[*T, error], keep func(*T) bool) ([]T, error) {
	var found []T
	err := m.state.View(func(tx *store.Tx) error {
		for r, err := range records(tx) {
			if err != nil {
				return err
			}
			if keep == nil || keep(r) {
				found = append(found, *r)
			}
			if len(found) == effectiveLimit(limit) {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, err)
	}
	return found, nil
}

// addDelivery appends d to the history, after assigning its sequence number and timestamp.
func (s *stage) addDelivery(d model.Delivery) {
	s.v.historySeq++
	s.v.historyLen++
	d.Seq = s.v.historySeq
	d.Stamp = s.stamp
	d.Error = model.TruncateText(d.Error)
	s.addValueToHash('d', &d)
	s.recordErr(s.tx.PutDelivery(&d))
}

func (s *stage) deleteDelivery(seq uint64) {
	s.v.historyLen--
	s.addToHash('D', binary.BigEndian.AppendUint64(nil, seq))
	s.recordErr(s.tx.DeleteDelivery(seq))
}
