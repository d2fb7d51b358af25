package fsm

import (
	"encoding/binary"
	"fmt"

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
	var found []model.Delivery
	err := m.state.View(func(tx *store.Tx) error {
		for d, err := range tx.FindDeliveries(&q) {
			if err != nil {
				return err
			}
			if found = append(found, *d); len(found) == effectiveLimit(q.Limit) {
				return nil
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the delivery history: %w", err)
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
