package escalation

import (
	"slices"
	"time"
)

// watchedBy returns the targets to the receiver that a fallback stands in for. For a rotation,
// they include those to the member on call.
func (g *Group) watchedBy(t *Trigger) []Target {
	all := g.targetsOf(t.From)
	if s, ok := g.Shifts[t.From]; ok {
		all = append(all, g.targetsOf(s.Member)...)
	}
	return all
}

// countedBy returns the targets whose failure triggers a fallback. A team can remove the named
// integrations from its own file. All integrations count then, so that the fallback still works.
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
		since = earlier(since, to.FailingSince)
	}
	return since
}

// failingTypes returns the types of the integrations that have failed for long enough to trigger
// the fallback at the tick. It returns nil if all integrations of the receiver have.
func (g *Group) failingTypes(t *Trigger) (types []string) {
	all := g.watchedBy(t)
	for _, to := range all {
		// Integrations that fail together start their timers a few turns apart.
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
