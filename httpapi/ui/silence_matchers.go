package ui

import (
	"fmt"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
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

// matcherChoice is the checkbox of a selected matcher.
type matcherChoice struct {
	choice
	// Values lists the values that the matcher accepts, if Text leaves some out.
	Values []string
}

// newMatcherChoice describes a list of values in words, because its regular expression is hard to
// read and can fill a screen. Other matchers are shown as they are.
func newMatcherChoice(m *labels.Matcher) matcherChoice {
	c := matcherChoice{choice: choice{Value: match.Text(m), Text: clip(match.Text(m)), Selected: true}}
	values := suggest.ListedValues(m)
	if i := slices.Index(values, ""); i >= 0 {
		values = append(slices.Delete(values, i, i+1), "(not set)")
	}
	switch {
	case len(values) == 2:
		c.Text = fmt.Sprintf("%s: %s or %s", clip(m.Name), clip(values[0]), clip(values[1]))
	case len(values) > 2:
		c.Text = fmt.Sprintf("%s: %s and %d more", clip(m.Name), clip(values[0]), len(values)-1)
		c.Values = values
	}
	return c
}
