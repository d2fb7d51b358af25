package plan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// findWarnings describes the effects of changes to tocsin.yml, to incident keys and to failing integrations.
func findWarnings(in *Input, before, after *evaluation) []string {
	return slices.Concat(rotationWarnings(in, before, after), escalationWarnings(in, before, after),
		heartbeatWarnings(before, after), limitWarnings(in, before, after), keyWarnings(before, after),
		undeliveredWarnings(in, before, after))
}

// keyWarnings warns of open incidents whose integration gets a different routing key or API key. If
// the new key belongs to another service, those incidents are never resolved. The key may merely
// have been rotated, but there is no way to tell.
func keyWarnings(before, after *evaluation) (all []string) {
	open := make(map[string]int)
	for _, e := range before.ledger.entries {
		isEntryIntegration := func(i *notify.Integration) bool { return i.Identity() == e.Key.Integration }
		old, current := before.integrations(e.Key.Receiver), after.integrations(e.Key.Receiver)
		i, j := slices.IndexFunc(old, isEntryIntegration), slices.IndexFunc(current, isEntryIntegration)
		inBoth := i >= 0 && j >= 0
		if len(e.Must) > 0 && inBoth && (!old[i].SameIncidentKey(current[j]) || mayChangeService(before, after, e.Key)) {
			open[e.Key.Receiver]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(open)) {
		all = append(all, fmt.Sprintf("Incidents of %s that would stay open if its new key or URL belongs to another service: %d",
			name, open[name]))
	}
	return all
}

// mayChangeService reports whether a key file or a global URL gives an incident service another address.
func mayChangeService(before, after *evaluation, key model.DeliveryKey) bool {
	old, current := before.addressOf(key), after.addressOf(key)
	hasNewKey := (old.HasFile || current.HasFile) && old.Digest != current.Digest
	return (hasNewKey || !slices.Equal(old.Service, current.Service)) && after.extensions().ClosesIncidents(key)
}

// escalationWarnings warns of receivers that the change would escalate to immediately. That can
// happen because an escalation delay counts from the first notification, and does not restart with
// a new configuration.
func escalationWarnings(in *Input, before, after *evaluation) (all []string) {
	groups := make(map[string]int)
	for audience, current := range after.audiences { // a route edit changes the groups' keys
		alreadyEscalated := make(map[string]bool)
		for _, old := range before.audiences[audience] {
			for _, to := range before.escalatedTo(in, old) {
				alreadyEscalated[to] = true
			}
		}
		for _, g := range current {
			for _, to := range after.escalatedTo(in, g) {
				if !alreadyEscalated[to] {
					groups[to]++
				}
			}
		}
	}
	for _, to := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, fmt.Sprintf("%s would be notified at once of groups that nobody has acknowledged: %d", to, groups[to]))
	}
	return all
}

// escalatedTo returns the receivers that a group would have been escalated to by now.
func (ev *evaluation) escalatedTo(in *Input, g *group) (to []string) {
	if !escalation.Escalates(ev.stagesOf(g.route.Receiver)) {
		return nil
	}
	p := ev.policy(in, g)
	for _, s := range p.Stages {
		if len(ev.integrations(s.Receiver)) > 0 && p.IsOpen(new(p.Level(&s, g.firing))) {
			to = append(to, s.Receiver)
		}
	}
	return to
}

// heartbeatWarnings warns of new and changed heartbeats that may be reported as lost: those that no
// current alert matches, and those that rely on HTTP requests.
func heartbeatWarnings(before, after *evaluation) (all []string) {
	alerts := slices.Collect(maps.Values(after.alerts))
	for _, h := range after.extensions().Heartbeats {
		isSameHeartbeat := func(o config.Heartbeat) bool { return o.Name == h.Name && o.Matchers.String() == h.Matchers.String() }
		switch {
		case slices.ContainsFunc(before.extensions().Heartbeats, isSameHeartbeat):
		case h.Matchers.Empty():
			all = append(all, fmt.Sprintf("Heartbeat %s would be reported as lost in %s, unless it is called before",
				h.Name, prommodel.Duration(h.After)))
		case !slices.ContainsFunc(alerts, func(a *alert.Alert) bool { return h.Matchers.Match(a.Labels) }):
			all = append(all, fmt.Sprintf("Nothing matches heartbeat %s now: it would be reported as lost in %s",
				h.Name, prommodel.Duration(h.After)))
		}
	}
	return all
}

// limitWarnings warns if a new or changed rate limit would have delayed messages in the last 24
// hours. It may overcount: the history has no labels, so messages that are exempt from the limit
// are counted too.
func limitWarnings(in *Input, before, after *evaluation) (all []string) {
	policies := after.extensions().Receivers
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		limit, old := policies[name].Limit, before.extensions().Receivers[name].Limit
		if limit == nil {
			continue
		}
		unchanged := old != nil && old.Messages == limit.Messages && old.Per == limit.Per
		if unchanged {
			continue
		}
		excess, within := 0, make(map[string][]time.Time)
		for _, d := range slices.Backward(in.Sent(name)) {
			at, to := model.AtMillis(d.At).Time, d.Key.Integration
			within[to] = slices.DeleteFunc(within[to], func(t time.Time) bool { return at.Sub(t) >= limit.Per })
			switch {
			case d.Resolved > 0 || in.Now.Sub(at) > 24*time.Hour:
			case len(within[to]) < limit.Messages:
				within[to] = append(within[to], at)
			default:
				excess++
			}
		}
		if excess > 0 {
			all = append(all, fmt.Sprintf("Messages to %s that were beyond this limit in the last 24 hours: %d", name, excess))
		}
	}
	return all
}
