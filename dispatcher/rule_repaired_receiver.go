package dispatcher

import (
	"slices"

	"tocsin/fsm/model"
)

// RetryNow makes this node try each waiting message of the integrations once, despite its back-off,
// because they may have been repaired. Their keys have no group. Claims and rate limits still apply.
func (d *Dispatcher) RetryNow(integrations []model.DeliveryKey) {
	run := d.current.Load()
	if run == nil || len(integrations) == 0 {
		return
	}
	// The ledger has no failures from without a quorum, and after a reload the groups may not have
	// ticked yet. So both are asked.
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
