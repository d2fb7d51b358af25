package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/exchange"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/store"
)

// keepAlerts takes in the alerts that an earlier process has saved, and has
// those of this one saved from now on. It comes before anything is heard from
// peers or sources, and before the first group is formed, so that inhibition
// holds from the first flush.
//
// Groups and their timers are not saved: a restart needs nothing of them that is
// not known otherwise. What was told, and when, is in the ledger, which lets
// nobody tell a group again before its group interval is over, whatever the
// nodes' timers say. A group with an alert that is older than the group wait is
// looked at at once, as in Alertmanager: what it has to tell that was not told,
// such as an end that came meanwhile, is told then, or when the ledger allows.
// From then on it is looked at every group interval. So a new alert of an old
// group is told no earlier than the ledger allows, and when it does at the
// latest.
func (n *Node) keepAlerts() (*alertSaver, error) {
	path := filepath.Join(n.opts.Settings.DataDir, alertsFile)
	file, err := recovered(n, path, func() (*store.AlertLog, error) { return store.OpenAlertLog(path, store.Options{}) })
	if err != nil {
		return nil, asDataError(err)
	}
	s := newAlertSaver(file, n.alerts, n.cluster.Now, n.opts.Logger, n.opts.Registerer)
	s.load(n.dispatch.Merge)
	cancel := n.alerts.Subscribe(s.changed)
	n.background("saving of alerts", closeFile, func(ctx context.Context) error {
		defer cancel()
		s.run(ctx)
		return nil
	})
	return s, nil
}

// The first byte of a saved alert; behind it is the wire form.
const (
	savedAlert = 0
	// savedOver: its time had run out.
	savedOver = 1
)

var errSavedAlert = errors.New("not a saved alert")

// appendSaved writes the alert behind dst as it is saved at now. It writes nothing if
// it is too large to be saved.
func appendSaved(dst []byte, a *alert.Alert, now time.Time) []byte {
	var flags byte = savedAlert
	if a.TimedOut(now) {
		flags = savedOver
	}
	start := len(dst)
	dst = append(dst, flags)
	dst = alert.AppendWire(dst, a)
	if len(dst) == start+1 {
		return dst[:start]
	}
	return dst
}

// readSaved is the saved alert as it is for a process that starts at now.
func readSaved(r store.Record, now time.Time) (alert.Alert, error) {
	if len(r.Body) == 0 || r.Body[0] > savedOver {
		return alert.Alert{}, fmt.Errorf("%w: its first byte", errSavedAlert)
	}
	a, err := alert.ReadWire(r.Body[1:])
	if err != nil {
		return alert.Alert{}, err
	}
	if uint64(a.Hash) != r.Key && a.Labels.ImportedHash() != model.ImportedHash(r.Key) {
		return alert.Alert{}, fmt.Errorf("%w: it is under the hash of another", errSavedAlert)
	}
	return alert.Restore(a, now, r.Body[0] == savedOver), nil
}

// loadBatch is how many alerts are taken in at once.
const loadBatch = 1024

// load takes in what is in the file. Records that cannot be read are left out
// and leave the file: sources and peers have them better.
func (s *alertSaver) load(merge func([]alert.Alert) alert.PutResult) {
	began, now := time.Now(), s.now()
	var loaded, kept, bad int
	var first error
	batch := make([]alert.Alert, 0, loadBatch)
	err := s.file.Read(func(r store.Record) {
		a, err := readSaved(r, now)
		if err != nil {
			bad++
			first = cmp.Or(first, err)
			s.put(model.AlertHash(r.Key))
			return
		}
		if uint64(a.Hash) != r.Key { // an earlier version saved it under Alertmanager's hash
			s.all = true
			s.wake()
		}
		if a.Kept(now) {
			kept++
		}
		loaded++
		if batch = append(batch, a); len(batch) == loadBatch {
			merge(batch)
			batch = batch[:0]
		}
	})
	merge(batch)
	s.metrics.loaded.Set(float64(loaded))
	switch {
	case err != nil:
		s.log.Error("saved alerts cannot be read; sources and peers have to give them again", "loaded", loaded, "err", err)
	case bad > 0:
		s.log.Error("some saved alerts cannot be read and are dropped; sources and peers have to give them again", "loaded", loaded, "dropped", bad, "err", first)
		s.wake()
	case loaded > 0:
		s.log.Info("alerts were loaded", "count", loaded, "sources_have_to_speak", kept, "took", time.Since(began))
	}
}

// saverMetrics say how the saving of alerts goes.
type saverMetrics struct {
	loaded, last  prometheus.Gauge
	saved, failed prometheus.Counter
}

