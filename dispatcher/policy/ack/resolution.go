package ack

import (
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// A later start does not always tell the next firing from the acknowledged one: an alert that has timed out, or
// was resolved by hand, returns with its old start. So the end of an acknowledged alert is recorded (I22).
//
// The acknowledgement is not changed, because its copies must merge in any order. The end is a record of
// the same kind, which is over from the start. Its ID begins with that of the acknowledgement, and At is the
// time by which its alerts had resolved. Until keeps it in the state for as long as the acknowledgement.

const (
	// EndedByAlert is the EndedBy of an acknowledgement that has ended because its alert resolved.
	EndedByAlert = "resolved"
	idSeparator  = "-"
)

// Covers reports whether x, which must come from an Index, acknowledges the alert at the given time.
func Covers(x *model.Ack, a *alert.Alert, now model.Millis) bool {
	return x.Alerts.Has(a.Hash) && startMillis(a) <= x.Newest && For(x, a).IsActive(now)
}

// For returns x as it applies to one of its alerts: ended, if the alert has fired after a recorded end. That
// end itself still counts as acknowledged, so that it is not notified as firing.
func For(x *model.Ack, a *alert.Alert) *model.Ack {
	if at, ok := x.ResolvedAt(a.Hash); !ok || a.Resolved((at + 1).Time()) {
		return x
	}
	return AfterResolution(x, a.Hash)
}

// AfterResolution returns x with the Until and EndedBy that the alert's recorded end gives it, if there is one.
func AfterResolution(x *model.Ack, h model.AlertHash) *model.Ack {
	at, ok := x.ResolvedAt(h)
	if !ok || at >= x.Until {
		return x
	}
	ended := *x
	ended.Until, ended.EndedBy = at, EndedByAlert
	return &ended
}

// NeedsResolution reports whether the alert has an acknowledgement that its end at the given time must end.
func (ix *Index) NeedsResolution(h model.AlertHash, end model.Millis) bool {
	return slices.ContainsFunc(ix.current().byAlert[h], func(x *model.Ack) bool { return needsResolution(x, h, end) })
}

// needsResolution is false for an acknowledgement that was made after the end, which a returning node may still have.
func needsResolution(x *model.Ack, h model.AlertHash, end model.Millis) bool {
	_, isRecorded := x.ResolvedAt(h)
	return !isRecorded && x.At <= end && x.IsActive(end)
}

// ResolutionRecords returns the records that are missing for alerts that have ended at the given times, one for each
// acknowledgement.
func (ix *Index) ResolutionRecords(ended map[model.AlertHash]model.Millis) (records []*model.Ack) {
	snap, byID := ix.current(), make(map[string]*model.Ack)
	for _, h := range slices.Sorted(maps.Keys(ended)) {
		for _, x := range snap.byAlert[h] {
			if !needsResolution(x, h, ended[h]) {
				continue
			}
			end := byID[x.ID]
			if end == nil {
				end = &model.Ack{ID: x.ID + idSeparator + NewID(), By: x.By, Until: x.Until, Teams: x.Teams, EndedBy: EndedByAlert}
				byID[x.ID], records = end, append(records, end)
			}
			end.At, end.Alerts = max(end.At, ended[h]), append(end.Alerts, h)
		}
	}
	return records
}

// resolvedAlerts holds the results of Ack.ResolvedAt by the ID of the acknowledgement.
type resolvedAlerts map[string]map[model.AlertHash]model.Millis

// add reports whether a record is the result of Index.ResolutionRecords, and adds it if so. stamp is Record.Stamp.
func (all resolvedAlerts) add(end *model.Ack, stamp model.Millis) bool {
	id, _, ok := strings.Cut(end.ID, idSeparator)
	if !ok || end.EndedBy != EndedByAlert {
		return false
	}
	at := end.At
	if stamp != 0 {
		at = min(at, stamp) // the clock that stamped the alert may have been ahead
	}
	if all[id] == nil {
		all[id] = make(map[model.AlertHash]model.Millis)
	}
	for _, h := range end.Alerts {
		if earlier, ok := all[id][h]; !ok || at < earlier {
			all[id][h] = at
		}
	}
	return true
}
