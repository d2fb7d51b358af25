package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// endAcksOfResolved ends the acknowledgements of the alerts that a decision has found ended (I22).
func (g *group) endAcksOfResolved(v *view, ended model.AlertSet) {
	for _, h := range ended {
		s := v.find(h)
		if s == nil || !s.resolved { // it has only left the route
			continue
		}
		end := model.MillisOf(resolutionKnownAt(s.alert))
		if g.opts.Acks.NeedsResolution(h, end) && g.mayEndAcksOf(s.alert, v.timedOut.Has(h)) {
			g.opts.EndAcks(h, end)
		}
	}
}

// prometheusResendInterval is how often Prometheus resends a firing alert by default.
const prometheusResendInterval = time.Minute

// mayEndAcksOf reports whether the group's flushes count for the acknowledgement of an ended alert. If one of its
// routes escalates, only those count. Otherwise all do, except that a route to a log may flush so often that it sees
// every brief disagreement of two Prometheus servers. It leaves a posted end to a slower route.
func (g *group) mayEndAcksOf(a *alert.Alert, isTimeout bool) bool {
	flushesTooOften := !isTimeout && g.route.GroupInterval < prometheusResendInterval
	return g.escalates || !slices.ContainsFunc(g.run.setup.Routes.Match(a.Labels), func(r *route.Route) bool {
		notifies := len(g.run.setup.Receivers[r.Receiver])+len(g.run.stages[r.Receiver]) > 0
		return flushesTooOften && notifies && r.GroupInterval > g.route.GroupInterval || escalation.Escalates(g.run.stages[r.Receiver])
	})
}
