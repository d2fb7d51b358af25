package sender

import (
	"time"

	"tocsin/fsm/model"
)

// After an edit of an integration's address, such as a new PagerDuty routing key, all its firing groups are notified
// again at once. Alertmanager would send none of those messages, so they must not use up the receiver's rate limit.
// Once such a message has been throttled, it therefore waits while any ordinary message to that integration waits for
// a retry. Every node sees the ordinary message's back-off in the ledger, so all nodes wait.

// retryMargin is the time for a retry to get its turn and reach the receiver.
const retryMargin = 3 * time.Second

// afterOtherRetries returns the earliest time for the next attempt of p, whose own back-off ends at retryAt. For an
// ordinary message that is retryAt, which it records so that the messages for an address change wait for it.
func (s *Sender) afterOtherRetries(p *Plan, retryAt time.Time) time.Time {
	key := s.integrationKey()
	if wait := s.state.backoff.throttled.length; p.IsAddressChange && wait > 0 {
		spread := time.Duration(s.jitter(p.Entry.Attempt) * float64(wait)) // so that they do not all retry at once
		return model.MaxTime(retryAt, s.node.retries.get(key).Add(spread))
	}
	// A message that keeps failing must not delay the address change forever.
	isRecent := p.Entry.Failing == 0 || p.Entry.Changed.Time().Sub(p.Entry.Failing.Time()) < maxBackoff
	if !p.IsAddressChange && isRecent && retryAt.After(p.Now) {
		until := model.MinTime(retryAt, p.Now.Add(maxBackoff)).Add(retryMargin)
		s.node.retries.set(key, model.MaxTime(until, s.node.retries.get(key)))
	}
	return retryAt
}
