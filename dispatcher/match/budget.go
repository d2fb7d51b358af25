package match

import (
	"regexp/syntax"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
)

const (
	// ShortValueLen is the length in bytes of the longest value that is matched without charging
	// the budget.
	ShortValueLen = 256
	// maxLongWork is the Work that one Budget allows for longer values. That much work takes about
	// 0.2 seconds.
	maxLongWork = 32 * MaxWork
)

// Budget limits the work of regular expressions on long label values during one lookup for one
// alert. MaxWork alone is not enough, because Work assumes values of 64 characters, and a value can
// be megabytes long.
//
// A matcher that exceeds the budget does not match, even if it is negated. This errs toward
// notifying: the matcher neither silences nor inhibits the alert, and on a route it leaves the
// alert with the parent route. The result does not depend on timing, so all nodes agree on it.
//
// The zero Budget is ready to use.
type Budget struct {
	spent    int64
	exceeded bool
}

// Exceeded reports whether Allow has ever returned false.
func (b *Budget) Exceeded() bool { return b.exceeded }

// Allow reports whether the budget covers applying an expression with the given work to the value.
// If so, it charges the budget.
func (b *Budget) Allow(w Work, value string) bool {
	if len(value) <= ShortValueLen {
		return true
	}
	cost := int64(w) * int64(len(value)/64+1)
	if b.spent+cost > maxLongWork {
		b.exceeded = true
		return false
	}
	b.spent += cost
	return true
}

// WorkOf returns the work of matching a matcher's regular expression, or zero if it has none.
func WorkOf(m *labels.Matcher) Work {
	var w Work
	if m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp {
		// The expression has been compiled before, so parsing it is affordable.
		if re, err := syntax.Parse(m.Value, syntax.Perl); err == nil {
			w.walk(re, 1)
		}
	}
	return w
}

// MatchesValue reports whether m matches value, using a new Budget.
func MatchesValue(m *labels.Matcher, value string) bool {
	return (len(value) <= ShortValueLen || new(Budget).Allow(WorkOf(m), value)) && m.Matches(value)
}

// NewFilter returns an API filter that applies each matcher with MatchesValue.
func NewFilter(ms []*labels.Matcher) alert.Filter {
	return alert.NewFilter(ms).WithMatchFunc(MatchesValue)
}
