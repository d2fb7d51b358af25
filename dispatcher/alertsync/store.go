package alertsync

import (
	"iter"
	"time"

	"tocsin/cluster/exchange"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// soon is how near its end an alert must have been for its refresh to be told at
// once: it may be over at a peer before the next round.
const soon = 15 * time.Second

// Store is the alerts' memory as the exchange sees it.
type Store struct {
	alerts *alert.Store
	merge  func([]alert.Alert) alert.PutResult
	now    func() time.Time
}

var _ exchange.Store = (*Store)(nil)

// NewStore returns a Store that reads from alerts and passes the alerts of other nodes to merge.
func NewStore(alerts *alert.Store, merge func([]alert.Alert) alert.PutResult, now func() time.Time) *Store {
	return &Store{alerts: alerts, merge: merge, now: now}
}

// Subscribe has x told of what is posted to this node, until cancel is called.
func (p *Store) Subscribe(x *exchange.Exchange) (cancel func()) {
	return p.alerts.Subscribe(func(changes []alert.Change, from alert.Origin) {
		if from != alert.Merged {
			p.tell(x, changes)
		}
	})
}

// tell passes changes on.
func (p *Store) tell(x *exchange.Exchange, changes []alert.Change) {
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
func (p *Store) Entries() iter.Seq[exchange.Entry] {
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
func (p *Store) State(hash uint64) (exchange.State, bool) {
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
func (p *Store) AppendBody(dst []byte, hash uint64) ([]byte, exchange.State, bool) {
	r, ok := p.alerts.Get(model.AlertHash(hash))
	if !ok {
		return dst, exchange.State{}, false
	}
	a := r.Load()
	out := alert.AppendWire(dst, a)
	return out, stateOf(a), len(out) > len(dst)
}

// Take merges alerts of another node.
func (p *Store) Take(bodies [][]byte) (refused int) {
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
func (p *Store) Move(states []exchange.State) {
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
