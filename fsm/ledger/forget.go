package ledger

import "tocsin/fsm/model"

// Forget returns e without the alerts that are gone, so that the entry of a group that is never quiet does
// not grow forever (I29). Must loses them only if the entry is unused; otherwise its next notification
// will omit them.
//
// No node has a message due for such alerts, so the revision and the time of the last change stay the same.
func Forget(e model.Entry, gone model.AlertSet, isUnused bool) (after model.Entry, changed bool) {
	listed := e.Maybe.Union(e.Doubt.Alerts)
	if isUnused {
		listed = listed.Union(e.Must)
	}
	gone = listed.Intersect(gone)
	if len(gone) == 0 {
		return e, false
	}
	if isUnused {
		e.Must = e.Must.Minus(gone)
	}
	e.Maybe = e.Maybe.Minus(gone)
	e.Doubt = e.Doubt.Without(gone)
	return Stamped(e, e.Changed), true
}
