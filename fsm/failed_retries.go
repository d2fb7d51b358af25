package fsm

import (
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// addFailure adds a failed attempt to the history, and returns its Seq. previousSeq is
// [model.Entry].LastFailure.
func (s *stage) addFailure(d model.Delivery, previousSeq uint64) uint64 {
	previous, err := s.tx.Delivery(previousSeq)
	s.recordErr(err)
	if d.Follow(previous) {
		s.deleteDelivery(previous.Seq)
	}
	s.addDelivery(d)
	return s.v.historySeq
}

// addDegradedFailures adds the attempts that failed without a quorum, unless the command is a repeat.
func (s *stage) addDegradedFailures(c command.AddFailures) command.Result {
	if !s.hasFailure(&c.Deliveries[0], c.After) {
		for _, d := range c.Deliveries {
			d.Outcome, d.Degraded = model.OutcomeFailed, true
			s.addDelivery(d)
		}
	}
	return command.Result{Code: command.CodeOK}
}

// maxRepeatSearch limits the entries that hasFailure reads. All releases must use the same value.
const maxRepeatSearch = 10_000

// hasFailure reports whether f is among the entries whose Seq is higher than after.
func (s *stage) hasFailure(f *model.Delivery, after uint64) bool {
	for d, err := range s.tx.Deliveries(0) {
		s.recordErr(err)
		if err != nil || d.Seq <= after || d.Seq+maxRepeatSearch <= s.v.historySeq {
			break
		}
		if d.Outcome == model.OutcomeFailed && d.At == f.At && d.Node == f.Node && d.Key == f.Key {
			return true
		}
	}
	return false
}
