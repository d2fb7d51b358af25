package dispatcher

import (
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// endAcks ends the acknowledgements of the alerts that a decision has found ended (I22). If an alert has a route
// that escalates, only such a route does so. Another may flush so often that it sees every brief disagreement
// of two Prometheus servers.
func (g *group) endAcks(v *view, ended model.AlertSet) {
	for _, h := range ended {
		s := v.find(h)
		if s == nil || !s.resolved { // it has only left the route
			continue
		}
		end := model.MillisOf(endKnownAt(s.alert))
		if g.opts.Acks.Outlasts(h, end) && (g.escalates || !g.run.escalates(s.alert)) {
			g.opts.EndAcks(h, end)
		}
	}
}

// escalates reports whether one of the alert's routes escalates.
func (run *configRun) escalates(a *alert.Alert) bool {
	return slices.ContainsFunc(run.setup.Routes.Match(a.Labels), func(r *route.Route) bool {
		return escalation.Escalates(run.stages[r.Receiver])
	})
}
