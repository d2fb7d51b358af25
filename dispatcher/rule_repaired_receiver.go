package dispatcher

import (
	"slices"

	"tocsin/fsm/model"
)

// PagerDuty's key file is wrong, so the page for DiskFull is rejected at 10:00. Somebody corrects the file at 10:02.
//
// Without this rule, the page would wait for its back-off, which is a whole group interval after such an error.
//
// So a node calls RetryNow when a secret file changes, or when a test of the receiver succeeds.

// RetryNow makes this node try each waiting message of the integrations once, despite its back-off. The keys name a
// receiver and an integration, but no group. Claims and rate limits still apply.
func (d *Dispatcher) RetryNow(integrations []model.DeliveryKey) {
	run := d.current.Load()
	if run == nil || len(integrations) == 0 {
		return
	}
	// Both the deliveries and the ledger are needed. The ledger lacks the attempts that failed without a quorum, and
	// after a reload the groups may not have ticked yet.
	waiting := run.watchers.keys()
	for e := range d.opts.Entries() {
		if e.Attempt > 0 || e.Claim != nil {
			waiting[e.Key] = true
		}
	}
	var keys []model.DeliveryKey
	for key := range waiting {
		if slices.Contains(integrations, model.DeliveryKey{Receiver: key.Receiver, Integration: key.Integration}) {
			keys = append(keys, key)
		}
	}
	d.sending.RetryEarly(keys, func(key model.DeliveryKey) bool { return waiting[key] })
	d.onEntriesChanged(keys)
}
