package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

// Listed says which firing alerts a past message may have had, so that a button in that message affects no others. The
// ledger has only each integration's latest state, so the result is not always exact.
type Listed struct {
	// Known is set if this node has a record of the message, or of a later one. Alerts then includes all alerts of the
	// message that the ledger still has for the receiver.
	Known bool
	// Exact is set if the message was an integration's last one, so that Alerts has no others.
	Exact  bool
	Alerts model.AlertSet
}

// MayInclude reports whether the message may have had the alert.
func (l Listed) MayInclude(h model.AlertHash) bool { return !l.Known || l.Alerts.Has(h) }

// Listed returns the alerts that the group's message to a receiver may have listed. sent is the time of that
// message, rounded down to a second.
func (v *GroupView) Listed(receiver string, sent time.Time) Listed {
	// exact has the alerts of the integrations whose last message this was. possible has all alerts that the entries
	// of the other integrations mention.
	var exact, possible model.AlertSet
	hasChanged := false
	for _, d := range v.group.deliveries {
		if d.key.Receiver != receiver {
			continue
		}
		e := d.knownEntry()
		switch tick := e.Tick().Time().Truncate(time.Second); {
		case e.Stamp == 0 || tick.Before(sent):
			return Listed{} // the message may be one of this integration that is not recorded yet
		case tick.Equal(sent) && len(e.Must) > 0:
			exact = exact.Union(e.Must)
		default: // a later message has replaced the entry, or none of its alerts is still known as firing
			hasChanged = true
			possible = possible.Union(e.Must).Union(e.Maybe).Union(e.Resolved)
		}
	}
	switch {
	case hasChanged:
		return Listed{Known: true, Alerts: possible.Union(exact)}
	case len(exact) > 0:
		return Listed{Known: true, Exact: true, Alerts: exact}
	default: // the group has no such receiver
		return Listed{}
	}
}
