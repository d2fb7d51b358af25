package dispatcher

import (
	"time"

	"tocsin/fsm/model"
)

// Situation is the state of a group from the perspective of one integration. It is the input of
// NeedsUpdate. Firing, Resolved and Muted are disjoint.
type Situation struct {
	// Firing and Resolved are the alerts that a message would contain.
	Firing, Resolved model.AlertSet
	// Muted holds the alerts that fire but must not be notified now.
	Muted model.AlertSet
	// EndedMuted holds the alerts that resolved while they were muted. They get no notification.
	EndedMuted model.AlertSet
	// StaleView is set if other nodes have notified alerts that are newer than the view. Its
	// resolved alerts then do not end the group.
	StaleView bool
	// SendResolved is set if the integration wants resolved notifications.
	SendResolved bool
	// Acked is set if all alerts in Firing are acknowledged.
	Acked bool
	// Unfinished is set if the last message did not reach all recipients of the receiver.
	Unfinished bool
	// Repeat is the repeat interval. Tick is the time of the group's last tick, and Now is the
	// current time, both on this node's wall clock.
	Repeat    time.Duration
	Tick, Now model.Millis

	// exempt holds the alerts in Resolved that are notified although they are muted.
	exempt model.AlertSet
	// retain tells the group which resolved alerts it must keep for a later tick.
	retain retention
}

// maxClockSkew is how far in the future an entry's timestamp may be before it counts as wrong.
const maxClockSkew = model.Millis(60_000)

// NeedsUpdate returns the reason why a notification is due, or ReasonNone. e records what the
// receiver knows; if e is nil, the receiver knows nothing.
//
// It follows Alertmanager's rules, with e.Must in place of the firing alerts of the last message,
// except that:
//
//   - Alerts in e.Maybe are notified again, whether they fire or are resolved, because the
//     receiver may not know their state.
//   - Muted alerts that still fire do not count as resolved, so the receiver gets no "all
//     resolved" when only the rest of the group has resolved.
//   - Acknowledged alerts are not repeated.
//   - An entry more than a repeat interval in the future counts as old, so a wrong clock cannot
//     delay a repeat forever.
//
// If some recipients missed the last message, it returns ReasonDoubt at a later tick, and the
// message is sent to those recipients only.
func NeedsUpdate(e *model.Entry, s Situation) model.Reason {
	if e == nil {
		e = &model.Entry{}
	}
	if !s.Firing.SubsetOf(e.Must) {
		return reasonForFiring(e)
	}
	if len(s.Firing) == 0 {
		return reasonForEmpty(e, s)
	}
	if s.SendResolved && (s.Resolved.Intersects(e.Maybe) || !s.Resolved.SubsetOf(e.Resolved)) {
		return model.ReasonSomeResolved
	}
	repeat := model.Millis(s.Repeat.Milliseconds())
	if !s.Acked && (e.Stamp < s.Tick-repeat || e.Stamp > s.Now+max(maxClockSkew, repeat)) {
		return model.ReasonRepeat
	}
	if s.Unfinished && e.Stamp < s.Tick {
		return model.ReasonDoubt
	}
	return model.ReasonNone
}

// reasonForFiring returns the reason for a message with new firing alerts. It never returns
// ReasonDoubt, because templates should not have to know about claims. The history shows which
// messages were in doubt.
func reasonForFiring(e *model.Entry) model.Reason {
	if len(e.Must) == 0 {
		return model.ReasonFirst
	}
	return model.ReasonNewAlerts
}

// reasonForEmpty returns the reason for a group without unmuted firing alerts. The entry is closed
// even if the integration wants no resolved notifications, so that the next alert is a first
// notification. Nothing is due if no alert has resolved, or if the view is stale: the next tick
// then has the firing alerts. Alerts that resolved while muted are no reason to repeat resolutions
// that the receiver already has.
func reasonForEmpty(e *model.Entry, s Situation) model.Reason {
	if len(s.Resolved) == 0 || s.StaleView {
		return model.ReasonNone
	}
	open := e.Must.Minus(s.Muted)
	if s.Resolved.SubsetOf(e.Resolved) {
		open = open.Minus(s.EndedMuted)
	}
	if len(open) > 0 || s.Resolved.Intersects(e.Maybe) {
		return model.ReasonAllResolved
	}
	return model.ReasonNone
}

// withoutNewOrRepeated holds back new alerts and repeats, but not the end of a known alert.
func (s Situation) withoutNewOrRepeated(base *model.Entry) Situation {
	added := s.Firing.Minus(base.Must)
	s.Firing, s.Muted, s.Acked = s.Firing.Minus(added), s.Muted.Union(added), true
	return s
}