func newSaverMetrics(s *alertSaver, reg prometheus.Registerer) saverMetrics {
	m := saverMetrics{
		loaded: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_saved_alerts_loaded", Help: "Alerts that were loaded from their file at the start.",
		}),
		last: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "tocsin_alerts_last_saved_timestamp_seconds", Help: "When alerts were last written to their file.",
		}),
		saved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alerts_saved_total", Help: "Records of alerts that were written to their file or dropped from it.",
		}),
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_saves_failed_total", Help: "Writes of alerts to their file that failed; they are tried again.",
		}),
	}
	if reg != nil {
		reg.MustRegister(m.loaded, m.last, m.saved, m.failed, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "tocsin_alerts_unsaved", Help: "Alerts that wait to be written to their file.",
		}, func() float64 { return float64(s.pending()) }))
	}
	return m
}

// soon is how near its end an alert must have been for its refresh to be told at
// once: it may be over at a peer before the next round.
const soon = 15 * time.Second

// alertPort is the alerts' memory as the exchange sees it.
type alertPort struct {
	alerts *alert.Store
	merge  func([]alert.Alert) alert.PutResult
	now    func() time.Time
}

var _ exchange.Store = (*alertPort)(nil)

// listen has x told of what is posted to this node, until cancel is called.
func (p *alertPort) listen(x *exchange.Exchange) (cancel func()) {
	return p.alerts.Subscribe(func(changes []alert.Change, from alert.Origin) {
		if from != alert.Merged {
			p.tell(x, changes)
		}
	})
}

// tell passes changes on.
func (p *alertPort) tell(x *exchange.Exchange, changes []alert.Change) {
	var transitions []uint64
	refreshes := make([]uint64, 0, 256) // as many as Prometheus posts, on the stack
	urgent, near := false, p.now().Add(soon).UnixNano()
	for _, c := range changes {
		if c.Kind != alert.Refreshed {
			transitions = append(transitions, uint64(c.New.Hash))
			continue
		}
		refreshes = append(refreshes, uint64(c.New.Hash))
		urgent = urgent || c.Old.EndsAt != 0 && c.Old.EndsAt < near
	}
	x.Changed(transitions, refreshes, urgent)
}

// Entries are the alerts. Those that are over are offered while a group has
// still to tell their end. Those that a restart keeps over their end are not: a
// peer that does not know them let them go long ago.
func (p *alertPort) Entries() iter.Seq[exchange.Entry] {
	return func(yield func(exchange.Entry) bool) {
		now := p.now()
		for r := range p.alerts.All() {
			a := r.Load()
			offer := !a.Kept(now) && (!a.Resolved(now) || r.Holds() > 0)
			if !yield(exchange.Entry{State: stateOf(a), Offer: offer}) {
				return
			}
		}
	}
}

// State is that of one alert.
func (p *alertPort) State(hash uint64) (exchange.State, bool) {
	r, ok := p.alerts.Get(model.AlertHash(hash))
	if !ok {
		return exchange.State{}, false
	}
	return stateOf(r.Load()), true
}

func stateOf(a *alert.Alert) exchange.State {
	return exchange.State{Hash: uint64(a.Hash), Updated: a.UpdatedAt, Ends: a.EndsAt, Sum: a.Checksum()}
}

// AppendBody writes one alert.
func (p *alertPort) AppendBody(dst []byte, hash uint64) ([]byte, exchange.State, bool) {
	r, ok := p.alerts.Get(model.AlertHash(hash))
	if !ok {
		return dst, exchange.State{}, false
	}
	a := r.Load()
	out := alert.AppendWire(dst, a)
	return out, stateOf(a), len(out) > len(dst)
}

// Take merges alerts of another node.
func (p *alertPort) Take(bodies [][]byte) (refused int) {
	batch := make([]alert.Alert, 0, len(bodies))
	for _, b := range bodies {
		a, err := alert.ReadWire(b)
		if err != nil {
			refused++
			continue
		}
		batch = append(batch, a)
	}
	p.merge(batch)
	return refused
}

// Move merges refreshes of another node.
func (p *alertPort) Move(states []exchange.State) {
	batch := make([]alert.Alert, 0, len(states))
	for _, s := range states {
		r, ok := p.alerts.Get(model.AlertHash(s.Hash))
		if !ok {
			continue
		}
		if a := *r.Load(); a.Checksum() == s.Sum {
			a.UpdatedAt, a.EndsAt = s.Updated, s.Ends
			batch = append(batch, a)
		}
	}
	p.merge(batch)
}
