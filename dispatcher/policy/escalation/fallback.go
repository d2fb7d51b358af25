package escalation

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// watchedBy returns the integrations of the receiver that has the fallback t, and of its member on call, if any.
func (g *Group) watchedBy(t *Trigger) []Target {
	all := g.targetsOf(t.From)
	if s, ok := g.Shifts[t.From]; ok {
		all = append(all, g.targetsOf(s.Member)...)
	}
	return all
}

// countedBy returns the integrations whose failure triggers a fallback: those of the types that it names. If a team has
// removed all of those from its own file, all integrations count, so that the fallback still works.
func (g *Group) countedBy(t *Trigger) []Target {
	all := g.watchedBy(t)
	isNamed := func(to Target) bool { return slices.Contains(t.Integrations, to.Type) }
	if !slices.ContainsFunc(all, isNamed) {
		return all
	}
	return slices.DeleteFunc(all, func(to Target) bool { return !isNamed(to) })
}

// unreachedSince returns the monotonic time at which the first of the integrations that count for
// a fallback started failing, or the zero time if none is failing.
func (g *Group) unreachedSince(t *Trigger) (since time.Time) {
	for _, to := range g.countedBy(t) {
		since = model.Sooner(since, to.FailingSince)
	}
	return since
}

// failingTypes returns the types of the integrations that have failed for long enough to trigger
// the fallback at the tick. It returns nil if all integrations of the receiver have.
func (g *Group) failingTypes(t *Trigger) (types []string) {
	all := g.watchedBy(t)
	for _, to := range all {
		// Nodes take turns to send, so integrations that fail together start their timers a little apart.
		if since := to.FailingSince; !since.IsZero() && g.Tick.Mono.Sub(since) >= t.After-t.After/10 {
			types = append(types, to.Type)
		}
	}
	if len(types) == len(all) {
		return nil
	}
	slices.Sort(types)
	return slices.Compact(types)
}
