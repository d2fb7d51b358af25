package history

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// hasReceiver reports whether the span was routed to a receiver, or went to it as an escalation, a
// fallback, a rotation or a member of one.
func (s *span) hasReceiver(name string) bool {
	wentThere := func(d *model.Delivery) bool { return d.Key.Receiver == name || d.Rotation == name }
	return slices.ContainsFunc(s.parts(), func(part *span) bool {
		return part.group.receiver == name || slices.ContainsFunc(part.deliveries, wentThere)
	})
}

// hasMatch reports whether an alert of the run is known to match all matchers. If none is, isUnknown
// is set if one may have, because the records lack it or some of its labels.
func (r *Run) hasMatch(ms []*match.Matcher) (has, isUnknown bool) {
	check := func(ls alert.Labels, isWhole func() bool) bool {
		lacksLabel, matches := false, true
		for _, m := range ms {
			value, found := ls.Lookup(m.Name)
			if found && !m.Matches(value) {
				return false
			}
			lacksLabel = lacksLabel || !found
			matches = matches && (found || m.Matches(""))
		}
		if lacksLabel && !isWhole() {
			isUnknown = true
			return false
		}
		return matches
	}
	for i, ls := range r.Alerts {
		if check(ls, func() bool { return ls.Hash() == r.AlertHashes[i] }) {
			return true, false
		}
	}
	if len(r.Alerts) < r.Count && check(r.Labels, func() bool { return false }) {
		return true, false
	}
	return false, isUnknown
}
