package config

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

func (r *extensionsReader) escalation(from string, list []*yaml.Node) []Step {
	var steps []Step
	var targets []*yaml.Node
	for i, n := range list {
		s := r.step(from, n)
		if i > 0 && s.After != 0 && s.After <= steps[i-1].After {
			r.w.report(lookup(n, "after"), "every step counts from the first notification; make this one later than the %s before it", lookup(list[i-1], "after").Value)
		}
		steps, targets = append(steps, s), append(targets, r.optional(n, "to"))
	}
	r.checkUnique(targets)
	return steps
}

func (r *extensionsReader) step(from string, n *yaml.Node) Step {
	s := Step{After: r.duration(r.required(n, "after", "15m"), 0)}
	if to := r.required(n, "to", "RECEIVER"); to != nil {
		s.To, r.steps[from] = to.Value, append(r.steps[from], to)
		if t := r.teams.byPrefix(from); t == nil || !t.Owns(s.To) { // a step within one team is checked with the team's file
			r.target(to)
		}
	}
	return s
}

// checkCycles reports each step that closes a cycle.
func (r *extensionsReader) checkCycles() {
	done := make(map[string]bool)
	var follow func(path []string)
	follow = func(path []string) {
		from := path[len(path)-1]
		if done[from] {
			return
		}
		for _, to := range r.steps[from] {
			if i := slices.Index(path, to.Value); i >= 0 {
				r.w.report(to, "this creates a cycle, %s → %s; name another receiver", strings.Join(path[i:], " → "), to.Value)
				continue
			}
			follow(append(path, to.Value))
		}
		done[from] = true
	}
	for name := range r.pairs(r.w.doc.root, "receivers", maxEntries) {
		follow([]string{name.Value})
	}
}
