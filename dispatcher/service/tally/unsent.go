package tally

import (
	"slices"

	"tocsin/fsm/model"
)

// Unsent is a failed notification that no later one has made up for. If an edit replaces its integration, the
// successor gets only the alerts that still fire.
type Unsent struct {
	Key model.DeliveryKey
	// Firing counts the alerts that it had as firing. HasEnded is set if some of its alerts are known to have ended.
	Firing   int
	HasEnded bool

	at model.Millis
}

// unsentLog holds the Unsent notifications by their key without its integration.
type unsentLog map[model.DeliveryKey][]Unsent

// add records the next delivery.
func (l unsentLog) add(d *model.Delivery) {
	key := d.Key
	key.Integration = ""
	isSent := d.Outcome == model.OutcomeSent
	rest := slices.DeleteFunc(l[key], func(u Unsent) bool {
		stillFires := isSent && !u.HasEnded && int(d.Firing) >= u.Firing
		return u.at <= d.At && (u.Key == d.Key || stillFires)
	})
	if d.Outcome == model.OutcomeFailed {
		rest = append(rest, Unsent{Key: d.Key, Firing: int(d.Firing), HasEnded: d.Resolved > 0 || d.Ended != 0, at: d.At})
	}
	l.set(key, rest)
}

func (l unsentLog) set(key model.DeliveryKey, all []Unsent) {
	if len(all) == 0 {
		delete(l, key)
	} else {
		l[key] = all
	}
}

// trim forgets the failures before since.
func (l unsentLog) trim(since model.Millis) {
	for key, all := range l {
		l.set(key, slices.DeleteFunc(all, func(u Unsent) bool { return u.at < since }))
	}
}

// list returns a copy of all entries, in any order.
func (l unsentLog) list() (all []Unsent) {
	for _, some := range l {
		all = append(all, some...)
	}
	return all
}
