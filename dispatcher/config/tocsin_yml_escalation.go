package config

import (
	"reflect"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	"gopkg.in/yaml.v3"
)

func (r *extensionsReader) escalation(from string, list []*yaml.Node) []Step {
	var steps []Step
	var targets []*yaml.Node
	for i, n := range list {
		s := r.step(from, n)
		if i > 0 && s.After != 0 && s.After <= steps[i-1].After {
			r.w.report(lookup(n, "after"), "every step counts from the first notification; make this one later than the %s before it",
				lookup(list[i-1], "after").Value)
		}
		steps = append(steps, s)
		targets = append(targets, r.optional(n, "to"))
	}
	r.checkUnique(targets)
	return steps
}

func (r *extensionsReader) step(from string, n *yaml.Node) Step {
	s := Step{After: r.duration(r.required(n, "after", "15m"), 0)}
	if to := r.required(n, "to", "RECEIVER"); to != nil {
		s.To = r.passOn(from, to)
	}
	return s
}

// passOn checks and returns the name of a receiver that another passes its notifications on to.
func (r *extensionsReader) passOn(from string, to *yaml.Node) string {
	r.steps[from] = append(r.steps[from], to)
	switch t := r.teams.byPrefix(from); {
	case t != nil && t.Owns(to.Value): // checked with the team's file
		return to.Value
	case r.rotationNode(to.Value) != nil:
		return r.receiver(to)
	default:
		return r.target(to)
	}
}

func (r *extensionsReader) fallback(from string, n *yaml.Node) *Fallback {
	step := r.step(from, n)
	f := &Fallback{After: step.After, To: step.To}
	if list := r.optional(n, "integrations"); list != nil && len(list.Content) == 0 {
		r.w.report(list, "integrations is empty; name a type such as pagerduty, or remove the key so that all integrations count")
	}
	names := r.items(n, "integrations", maxLabels)
	r.checkUnique(names)
	receivers := []*yaml.Node{receiverNode(r.mainRoot, from)}
	for _, member := range elements(lookup(r.rotationNode(from), "members")) {
		receivers = append(receivers, receiverNode(r.mainRoot, member.Value))
	}
	for _, name := range names {
		f.Integrations = append(f.Integrations, name.Value)
		key := name.Value + "_configs"
		if _, ok := schemaOf(reflect.TypeFor[amconfig.Receiver]()).keys[key]; !ok {
			r.w.report(name, "%q is not a type of integration; write a type such as pagerduty or email", name.Value)
		} else if !slices.ContainsFunc(receivers, func(at *yaml.Node) bool { return at == r.mainRoot || hasType(at, name.Value) }) {
			r.w.report(name, "the receiver %q has no %s; name one of its integrations", from, key)
		}
	}
	return f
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
