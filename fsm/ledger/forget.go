package ledger

import "tocsin/fsm/model"

// Forgettable returns the alerts that [Forget] may remove from e. The certainly notified alerts (Must) are included
// only if the entry has long been unused, or its sends are failing. Otherwise they describe a recent notification,
// perhaps one that the partner cluster sent about alerts that this cluster lacks.
func Forgettable(e *model.Entry, isUnused bool) model.AlertSet {
	alerts := e.Maybe.Union(e.Doubt.Alerts)
	if isUnused || e.Attempt > 0 {
		return alerts.Union(e.Must)
	}
	return alerts.Minus(e.Must)
}

// Forget returns e without the alerts in gone, which the leader no longer has. The entry of a group that always fires
// would otherwise grow forever (I29). If no alert is left, the next incident starts without the old failures.
//
// The revision and the time of the last change stay the same, so that Forget neither disturbs a claim nor
// postpones the entry's expiry.
func Forget(e model.Entry, gone model.AlertSet, isUnused bool) (after model.Entry, changed bool) {
	gone = Forgettable(&e, isUnused).Intersect(gone)
	if len(gone) == 0 {
		return e, false
	}
	e.Must = e.Must.Minus(gone)
	e.Maybe = e.Maybe.Minus(gone)
	e.Doubt = e.Doubt.Without(gone)
	if !e.IsOpen() {
		finishResend(&e, &model.Delivery{})
		e.Attempt = 0
		e.NotBefore = 0
		e.TimerStart = 0
	}
	return Stamped(e, e.Changed), true
}
