package dispatcher

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// The history must describe a notification long after its alerts are gone. So the notification's record gets a subject,
// which is a short description of the alerts, and the time at which the last alert resolved.

// recordSubject adds a subject to the record of a message. To keep the history small, it does so only if the message
// has alerts that are new to the receiver, if it omits a notified alert that is now muted, or if it is the first repeat
// of the day. That repeat keeps a long incident described after its first record has been deleted.
func (r *recipient) recordSubject(v *view, dec *decision, alerts []notify.MessageAlert, out *sender.Outgoing) {
	const day = model.Millis(24 * time.Hour / time.Millisecond)
	known := dec.Base.Must
	sameDay := dec.Base.Stamp/day == out.Record.At/day
	omitsKnown := !known.Minus(v.resolved).SubsetOf(out.Firing)
	// After a route edit, dec.Base has the alerts that were notified for the former group, but dec.Entry is still
	// empty.
	knowsAll := len(known) > 0 && len(dec.Entry.Must) > 0 && out.Firing.SubsetOf(known)
	isPlainRepeat := sameDay && !omitsKnown
	if knowsAll && (isPlainRepeat || len(out.Firing) == 0) {
		return
	}
	var described []*alert.Alert
	for _, a := range alerts {
		if !a.Resolved || len(out.Firing) == 0 {
			described = append(described, a.Alert)
		}
	}
	if len(described) == 0 {
		return
	}
	s := NewSubject(r.group.labels, described, known)
	s.First = len(known) == 0 && r.isFirstLine(v) && !r.takesOver(v, &dec.Base)
	for _, h := range v.muted {
		s.Start = min(s.Start, model.MillisOf(alert.Time(v.find(h).alert.StartsAt)))
	}
	out.Record.Subject = s
}

// resolvedAt returns when the last alert of the snapshot resolved, or 0 if the group may still be firing. isCutOff is
// set if this node is cut off from its peers, which may still be receiving an alert that has timed out here.
func (v *view) resolvedAt(isCutOff bool) (last model.Millis) {
	if len(v.firing)+len(v.muted) > 0 || isCutOff && len(v.timedOut) > 0 {
		return 0
	}
	for i := range v.alerts {
		if at, ok := v.alerts[i].alert.ExpiresAt(); ok {
			last = max(last, model.MillisOf(at))
		}
	}
	return min(last, model.MillisOf(v.now))
}

// Limits within model.MaxSubjectBytes. The rest is left for labels.
const (
	maxSubjectTitle = 72
	maxSubjectWhere = 64
	maxSubjectValue = 64
)

// NewSubject describes one or more alerts of a group within model.MaxSubjectBytes. Often only one alert fits, so it
// prefers those that are not in known, the alerts that earlier messages have had and their records have described.
func NewSubject(groupLabels alert.Labels, alerts []*alert.Alert, known model.AlertSet) *model.Subject {
	s := &model.Subject{Start: model.MillisOf(alert.Time(alerts[0].StartsAt))}
	for _, a := range alerts {
		s.Start = min(s.Start, model.MillisOf(alert.Time(a.StartsAt)))
	}
	added := slices.DeleteFunc(slices.Clone(alerts), func(a *alert.Alert) bool { return known.Has(a.Hash) })
	old := slices.DeleteFunc(slices.Clone(alerts), func(a *alert.Alert) bool { return !known.Has(a.Hash) })
	if len(added) == 0 {
		added, old = old, nil
	}
	samples := slices.Concat(append(describe.ByRule(added), describe.ByRule(old)...)...)
	// The title also counts the known alerts of the first sample's alerting rule, to show how far the problem has
	// spread.
	titled := slices.Concat(added,
		slices.DeleteFunc(old, func(a *alert.Alert) bool { return describe.RuleOf(a) != describe.RuleOf(samples[0]) }))
	if title := describe.Title(titled); title != samples[0].Name() {
		s.Title = wording.Truncate(title, maxSubjectTitle)
	}
	where := describe.Place(titled)
	room := maxSubjectWhere
	for i, part := range where {
		if i > 0 && len(part) >= room {
			break
		}
		s.Where = append(s.Where, wording.Truncate(part, room-1))
		room -= 1 + len(s.Where[i])
	}

	shared := describe.SharedLabels(alerts)
	s.Alerts = []model.SubjectAlert{{Hash: samples[0].Hash}}
	room = model.MaxSubjectBytes - s.Size()
	omitted := make(map[string]bool)
	for _, l := range labelsByUsefulness(samples[0].Labels, groupLabels, where.String()) {
		size := len(l.Name) + len(l.Value) + 2
		switch {
		case size > room || len(l.Value) > maxSubjectValue && l.Name != "alertname":
			s.Cut = true
			omitted[l.Name] = true
			continue
		case shared.Get(l.Name) == l.Value:
			s.Shared = append(s.Shared, l.Name, l.Value)
		default:
			s.Alerts[0].Labels = append(s.Alerts[0].Labels, l.Name, l.Value)
		}
		room -= size
	}
	if len(alerts) == 1 {
		kept := alerts[0].Labels.Select(func(name string) bool { return !omitted[name] })
		if !s.Cut || slices.Equal(where, describe.Place([]*alert.Alert{{Labels: kept}})) {
			s.Where = nil
		}
	}
	for _, a := range samples[1:] {
		next := model.SubjectAlert{Hash: a.Hash}
		for name, value := range a.Labels.Except(shared) {
			next.Labels = append(next.Labels, name, value)
		}
		s.Alerts = append(s.Alerts, next)
		if s.Size() > model.MaxSubjectBytes {
			s.Alerts = s.Alerts[:len(s.Alerts)-1]
			break
		}
	}
	return s
}

// labelsByUsefulness returns the labels that are not group labels, the most useful first: the name and
// the severity, then those that say where the alert is, and then the shortest.
func labelsByUsefulness(ls, groupLabels alert.Labels, where string) (out []model.Pair) {
	inKey := groupLabels.Map()
	for name, value := range ls.All() {
		if _, ok := inKey[name]; !ok {
			out = append(out, model.Pair{Name: name, Value: value})
		}
	}
	rank := func(l model.Pair) int {
		switch {
		case describe.IsGenericLabel(l.Name):
			return 0
		case l.Name == "instance" || strings.Contains(where, l.Value):
			return 1
		default:
			return len(l.Name) + len(l.Value)
		}
	}
	slices.SortStableFunc(out, func(a, b model.Pair) int { return cmp.Compare(rank(a), rank(b)) })
	return out
}
