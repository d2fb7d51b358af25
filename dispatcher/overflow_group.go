package dispatcher

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sandbox"
	"tocsin/fsm/model"
)

// A team's file can multiply the memory for each alert by adding routes and integrations. So the
// groups of a team's routes share a memory allowance, which grows with the number of the team's
// alerts. Once the allowance is used up, an alert that needs a new group joins its route's overflow
// group instead. Once overflowReserve is used up too, the alert joins only the overflow group of
// the team's top route. In both cases it stays there until it resolves or the configuration is
// reloaded.
const (
	baseAllowance, allowancePerAlert, maxAllowance = 32 << 20, 7 << 10, 256 << 20
	overflowReserve                                = 16 << 20

	// Estimated sizes in bytes.
	groupCost, deliveryCost, memberCost, routeLabelCost = 1536, 896, 128, 64
)

// overflowLabels are the labels of every overflow group.
var overflowLabels = alert.NewLabels(map[string]string{"tocsin_overflow": "true"})

// messageLabels returns the group labels for a message about the given alerts. Templates may build
// keys and URLs from the group_by labels, which an overflow group lacks. So it borrows them from
// one of its alerts. It prefers a firing alert, then the alert with the most group_by labels, then
// the newest.
func (g *group) messageLabels(alerts []notify.MessageAlert) alert.Labels {
	if !g.labels.Equal(overflowLabels) || len(alerts) == 0 {
		return g.labels
	}
	rank := func(a notify.MessageAlert) (n int) {
		if !a.Resolved {
			n = len(g.route.GroupBy) + 1
		}
		for name := range a.Alert.Labels.All() {
			if _, ok := slices.BinarySearch(g.route.GroupBy, name); ok {
				n++
			}
		}
		return n
	}
	chosen := slices.MaxFunc(alerts, func(a, b notify.MessageAlert) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Alert.StartsAt, b.Alert.StartsAt), cmp.Compare(a.Alert.Hash, b.Alert.Hash))
	})
	labels := overflowLabels.Map()
	maps.Insert(labels, g.route.GroupLabels(chosen.Alert.Labels).All())
	return alert.NewLabels(labels)
}

// allowance accounts for the memory of one team's groups in one run.
type allowance struct {
	team string
	top  *route.Route
	// overflowed counts the alerts that joined overflow groups. firstOverflow and lastOverflow are
	// when the first and the last of them joined.
	overflowed                  atomic.Int64
	firstOverflow, lastOverflow atomic.Pointer[time.Time]

	mu sync.Mutex // guards the fields below; no other lock is acquired under it
	// used is in bytes. groupsOf counts the groups that each alert is in.
	used     int
	groupsOf map[model.AlertHash]int
}

// remaining returns the unused bytes. It is negative if the allowance is exceeded.
func (a *allowance) remaining() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return min(baseAllowance+allowancePerAlert*len(a.groupsOf), maxAllowance) - a.used
}

// newAllowances returns the allowance of each route that comes from a team's file.
func newAllowances(s *Setup) map[*route.Route]*allowance {
	all := make(map[*route.Route]*allowance)
	var assign func(*route.Route, *allowance)
	assign = func(rt *route.Route, a *allowance) {
		all[rt] = a
		for _, child := range rt.Routes {
			assign(child, a)
		}
	}
	for _, top := range s.Routes.Root().Routes {
		if team, _, ok := strings.Cut(top.Receiver, "/"); ok && s.Extensions.Teams[team] != nil {
			assign(top, &allowance{team: team, top: top, groupsOf: make(map[model.AlertHash]int)})
		}
	}
	return all
}

// charge adds bytes, which may be negative, to the allowance of the group's team, if it has one.
func (g *group) charge(bytes int) {
	if a := g.run.allowances[g.route]; a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.used += bytes
	}
}

// chargeMember charges for an alert that joins the group (n is 1) or leaves it (n is -1).
func (g *group) chargeMember(h model.AlertHash, n int) {
	if a := g.run.allowances[g.route]; a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.used += n * memberCost
		if a.groupsOf[h] += n; a.groupsOf[h] == 0 {
			delete(a.groupsOf, h)
		}
	}
}

// cost estimates the memory of the group in bytes, excluding its members. It includes the route
// labels, because a listing holds those of all groups in memory at once.
func (g *group) cost() int {
	bytes, rendered := groupCost+g.labels.Size()+len(g.route.Key)+deliveryCost*len(g.deliveries), 0
	for _, p := range g.route.Labels {
		if bytes += routeLabelCost + len(p.Name) + len(p.Value); strings.Contains(p.Value, "{{") {
			rendered = sandbox.MaxLabelOutput / 2
		}
	}
	return bytes + rendered
}

// overflowRoute decides where an alert that matches rt is grouped. It returns the route whose
// overflow group takes the alert, or nil for the alert's usual group. The allowance is that of rt,
// and may be nil.
func (run *configRun) overflowRoute(a *allowance, rt *route.Route, r *alert.Record) *route.Route {
	if a == nil {
		return nil
	}
	remaining := a.remaining()
	if remaining > 0 && a.overflowed.Load() == 0 {
		return nil
	}
	has := func(g *group) bool { return g != nil && len(g.filterMembers(model.AlertSet{r.Load().Hash})) > 0 }
	usual := run.findGroup(rt, rt.GroupHash(r.Load().Labels))
	switch {
	case has(usual):
		return nil
	case has(run.findGroup(rt, overflowLabels.Hash())):
		return rt
	case has(run.findGroup(a.top, overflowLabels.Hash())):
		return a.top
	case remaining <= -overflowReserve:
		rt = a.top
	case remaining > 0 || usual != nil:
		return nil
	}
	now := run.opts.Now()
	a.lastOverflow.Store(&now)
	a.firstOverflow.CompareAndSwap(nil, &now)
	run.dispatcher.metrics.overflowed.Inc()
	if a.overflowed.Add(1) == 1 {
		run.opts.Logger.Warn("Team has too many groups; using overflow groups for further alerts", "team", a.team)
	}
	return rt
}

// Overflows describes the teams that have an overflow group now, sorted by name.
func (d *Dispatcher) Overflows() []model.Loss {
	run := d.current.Load()
	if run == nil {
		return nil
	}
	var teams []*allowance
	for rt, a := range run.allowances {
		if a.overflowed.Load() > 0 && run.findGroup(rt, overflowLabels.Hash()) != nil && !slices.Contains(teams, a) {
			teams = append(teams, a)
		}
	}
	slices.SortFunc(teams, func(a, b *allowance) int { return cmp.Compare(a.team, b.team) })
	var all []model.Loss
	for _, a := range teams {
		all = append(all, model.Loss{
			Reason: model.LossTeamOverflow, Count: int(a.overflowed.Load()), First: model.At(*a.firstOverflow.Load()), Last: model.At(*a.lastOverflow.Load()),
			From: "team " + a.team, Example: "group " + overflowLabels.String(),
		})
	}
	return all
}
