package dispatcher

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// endAcks ends the acknowledgements of the alerts that a decision has found ended (I22).
func (g *group) endAcks(v *view, ended model.AlertSet) {
	for _, h := range ended {
		s := v.find(h)
		if s == nil || !s.resolved { // it has only left the route
			continue
		}
		end := model.MillisOf(endKnownAt(s.alert))
		if g.opts.Acks.Outlasts(h, end) && g.endsAcksOf(s.alert) {
			g.opts.EndAcks(h, end)
		}
	}
}

// endsAcksOf reports whether the group's flushes count for the alert's acknowledgement. Those of the routes that
// escalate do, or else those of the slowest. A route to a log may flush so often that it sees every brief
// disagreement of two Prometheus servers.
func (g *group) endsAcksOf(a *alert.Alert) bool {
	return g.escalates || !slices.ContainsFunc(g.run.setup.Routes.Match(a.Labels), func(r *route.Route) bool {
		isSlower := r.GroupInterval > g.route.GroupInterval && len(g.run.setup.Receivers[r.Receiver])+len(g.run.stages[r.Receiver]) > 0
		return isSlower || escalation.Escalates(g.run.stages[r.Receiver])
	})
}
