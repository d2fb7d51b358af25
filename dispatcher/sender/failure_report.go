package sender

import (
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// The ledger counts only the attempts that failed under a claim, and learns nothing without a quorum. This file adds
// the failures that only this node knows. They are only displayed, and never affect what is sent.

// Failures describes the failed attempts for a key since its last delivered message.
type Failures struct {
	Count int
	// Since is the time of the first failure, and RetryAt is the end of the back-off after the last.
	Since, RetryAt model.Millis
}

// Failures returns the failures for a key, on any node under a claim, and on this node without one.
func (n *Node) Failures(key model.DeliveryKey) Failures {
	e, ok := n.opts.Ledger.Entry(key)
	if !ok {
		e = &model.Entry{Key: key}
	}
	return n.FailuresOf(e)
}

// FailuresOf is like Failures, for a caller that has the key's ledger entry. It ignores failures from before the last
// delivered message, which only an overlay (the record of a send without a claim) may show.
func (n *Node) FailuresOf(e *model.Entry) (f Failures) {
	own := n.degradedFailures.get(e.Key)
	if e.Attempt == 0 && own.Count == 0 {
		return f
	}
	delivered := lastStamp(e, n.opts.Overlay.Overlays(e.Key))
	if e.Attempt > 0 && delivered <= max(e.Failing, e.Stamp) {
		f = Failures{Count: int(e.Attempt), Since: e.Failing, RetryAt: e.NotBefore}
	}
	if own.Count == 0 || own.deliveredAt < delivered {
		return f
	}
	if f.Count == 0 {
		return own.Failures
	}
	return Failures{Count: f.Count + own.Count, Since: min(f.Since, own.Since), RetryAt: max(f.RetryAt, own.RetryAt)}
}

// lastStamp returns when any node last delivered a message.
func lastStamp(e *model.Entry, overlays []model.Overlay) model.Millis {
	stamp := e.Stamp
	for i := range overlays {
		stamp = max(stamp, overlays[i].Stamp)
	}
	return stamp
}

// FailedWithoutClaim returns the keys whose last send without a claim has failed on this node.
func (n *Node) FailedWithoutClaim() []model.DeliveryKey {
	return n.degradedFailures.keys(model.MillisOf(n.opts.Now()))
}

// LongSends returns the keys whose send has lasted long enough to renew its lease.
func (n *Node) LongSends() (keys []model.DeliveryKey) {
	for s := range n.longSends.all() {
		keys = append(keys, s.Key)
	}
	return keys
}

// recordDegradedFailure records that out has failed without a claim, and will be retried after wait.
func (s *Sender) recordDegradedFailure(p *Plan, out *Outgoing, wait time.Duration) {
	d := out.Record
	retryAt := d.At + model.Millis(wait.Milliseconds())
	isRetry := s.node.degradedFailures.add(s.Key, d.At, retryAt, lastStamp(&p.Entry, p.overlays))
	s.opts.RecordFailure(d, isRetry)
}

// failureTTL is how long a key's failures are kept after their retry was due. The retry may never happen, for example
// if a reload has removed the integration.
const failureTTL = model.Millis(time.Hour / time.Millisecond)

// degradedFailures counts this node's failed sends without a claim. Its zero value is ready for concurrent use.
type degradedFailures struct {
	mu    sync.Mutex
	byKey map[model.DeliveryKey]ownFailures
}

type ownFailures struct {
	Failures
	// deliveredAt is the time of the last delivered message before the failures. A later one makes them obsolete.
	deliveredAt model.Millis
}

func (d *degradedFailures) get(key model.DeliveryKey) ownFailures {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byKey[key]
}

// add counts a failure, and reports whether it follows another.
func (d *degradedFailures) add(key model.DeliveryKey, at, retryAt, deliveredAt model.Millis) (isRetry bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byKey == nil {
		d.byKey = make(map[model.DeliveryKey]ownFailures)
	}
	f := d.byKey[key]
	if f.Count == 0 || f.deliveredAt < deliveredAt {
		f = ownFailures{Failures{Since: at}, deliveredAt}
	}
	f.Count++
	f.RetryAt = retryAt
	d.byKey[key] = f
	return f.Count > 1
}

func (d *degradedFailures) remove(key model.DeliveryKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byKey, key)
}

// keys drops the expired failures, and returns the keys of the others.
func (d *degradedFailures) keys(now model.Millis) []model.DeliveryKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byKey, func(_ model.DeliveryKey, f ownFailures) bool { return now-f.RetryAt > failureTTL })
	return slices.Collect(maps.Keys(d.byKey))
}
