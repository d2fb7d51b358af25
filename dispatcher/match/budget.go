package match

import (
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
)

const (
	// ShortValueLen is the length in bytes up to which every expression is applied to a value.
	ShortValueLen = 256
	// maxLongWork is the Work that longer values may take in one Budget: about 0.2 seconds.
	maxLongWork = 32 * MaxWork
)

// Budget limits the work of regular expressions on long label values, for one question about
// one alert. Work is measured for values of 64 characters, but a value can have megabytes.
//
// A matcher that the budget does not allow does not match, even if it is negated. So the alert
// is neither silenced nor inhibited by that matcher, and stays with the parent route: it is
// still notified. The result does not depend on time, so all nodes agree on it.
//
// The zero Budget is unused.
type Budget struct {
	spent   int64
	refused bool
}

// Exceeded reports whether Allows has returned false.
func (b *Budget) Exceeded() bool { return b.refused }

// Allow reports whether an expression of the given work may be applied to value, and if so
// charges for it.
func (b *Budget) Allow(w Work, value string) bool {
	if len(value) <= ShortValueLen {
		return true
	}
	cost := int64(w) * int64(len(value)/64+1)
	if b.spent+cost > maxLongWork {
		b.refused = true
		return false
	}
	b.spent += cost
	return true
}

// WorkOf returns the work of a matcher, which is zero without a regular expression.
func WorkOf(m *labels.Matcher) Work {
	var w Work
	if m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp {
		_ = w.Add(m.Value) // the expression is valid, and w is set even if it is costly
	}
	return w
}

// MatchesValue reports whether m matches value, with a Budget of its own.
func MatchesValue(m *labels.Matcher, value string) bool {
	return (len(value) <= ShortValueLen || new(Budget).Allow(WorkOf(m), value)) && m.Matches(value)
}

// NewFilter returns a filter for the API that applies each matcher as Value does.
func NewFilter(ms []*labels.Matcher) alert.Filter {
	return alert.NewFilter(ms).WithMatchFunc(MatchesValue)
}
