package ui

import (
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match/suggest"
)

// matchers returns the matchers that the silence form proposes: every label of the alerts, and
// the search. Fewer might select the same alerts now, but would also mute later ones elsewhere.
func (s *selection) matchers() []*labels.Matcher {
	sets := make([]alert.Labels, len(s.alerts))
	for i, a := range s.alerts {
		sets[i] = a.Alert.Labels
	}
	ms := suggest.Matchers(sets)
	for _, m := range s.query.parsed {
		isImplied := slices.ContainsFunc(ms, func(o *labels.Matcher) bool {
			return o.Name == m.Name && (o.Type == labels.MatchEqual || o.String() == m.String())
		})
		if !isImplied && len(m.Value) <= maxURLBytes {
			ms = append(ms, m.Matcher)
		}
	}
	return ms
}
