package plan

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// evaluation is the result of routing the current alerts with one configuration.
type evaluation struct {
	config *config.Config
	// alerts holds the firing alerts. places holds the destinations of each, in the order of the
	// routes.
	alerts map[model.AlertHash]*alert.Alert
	places map[model.AlertHash][]Place
	groups map[groupKey]*group
	// audiences indexes the same groups by receiver and labels.
	audiences map[regroup.Audience][]*group
	// byAlert narrows an audience down, because thousands of routes can share one.
	byAlert map[audienceAlert][]*group
	// addresses holds the address of each integration. Its keys have no group.
	addresses map[model.DeliveryKey]config.Address
	ledger    *ledger
	// previous is the evaluation of the configuration that this one would replace, or nil.
	previous *evaluation
	// world is nil if config is.
	world *regroup.World
	// stages caches the results of stagesOf.
	stages map[string][]escalation.Stage
}

// groupKey identifies a group within one configuration.
type groupKey struct{ receiver, ledger string }

// audienceAlert is an alert within an audience.
type audienceAlert struct {
	audience regroup.Audience
	hash     model.AlertHash
}

// withAny returns the distinct elements that index has for any of the alerts within an audience.
func withAny[T comparable](index map[audienceAlert][]T, audience regroup.Audience, alerts model.AlertSet) (found []T) {
	seen := make(map[T]bool)
	for _, h := range alerts {
		for _, item := range index[audienceAlert{audience, h}] {
			if !seen[item] {
				seen[item] = true
				found = append(found, item)
			}
		}
	}
	return found
}

// group is a set of firing alerts that are notified together.
type group struct {
	route         *route.Route
	labels        alert.Labels
	ledgerKey     string
	audience      regroup.Audience
	firing, muted model.AlertSet
	example       *alert.Alert // an alert from the firing set
	// unacked is set if any alert in the firing set is unacknowledged.
	unacked bool
	// policy and regrouping cache the results of those methods of evaluation.
	policy     *escalation.Group
	regrouping *regroup.Group
}

// members returns the group's alerts, muted or not.
func (g *group) members() model.AlertSet { return g.firing.Union(g.muted) }

// newEvaluation returns an evaluation without alerts, addresses or a ledger.
func newEvaluation(c *config.Config) *evaluation {
	return &evaluation{
		config: c,
		alerts: make(map[model.AlertHash]*alert.Alert),
		places: make(map[model.AlertHash][]Place),
		groups: make(map[groupKey]*group),

		audiences: make(map[regroup.Audience][]*group),
		byAlert:   make(map[audienceAlert][]*group),
		stages:    make(map[string][]escalation.Stage),
	}
}

// evaluate routes the records with c. A nil c has no routes.
func evaluate(in *Input, c *config.Config, previous *evaluation, records []*alert.Record, l *ledger) (*evaluation, error) {
	ev := newEvaluation(c)
	ev.ledger, ev.previous = l, previous
	if c == nil {
		return ev, nil
	}
	ev.addresses, _ = c.Addresses()
	ev.world = ev.newWorld(in)
	inhibitor, err := inhibit.New(c.InhibitRules)
	if err != nil {
		return nil, err
	}
	ev.routeAlerts(in, inhibitor, records)
	return ev, nil
}

// routeAlerts assigns the firing records to their places and groups.
func (ev *evaluation) routeAlerts(in *Input, inhibitor *inhibit.Inhibitor, records []*alert.Record) {
	for _, r := range records {
		inhibitor.Observe(r)
	}
	intervalReasons := make(map[*route.Route]string)
	sets := make(map[*group]*groupHashes)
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
				muted = IntervalMuteReason(ev.config, rt, in.Now)
				intervalReasons[rt] = muted
			}
			if inhibited {
				muted = due.Inhibited.String()
			}
			ev.addPlace(a, rt, muted)
			ev.addToGroup(sets, a, rt, muted != "" || silenced, in.Acked(a, in.Now))
		}
	}
	for g, s := range sets {
		g.firing, g.muted = model.NewAlertSet(s.firing...), model.NewAlertSet(s.muted...)
	}
}

// groupHashes collects the firing and the muted alerts of a group.
type groupHashes struct{ firing, muted []model.AlertHash }

func (ev *evaluation) addPlace(a *alert.Alert, r *route.Route, muted string) {
	ev.places[a.Hash] = append(ev.places[a.Hash], Place{
		Receiver: r.Receiver, Group: r.GroupKey(r.GroupLabels(a.Labels)), Muted: muted,
	})
}

// addToGroup adds an alert to its group on route r.
func (ev *evaluation) addToGroup(sets map[*group]*groupHashes, a *alert.Alert, r *route.Route, muted, acked bool) {
	labels := r.GroupLabels(a.Labels)
	key := groupKey{r.Receiver, r.LedgerKey(labels)}
	g := ev.groups[key]
	if g == nil {
		g = &group{
			route:     r,
			labels:    labels,
			ledgerKey: key.ledger,
			audience:  regroup.Audience{Receiver: r.Receiver, Labels: r.GroupHash(a.Labels)},
		}
		ev.audiences[g.audience] = append(ev.audiences[g.audience], g)
		ev.groups[key] = g
		sets[g] = &groupHashes{}
	}
	member := audienceAlert{g.audience, a.Hash}
	ev.byAlert[member] = append(ev.byAlert[member], g)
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

// IntervalMuteReason reports why the time intervals of r mute it, using Alertmanager's name for the
// reason. It returns "" if r is not muted.
func IntervalMuteReason(c *config.Config, r *route.Route, now time.Time) string {
	if reason, _ := due.MutingIntervals(c.Intervals, r, now); reason != due.NotMuted {
		return reason.String()
	}
	return ""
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

func (ev *evaluation) addressOf(key model.DeliveryKey) config.Address {
	return ev.addresses[model.DeliveryKey{Receiver: key.Receiver, Integration: key.Integration}]
}

func (ev *evaluation) extensions() config.Extensions {
	if ev.config == nil {
		return config.Extensions{}
	}
	return ev.config.Extensions
}
