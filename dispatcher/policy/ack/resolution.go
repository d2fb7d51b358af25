package ack

import (
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// An acknowledgement must not cover an alert's next firing. startsAt cannot always tell the two firings apart: an alert
// that has timed out, or was resolved by hand, returns with its old startsAt. So the resolution is recorded (I22).
//
// The acknowledgement itself is not changed, because its copies must merge in any order. The alert's resolution is
// stored as a second acknowledgement, which is never active. Its ID begins with that of the first, and At is the time
// by which its alerts had resolved. It has the same Until, so that it is stored for as long as the first.

const (
	// EndedByAlert is the EndedBy of an acknowledgement that has ended because its alert resolved.
	EndedByAlert = "resolved"
	idSeparator  = "-"
)

// Covers reports whether x, which must come from an Index, acknowledges the alert at the given time.
func Covers(x *model.Ack, a *alert.Alert, now model.Millis) bool {
	return x.Alerts.Has(a.Hash) && startMillis(a) <= x.Newest && For(x, a).IsActive(now)
}

// For returns x as it applies to one of its alerts: as ended, if the alert has fired again after its recorded
// resolution. The resolved alert itself still counts as acknowledged, so that it is not belatedly notified as firing.
func For(x *model.Ack, a *alert.Alert) *model.Ack {
	if at, ok := x.ResolvedAt(a.Hash); !ok || a.Resolved((at + 1).Time()) {
		return x
	}
	return AfterResolution(x, a.Hash)
}

// AfterResolution returns a copy of x that ends at the alert's recorded resolution, or x if there was none in time.
func AfterResolution(x *model.Ack, h model.AlertHash) *model.Ack {
	at, ok := x.ResolvedAt(h)
	if !ok || at >= x.Until {
		return x
	}
	ended := *x
	ended.Until, ended.EndedBy = at, EndedByAlert
	return &ended
}

// NeedsResolution reports whether an acknowledgement of the alert was active when the alert resolved, at the given
// time, and has no record of that yet.
func (ix *Index) NeedsResolution(h model.AlertHash, resolvedAt model.Millis) bool {
	return slices.ContainsFunc(ix.current().byAlert[h], func(x *model.Ack) bool { return needsResolution(x, h, resolvedAt) })
}

// needsResolution ignores a resolution from before the acknowledgement, which a node that was away may still have.
func needsResolution(x *model.Ack, h model.AlertHash, resolvedAt model.Millis) bool {
	_, isRecorded := x.ResolvedAt(h)
	return !isRecorded && x.At <= resolvedAt && x.IsActive(resolvedAt)
}

// ResolutionRecords returns the records to store for alerts that have resolved at the given times, one for each
// acknowledgement that needs one.
func (ix *Index) ResolutionRecords(resolvedAt map[model.AlertHash]model.Millis) (records []*model.Ack) {
	snap, byID := ix.current(), make(map[string]*model.Ack)
	for _, h := range slices.Sorted(maps.Keys(resolvedAt)) {
		for _, x := range snap.byAlert[h] {
			if !needsResolution(x, h, resolvedAt[h]) {
				continue
			}
			record := byID[x.ID]
			if record == nil {
				record = &model.Ack{ID: x.ID + idSeparator + NewID(), By: x.By, Until: x.Until, Teams: x.Teams, EndedBy: EndedByAlert}
				byID[x.ID] = record
				records = append(records, record)
			}
			record.At = max(record.At, resolvedAt[h])
			record.Alerts = append(record.Alerts, h)
		}
	}
	return records
}

// resolvedAlerts has the time at which each acknowledged alert resolved, by the ID of the acknowledgement.
type resolvedAlerts map[string]map[model.AlertHash]model.Millis

// add reports whether a stored acknowledgement is really a resolution, and adds it if so. stamp is when it was stored.
func (all resolvedAlerts) add(record *model.Ack, stamp model.Millis) bool {
	id, _, ok := strings.Cut(record.ID, idSeparator)
	if !ok || record.EndedBy != EndedByAlert {
		return false
	}
	at := record.At
	if stamp != 0 {
		at = min(at, stamp) // the clock that stamped the alert may have been ahead
	}
	if all[id] == nil {
		all[id] = make(map[model.AlertHash]model.Millis)
	}
	for _, h := range record.Alerts {
		if earlier, ok := all[id][h]; !ok || at < earlier {
			all[id][h] = at
		}
	}
	return true
}
