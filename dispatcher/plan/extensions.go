package plan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// warnings says what the changes to tocsin.yml would do.
func warnings(in *Input, before, after *evaluation) []string {
	return slices.Concat(escalations(in, before, after), heartbeats(before, after), limits(in, before, after))
}

func (p *evaluation) extensions() config.Extensions {
	if p.config == nil {
		return config.Extensions{}
	}
	return p.config.Extensions
}

// escalations warns of receivers that would be notified at once: the count towards an
// escalation does not begin with the configuration.
func escalations(in *Input, before, after *evaluation) (all []string) {
	groups := make(map[string]int)
	for key := range after.groups {
		was := before.escalated(in, key)
		for _, to := range after.escalated(in, key) {
			if !slices.Contains(was, to) {
				groups[to]++
			}
		}
	}
	for _, to := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, fmt.Sprintf("%s would be notified at once of groups that nobody has acknowledged: %d", to, groups[to]))
	}
	return all
}

// escalated returns the receivers that a group would have been escalated to by now.
func (p *evaluation) escalated(in *Input, key groupKey) (to []string) {
	g, stages := p.groups[key], dispatcher.Stages(p.extensions().Receivers, key.receiver)
	if g == nil || len(stages) == 0 {
		return nil
	}
	var entries []model.Entry
	for _, i := range p.integrations(key.receiver) {
		if e, ok := in.Entry(model.DeliveryKey{Group: key.ledger, Receiver: key.receiver, Integration: i.Identity()}); ok {
			entries = append(entries, *e)
		}
	}
	var waited time.Duration
	for _, h := range g.firing {
		if since := dispatcher.FirstNotified(entries, p.alerts[h]); !since.IsZero() && !in.Acked(p.alerts[h], in.Now) {
			waited = max(waited, in.Now.Sub(since))
		}
	}
	for _, s := range stages {
		if slices.ContainsFunc(s.Triggers, func(t dispatcher.Trigger) bool { return !t.Fallback && t.After <= waited }) {
			to = append(to, s.Receiver)
		}
	}
	return to
}

// heartbeats warns of new and changed heartbeats that nothing would keep alive.
func heartbeats(before, after *evaluation) (all []string) {
	alerts := slices.Collect(maps.Values(after.alerts))
	for _, h := range after.extensions().Heartbeats {
		same := func(o config.Heartbeat) bool { return o.Name == h.Name && o.Matchers.String() == h.Matchers.String() }
		switch {
		case slices.ContainsFunc(before.extensions().Heartbeats, same):
		case h.Matchers.Empty():
			all = append(all, fmt.Sprintf("Heartbeat %s would page in %s, unless it is called before", h.Name, prommodel.Duration(h.After)))
		case !slices.ContainsFunc(alerts, func(a *alert.Alert) bool { return h.Matchers.Match(a.Labels) }):
			all = append(all, fmt.Sprintf("Nothing matches heartbeat %s now: it would page in %s", h.Name, prommodel.Duration(h.After)))
		}
	}
	return all
}

// limits says how many messages of the last day were beyond a new or changed limit. The history
// has no labels, so those that never wait are among them.
func limits(in *Input, before, after *evaluation) (all []string) {
	policies := after.extensions().Receivers
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		limit, old := policies[name].Limit, before.extensions().Receivers[name].Limit
		if limit == nil || old != nil && old.Messages == limit.Messages && old.Per == limit.Per {
			continue
		}
		over, within := 0, make(map[string][]time.Time)
		for _, d := range slices.Backward(in.Sent(name)) {
			at, to := model.AtMillis(d.At).Time, d.Key.Integration
			within[to] = slices.DeleteFunc(within[to], func(t time.Time) bool { return at.Sub(t) >= limit.Per })
			switch {
			case d.Resolved > 0 || in.Now.Sub(at) > 24*time.Hour:
			case len(within[to]) < limit.Messages:
				within[to] = append(within[to], at)
			default:
				over++
			}
		}
		if over > 0 {
			all = append(all, fmt.Sprintf("Messages to %s that were beyond this limit in the last 24 hours: %d", name, over))
		}
	}
	return all
}
