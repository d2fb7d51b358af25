package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// evaluation is the result of routing the current alerts with one configuration.
type evaluation struct {
	config *config.Config
	// alerts holds the firing alerts, and places their destinations in the order of the routes.
	alerts map[model.AlertHash]*alert.Alert
	places map[model.AlertHash][]Place
	groups map[groupKey]*group
	// audiences indexes the same groups by receiver and labels.
	audiences map[dispatcher.Audience][]*group
}

// groupKey identifies a group within one configuration.
type groupKey struct{ receiver, ledger string }

// group is a set of firing alerts that are notified together.
type group struct {
	route         *route.Route
	ledgerKey     string
	audience      dispatcher.Audience
	firing, muted model.AlertSet
	example       *alert.Alert // one of firing
	// unacked is set if an alert in firing is not acknowledged.
	unacked bool
}

// evaluate routes the records with c. A nil c has no routes.
func evaluate(in *Input, c *config.Config, records []*alert.Record) (*evaluation, error) {
	ev := &evaluation{
		config: c,
		alerts: make(map[model.AlertHash]*alert.Alert),
		places: make(map[model.AlertHash][]Place),
		groups: make(map[groupKey]*group),

		audiences: make(map[dispatcher.Audience][]*group),
	}
	if c == nil {
		return ev, nil
	}
	inhibitor, err := inhibit.New(c.InhibitRules)
	if err != nil {
		return nil, fmt.Errorf("compile the inhibition rules: %w", err)
	}
	for _, r := range records {
		inhibitor.Observe(r)
	}
	ev.routeAlerts(in, inhibitor, records)
	return ev, nil
}

// routeAlerts assigns the firing records to their places and groups.
func (ev *evaluation) routeAlerts(in *Input, inhibitor *inhibit.Inhibitor, records []*alert.Record) {
	intervalReasons := make(map[*route.Route]string)
	sets := make(map[*group]*hashes)
	for _, r := range records {
		a := r.Load()
		if a.Resolved(in.Now) {
			continue
		}
		ev.alerts[a.Hash] = a
		_, inhibited := inhibitor.Inhibits(a, in.Now)
		silenced := in.Silenced(a, in.Now)
		for _, rt := range ev.config.Routes.Match(a.Labels) {
			muted, known := intervalReasons[rt]
			if !known {
				muted = intervalMuteReason(ev.config, rt, in.Now)
				intervalReasons[rt] = muted
			}
			if inhibited {
				muted = "inhibition"
			}
			ev.addPlace(a, rt, muted)
			ev.addToGroup(sets, a, rt, muted != "" || silenced, in.Acked(a, in.Now))
		}
	}
	for g, s := range sets {
		g.firing, g.muted = model.NewAlertSet(s.firing...), model.NewAlertSet(s.muted...)
	}
}

// hashes collects the sets of a group.
type hashes struct{ firing, muted []model.AlertHash }

func (ev *evaluation) addPlace(a *alert.Alert, r *route.Route, muted string) {
	ev.places[a.Hash] = append(ev.places[a.Hash], Place{
		Receiver: r.Receiver, Group: r.GroupKey(r.GroupLabels(a.Labels)), Muted: muted,
	})
}

// addToGroup adds an alert to its group on route r.
func (ev *evaluation) addToGroup(sets map[*group]*hashes, a *alert.Alert, r *route.Route, muted, acked bool) {
	key := groupKey{r.Receiver, r.LedgerKey(r.GroupLabels(a.Labels))}
	g := ev.groups[key]
	if g == nil {
		g = &group{route: r, ledgerKey: key.ledger, audience: dispatcher.Audience{Receiver: r.Receiver, Labels: r.GroupHash(a.Labels)}}
		ev.audiences[g.audience] = append(ev.audiences[g.audience], g)
		ev.groups[key] = g
		sets[g] = &hashes{}
	}
	s := sets[g]
	if muted {
		s.muted = append(s.muted, a.Hash)
		return
	}
	s.firing = append(s.firing, a.Hash)
	g.unacked = g.unacked || !acked
	if g.example == nil || alert.CompareLabels(a.Labels, g.example.Labels) < 0 {
		g.example = a
	}
}

// intervalMuteReason returns Alertmanager's name for the reason why the time intervals of r mute
// it, or "".
func intervalMuteReason(c *config.Config, r *route.Route, now time.Time) string {
	if len(r.ActiveTimeIntervals) > 0 {
		if active, _, err := c.Intervals.Mutes(r.ActiveTimeIntervals, now); err == nil && !active {
			return "active_time_interval"
		}
	}
	if len(r.MuteTimeIntervals) > 0 {
		if muted, _, err := c.Intervals.Mutes(r.MuteTimeIntervals, now); err == nil && muted {
			return "mute_time_interval"
		}
	}
	return ""
}

