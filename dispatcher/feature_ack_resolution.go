package dispatcher

import (
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// endAcksOfResolved ends the acknowledgements of the given alerts of v if they have resolved, so that their next firing
// is notified like that of a new alert (I22).
func (g *group) endAcksOfResolved(v *view, alerts model.AlertSet) {
	for _, h := range alerts {
		s := v.find(h)
		if s == nil || !s.resolved { // the alert has only left the route
			continue
		}
		resolvedAt := model.MillisOf(resolutionKnownAt(s.alert))
		if g.opts.Acks.NeedsResolution(h, resolvedAt) && g.mayEndAcksOf(s.alert, v.timedOut.Has(h)) {
			g.opts.EndAcks(h, resolvedAt)
		}
	}
}

// prometheusRepostInterval is how often Prometheus reposts a firing alert by default.
const prometheusRepostInterval = time.Minute

// mayEndAcksOf reports whether this group may end the acknowledgements of a resolved alert, which can be in the groups
// of several routes. If one of those routes escalates, only the escalating groups may. Otherwise all may, with one
// exception. A route that flushes every few seconds, such as one to a log, sees the alert resolve whenever two
// Prometheus servers briefly disagree. Unless the alert has timed out, such a route leaves the decision to a slower
// one.
func (g *group) mayEndAcksOf(a *alert.Alert, isTimeout bool) bool {
	flushesTooOften := !isTimeout && g.route.GroupInterval < prometheusRepostInterval
	return g.escalates || !slices.ContainsFunc(g.run.setup.Routes.Match(a.Labels), func(r *route.Route) bool {
		notifies := len(g.run.setup.Receivers[r.Receiver])+len(g.run.stages[r.Receiver]) > 0
		return flushesTooOften && notifies && r.GroupInterval > g.route.GroupInterval || escalation.Escalates(g.run.stages[r.Receiver])
	})
}
