package config

import (
	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/pkg/labels"
)

type matcherKey struct {
	typ         labels.MatchType
	name, value string
}

func keyOfMatcher(m *labels.Matcher) matcherKey { return matcherKey{m.Type, m.Name, m.Value} }

// shareMatchers makes the routes in the subtree of r use one copy of equal matchers. Generated routes
// repeat their regular expressions, and each compiled one takes kilobytes.
func shareMatchers(r *amconfig.Route, first map[matcherKey]*labels.Matcher) {
	for i, m := range r.Matchers {
		key := keyOfMatcher(m)
		if first[key] == nil {
			first[key] = m
		}
		r.Matchers[i] = first[key]
	}
	for _, child := range r.Routes {
		shareMatchers(child, first)
	}
}