// findNotifications returns the notifications that the change would cause, sorted by key.
func findNotifications(in *Input, before, after *evaluation) []Notification {
	var out []Notification
	open := make(openEntries)
	for e := range in.Entries {
		if len(e.Must) > 0 {
			to := dispatcher.AudienceOf(e.Key)
			open[to] = append(open[to], e)
		}
	}
	for key, g := range after.groups {
		for _, i := range after.integrations(key.receiver) {
			full := model.DeliveryKey{Group: key.ledger, Receiver: key.receiver, Integration: i.Identity()}
			reason := dueReason(in, g, i, after.knownEntry(in, open, g, full))
			if reason == model.ReasonNone || before.isDueAnyway(in, open, g, full, i) {
				continue
			}
			out = append(out, Notification{Key: full, Reason: reason, Firing: len(g.firing), Example: g.example.Labels})
		}
	}
	slices.SortFunc(out, func(a, b Notification) int { return a.Key.Compare(b.Key) })
	return out
}

// dueReason returns why a notification of the group would be due for an integration now.
func dueReason(in *Input, g *group, i *notify.Integration, entry *model.Entry) model.Reason {
	if len(g.firing) == 0 {
		return model.ReasonNone
	}
	now := model.MillisOf(in.Now)
	return dispatcher.NeedsUpdate(entry, dispatcher.Situation{
		Firing: g.firing, Muted: g.muted, SendResolved: i.SendResolved(), Acked: !g.unacked,
		Repeat: g.route.RepeatInterval, Tick: now, Now: now,
	})
}

// openEntries indexes the ledger entries with alerts that were certainly notified as firing.
type openEntries map[dispatcher.Audience][]*model.Entry

// knownEntry returns what the integration of key knows about a group, under any ledger key.
func (ev *evaluation) knownEntry(in *Input, open openEntries, g *group, key model.DeliveryKey) *model.Entry {
	var known model.Entry
	if e, ok := in.Entry(key); ok {
		known = *e
	}
	for _, former := range open[g.audience] {
		if former.Key == key || former.Key.Receiver != key.Receiver || former.Key.Integration != key.Integration {
			continue
		}
		var alerts []*alert.Alert
		for _, h := range g.firing.Intersect(former.Must) {
			alerts = append(alerts, ev.alerts[h])
		}
		known = dispatcher.Inherit(known, former, ev.config.Routes, alerts)
	}
	return &known
}

// isDueAnyway reports whether the same notification would be sent without the change. ev is the
// evaluation of the old configuration.
func (ev *evaluation) isDueAnyway(in *Input, open openEntries, g *group, key model.DeliveryKey, i *notify.Integration) bool {
	return ev.hasIntegration(key.Receiver, key.Integration) && slices.ContainsFunc(ev.audiences[g.audience], func(old *group) bool {
		key.Group = old.ledgerKey
		return g.firing.SubsetOf(old.firing) && dueReason(in, old, i, ev.knownEntry(in, open, old, key)) != model.ReasonNone
	})
}

// findMissedResolved returns the integrations that were notified of alerts that still fire, and
// would never get the resolved notification, sorted by key.
func findMissedResolved(in *Input, before, after *evaluation) []MissedResolved {
	var out []MissedResolved
	for e := range in.Entries {
		// Forwarded alerts expire at the target.
		if !e.IsOpen() || notify.IsForward(e.Key.Integration) {
			continue
		}
		if lost := before.resolvable(e).Minus(after.resolvable(e)); len(lost) > 0 {
			out = append(out, MissedResolved{Key: e.Key, Alerts: len(lost), Example: before.alerts[lost[0]].Labels})
		}
	}
	slices.SortFunc(out, func(a, b MissedResolved) int { return a.Key.Compare(b.Key) })
	return out
}

// resolvable returns the firing alerts of an entry for which its receiver would get a resolved
// notification.
func (ev *evaluation) resolvable(e *model.Entry) model.AlertSet {
	open := e.Must.Union(e.Maybe)
	if ev.config != nil && ev.extensions().ResolvesMuted(e.Key) && closesIncident(ev.config.Integrations(e.Key.Receiver), e.Key) {
		return slices.DeleteFunc(slices.Clone(open), func(h model.AlertHash) bool { return ev.alerts[h] == nil })
	}
	if !ev.getsResolved(e.Key) {
		return nil
	}
	var kept model.AlertSet
	for _, g := range ev.audiences[dispatcher.AudienceOf(e.Key)] {
		kept = kept.Union(open.Intersect(g.firing.Union(g.muted)))
	}
	return kept
}

