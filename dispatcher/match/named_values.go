package match

import (
	"math"
	"regexp"
	"regexp/syntax"

	"tocsin/fsm/model"
)

// NamesValues reports whether m lists the values that it matches, as team="db" and team=~"db|web" do. A
// wildcard, a negation or the empty value names none. m must be valid.
func NamesValues(m model.Matcher) bool {
	if m.Type != model.MatchRegexp {
		return m.Type == model.MatchEqual && m.Value != ""
	}
	re, err := syntax.Parse(m.Value, syntax.Perl)
	// A list has at most as many values as characters. The minimum allows for a range, such as db[0-9].
	if err != nil || countValues(re.Simplify()) > float64(max(maxValues, len(m.Value))) {
		return false
	}
	matchesEmpty, err := regexp.MatchString(anchor(m.Value), "")
	return err == nil && !matchesEmpty
}

// countValues returns an upper bound on the strings that re matches. It ignores the case of literals.
func countValues(re *syntax.Regexp) (n float64) {
	switch re.Op {
	case syntax.OpLiteral, syntax.OpEmptyMatch, syntax.OpBeginText, syntax.OpEndText:
		n = 1
	case syntax.OpCharClass:
		for i := 0; i+1 < len(re.Rune); i += 2 {
			n += float64(re.Rune[i+1] - re.Rune[i] + 1)
		}
	case syntax.OpQuest:
		n = 1 + countValues(re.Sub[0])
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			n += countValues(sub)
		}
	case syntax.OpConcat, syntax.OpCapture:
		n = 1
		for _, sub := range re.Sub {
			n *= max(1, countValues(sub))
		}
	default:
		n = math.Inf(1)
	}
	return n
}
