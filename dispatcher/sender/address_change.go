package sender

import (
	"time"

	"tocsin/fsm/model"
)

// A new key makes all groups of an integration due at once, and Alertmanager would send none of those messages. So
// at a receiver that asks for fewer requests, they pause while any other message waits for its retry. Every node
// sees that wait in the ledger, so they all pause.

// retryMargin is the time for a retry to get its turn and reach the receiver.
const retryMargin = 3 * time.Second

// afterOtherRetries returns the earliest time for the next attempt of p, whose own back-off ends at retryAt.
func (s *Sender) afterOtherRetries(p *Plan, retryAt time.Time) time.Time {
	key := s.integrationKey()
	if wait := s.state.backoff.throttled.length; p.IsAddressChange && wait > 0 {
		spread := time.Duration(s.jitter(p.Entry.Attempt) * float64(wait)) // or they would all retry at once from now on
		return model.MaxTime(retryAt, s.node.retries.get(key).Add(spread))
	}
	// A message that keeps failing must not stop the resends for good.
	isRecent := p.Entry.Failing == 0 || p.Entry.Changed.Time().Sub(p.Entry.Failing.Time()) < maxBackoff
	if !p.IsAddressChange && isRecent && retryAt.After(p.Now) {
		until := model.MinTime(retryAt, p.Now.Add(maxBackoff)).Add(retryMargin)
		s.node.retries.set(key, model.MaxTime(until, s.node.retries.get(key)))
	}
	return retryAt
}