func (ev *evaluation) integrations(receiver string) []*notify.Integration {
	if ev.config == nil || ev.config.Receivers[receiver] == nil {
		return nil
	}
	return ev.config.Receivers[receiver].Integrations
}

func (ev *evaluation) hasIntegration(receiver, identity string) bool {
	return slices.ContainsFunc(ev.integrations(receiver), func(i *notify.Integration) bool { return i.Identity() == identity })
}

// getsResolved reports whether the integration exists and wants resolved notifications.
func (ev *evaluation) getsResolved(key model.DeliveryKey) bool {
	if first, _ := key.Routed(); first != key.Receiver {
		stages := dispatcher.Stages(ev.extensions().Receivers, first)
		if !slices.ContainsFunc(stages, func(s dispatcher.Stage) bool { return s.Receiver == key.Receiver }) {
			return false
		}
	}
	return sendsResolved(ev.integrations(key.Receiver), key)
}

// closesIncident reports whether an incident under key is certain to be resolved: by its
// integration, or because that integration has only gained a twin, which extends its identity.
func closesIncident(all []*notify.Integration, key model.DeliveryKey) bool {
	return sendsResolved(all, key) || slices.ContainsFunc(all, func(i *notify.Integration) bool {
		return strings.HasPrefix(i.Identity(), key.Integration+"-") && i.SendResolved()
	})
}

func sendsResolved(all []*notify.Integration, key model.DeliveryKey) bool {
	return slices.ContainsFunc(all, func(i *notify.Integration) bool {
		return i.Identity() == key.Integration && i.SendResolved()
	})
}

// findWarnings describes the effects of changes to tocsin.yml and to incident keys.
func findWarnings(in *Input, before, after *evaluation) []string {
	return slices.Concat(escalationWarnings(in, before, after), heartbeatWarnings(before, after), limitWarnings(in, before, after), keyWarnings(in, before, after))
}

// keyWarnings warns of open incidents whose integration gets another routing key or API key. A
// rotated key cannot be distinguished from the key of another service.
func keyWarnings(in *Input, before, after *evaluation) (all []string) {
	open := make(map[string]int)
	for e := range in.Entries {
		is := func(i *notify.Integration) bool { return i.Identity() == e.Key.Integration }
		old, now := before.integrations(e.Key.Receiver), after.integrations(e.Key.Receiver)
		if i, j := slices.IndexFunc(old, is), slices.IndexFunc(now, is); len(e.Must) > 0 && i >= 0 && j >= 0 && !old[i].SameIncidentKey(now[j]) {
			open[e.Key.Receiver]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(open)) {
		all = append(all, fmt.Sprintf("Incidents of %s that would stay open if its new key belongs to another service: %d", name, open[name]))
	}
	return all
}

func (ev *evaluation) extensions() config.Extensions {
	if ev.config == nil {
		return config.Extensions{}
	}
	return ev.config.Extensions
}

// escalationWarnings warns of receivers that would be notified at once, because escalation timers
// do not restart with a new configuration.
func escalationWarnings(in *Input, before, after *evaluation) (all []string) {
	groups := make(map[string]int)
	for key := range after.groups {
		was := before.escalatedTo(in, key)
		for _, to := range after.escalatedTo(in, key) {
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

// escalatedTo returns the receivers that a group would have been escalated to by now.
func (ev *evaluation) escalatedTo(in *Input, key groupKey) (to []string) {
	g, stages := ev.groups[key], dispatcher.Stages(ev.extensions().Receivers, key.receiver)
	if g == nil || len(stages) == 0 {
		return nil
	}
	var entries []model.Entry
	for _, i := range ev.integrations(key.receiver) {
		if e, ok := in.Entry(model.DeliveryKey{Group: key.ledger, Receiver: key.receiver, Integration: i.Identity()}); ok {
			entries = append(entries, *e)
		}
	}
	var waited time.Duration
	for _, h := range g.firing {
		if since := dispatcher.FirstNotified(entries, ev.alerts[h]); !since.IsZero() && !in.Acked(ev.alerts[h], in.Now) {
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

// heartbeatWarnings warns of new and changed heartbeats that nothing would keep alive.
func heartbeatWarnings(before, after *evaluation) (all []string) {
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

// limitWarnings counts the messages of the last day that exceeded a new or changed limit. The
// history has no labels, so exempt alerts are counted too.
func limitWarnings(in *Input, before, after *evaluation) (all []string) {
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
