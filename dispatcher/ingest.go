package dispatcher

import (
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/heartbeat"
)

// Post stores alerts that a client posted to this node. The alerts are added to their groups and to
// the inhibitor before Post returns. Refreshing a known alert only updates the store.
func (d *Dispatcher) Post(alerts []alert.Alert) alert.PutResult {
	now := d.opts.Now()
	alerts = d.withoutLooped(alerts)
	if len(alerts) > 0 && alerts[0].UpdatedAt != 0 {
		// UpdatedAt is the arrival time of the request, which may have waited in a socket buffer.
		// It is the same for all alerts of one request.
		d.liveness.recordPost(alert.Time(alerts[0].UpdatedAt))
	}
	return d.ingest(d.opts.Store.Put(now, alerts))
}

// Merge stores alerts that come from another node, or that this node saved before a restart.
func (d *Dispatcher) Merge(alerts []alert.Alert) alert.PutResult {
	return d.ingest(d.opts.Store.Merge(d.opts.Now(), alerts))
}

// raise stores an alert that this node generated itself.
func (d *Dispatcher) raise(a alert.Alert) { d.ingest(d.opts.Store.Raise(d.opts.Now(), a)) }

// Heartbeats returns the heartbeat watcher.
func (d *Dispatcher) Heartbeats() *heartbeat.Watcher { return d.heartbeats }

// ingest groups the changed alerts. If a new configRun starts meanwhile, it may have read the store
// before the changes, so ingest applies them to that run too.
func (d *Dispatcher) ingest(res alert.PutResult) alert.PutResult {
	if len(res.Changes) == 0 {
		return res
	}
	d.recordResolved(res.Changes)
	began := time.Now()
	for run := d.current.Load(); run != nil; {
		run.applyChanges(res.Changes)
		latest := d.current.Load()
		if latest == run {
			break
		}
		run = latest
	}
	d.revision.Add(1)
	d.metrics.processing.Observe(time.Since(began).Seconds())
	return res
}
