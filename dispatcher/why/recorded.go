package why

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Recorded tells of a group that this node does not remember, because its alerts were over
// before it started: what the delivery history has of it.
func (t *Teller) Recorded(receiver, group string) Told {
	s := Story{Labels: route.KeyLabels(group), State: StateOver, Receiver: receiver, Group: group}
	s.Steps = t.sent(&sendings{receiver: receiver, group: group})
	s.Notified = slices.ContainsFunc(s.Steps, func(s Step) bool { return s.Kind == Sent })
	t.addNotes(&s)
	return Told{Story: s, Verdict: Verdict{First: "Over", Then: "only the notifications of its group are known"}}
}

// recorded are the groups in the delivery history that such an alert may have been in, the
// last that was notified first. Those that still fire hold other alerts.
func (t *Teller) recorded(ms []*labels.Matcher) []Told {
	last := make(map[model.DeliveryKey]time.Time)
	for e := range t.opts.Entries() {
		var key model.DeliveryKey
		key.Receiver, key.Group = e.Key.Routed()
		if at := model.AtMillis(e.Stamp).Time; !e.Open() && at.After(last[key]) && mayHold(route.KeyLabels(key.Group), ms) {
			last[key] = at
		}
	}
	var keys []model.DeliveryKey
	for key := range last {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b model.DeliveryKey) int {
		return cmp.Or(last[b].Compare(last[a]), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Receiver, b.Receiver))
	})
	out := make([]Told, len(keys))
	for i, key := range keys {
		if i < MaxStories {
			out[i] = t.Recorded(key.Receiver, key.Group)
		}
	}
	return out
}

// mayHold reports whether a group with these labels may have held an alert that all matchers
// match. One of them has to be about a label of the group.
func mayHold(of map[string]string, ms []*labels.Matcher) bool {
	some := false
	for _, m := range ms {
		if value, has := of[m.Name]; has {
			if !m.Matches(value) {
				return false
			}
			some = true
		}
	}
	return some
}
