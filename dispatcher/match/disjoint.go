package match

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// Conflict returns an error if no alert can match all of ms. Like [Disjoint], it misses some cases.
func Conflict(ms []*labels.Matcher) error {
	byName := map[string][]*labels.Matcher{}
	for _, m := range ms {
		byName[m.Name] = append(byName[m.Name], m)
	}
	for _, m := range ms {
		same := byName[m.Name]
		delete(byName, m.Name)
		if len(same) < 2 || !excludeEachOther(CompileAll(same)) {
			continue
		}
		advice := "remove or change one"
		if !slices.ContainsFunc(same, func(m *labels.Matcher) bool { return m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp }) {
			advice = "for either value, write " + Text(either(same))
		}
		return fmt.Errorf("no alert can match %s together; %s", ListText(same), advice)
	}
	return nil
}

// excludeEachOther reports whether it is certain that no value suits all the matchers.
func excludeEachOther(all []*Matcher) bool {
	if i := slices.IndexFunc(all, func(m *Matcher) bool { return m.kind == kindValues && !m.negated }); i >= 0 {
		return !slices.ContainsFunc(all[i].values, func(value string) bool {
			return !slices.ContainsFunc(all, func(m *Matcher) bool { return !m.Matches(value) })
		})
	}
	return Disjoint(Set{all}, Set{all})
}

// either returns a matcher for each value that one of the = and =~ matchers of a label accepts.
func either(same []*labels.Matcher) *labels.Matcher {
	values := make([]string, len(same))
	for i, m := range same {
		values[i] = m.Value
		if m.Type == labels.MatchEqual {
			values[i] = regexp.QuoteMeta(m.Value)
		}
	}
	return &labels.Matcher{Type: labels.MatchRegexp, Name: same[0].Name, Value: strings.Join(values, "|")}
}

// Disjoint reports whether two sets are certain to have no alert in common. A false result proves
// nothing, because it detects only two cases: one set allows only a few values for a label and the
// other rejects them all, or the sets require incompatible prefixes for a label.
func Disjoint(a, b Set) bool {
	for _, x := range a.matchers {
		for _, y := range b.matchers {
			if x.Name == y.Name && (x.excludes(y) || y.excludes(x)) {
				return true
			}
		}
	}
	return false
}

// excludes reports whether other is certain to reject every value that m matches.
func (m *Matcher) excludes(other *Matcher) bool {
	switch {
	case m.negated:
		return false
	case m.kind == kindValues:
		return !slices.ContainsFunc(m.values, other.Matches)
	case m.kind == kindPrefix && other.kind == kindPrefix && !other.negated:
		return !strings.HasPrefix(m.prefix, other.prefix) && !strings.HasPrefix(other.prefix, m.prefix)
	default:
		return false
	}
}
