package route

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// matcher is a label matcher compiled for speed. kind selects which of value, literals, prefix and
// regexp is used.
type test struct {
	name   string
	how    how
	negate bool

	value    string
	literals map[string]struct{}
	prefix   string
	regexp   *regexp.Regexp
	work     match.Work
	// matchesEmpty is the result for a missing label, before negation.
	empty bool
}

type how uint8

const (
	howEqual how = iota
	howOneOf
	howPrefix
	howRegexp
)

// compileMatcher returns the fastest matcher that is equivalent to m.
func compile(m *labels.Matcher) test {
	t := test{
		name:   m.Name,
		negate: m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp,
	}
	if m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual {
		t.how, t.value, t.empty = howEqual, m.Value, m.Value == ""
		return t
	}
	anchored := "^(?:" + m.Value + ")$"
	// labels.NewMatcher has already compiled this expression, so it is valid.
	t.regexp = regexp.MustCompile(anchored)
	t.empty = t.regexp.MatchString("")
	t.how, t.work = howRegexp, match.WorkOf(m)
	tree, err := syntax.Parse(m.Value, syntax.Perl)
	if err != nil {
		return t
	}
	if prefix, ok := prefixOf(tree.Simplify()); ok {
		t.how, t.prefix = howPrefix, prefix
	} else if texts, ok := literalsOf(tree.Simplify()); ok {
		t.how, t.literals = howOneOf, make(map[string]struct{}, len(texts))
		for _, s := range texts {
			t.literals[s] = struct{}{}
		}
	}
	return t
}

func (t *test) matches(ls alert.Labels, b *match.Budget) bool {
	v, ok := ls.Lookup(t.name)
	if !ok {
		return t.empty != t.negate
	}
	var hit bool
	switch t.how {
	case howEqual:
		hit = v == t.value
	case howOneOf:
		_, hit = t.literals[v]
	case howPrefix:
		hit = strings.HasPrefix(v, t.prefix) && strings.IndexByte(v[len(t.prefix):], '\n') < 0
	default:
		if !b.Allow(t.work, v) {
			return false
		}
		hit = t.regexp.MatchString(v)
	}
	return hit != t.negate
}

// prefixOf returns the prefix if re consists of a literal prefix followed by ".*".
func prefixOf(re *syntax.Regexp) (string, bool) {
	switch {
	case anything(re):
		return "", true
	case re.Op == syntax.OpCapture:
		return prefixOf(re.Sub[0])
	case re.Op == syntax.OpConcat && len(re.Sub) == 2 && literal(re.Sub[0]) && anything(re.Sub[1]):
		return string(re.Sub[0].Rune), true
	default:
		return "", false
	}
}

// isDotStar reports whether re is ".*" without the s flag.
func anything(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar && re.Sub[0].Op == syntax.OpAnyCharNotNL
}

// isLiteral reports whether re can be matched by comparing strings. It excludes U+FFFD, which
// package regexp also matches against invalid UTF-8, and surrogates, which become U+FFFD in a
// string.
func literal(re *syntax.Regexp) bool {
	return re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0 && !strings.ContainsRune(string(re.Rune), unicode.ReplacementChar)
}

// maxLiterals limits the number of strings into which an expression is expanded.
const maxLiterals = 64

// literalsOf returns all strings that re matches, or false if there are too many.
func literalsOf(re *syntax.Regexp) ([]string, bool) {
	switch re.Op {
	case syntax.OpEmptyMatch:
		return []string{""}, true
	case syntax.OpLiteral:
		return []string{string(re.Rune)}, literal(re)
	case syntax.OpCharClass:
		return classOf(re)
	case syntax.OpCapture:
		return literalsOf(re.Sub[0])
	case syntax.OpQuest:
		texts, ok := literalsOf(re.Sub[0])
		return append(texts, ""), ok
	case syntax.OpAlternate:
		return alternatesOf(re.Sub)
	case syntax.OpConcat:
		return concatsOf(re.Sub)
	default:
		return nil, false
	}
}

func classOf(re *syntax.Regexp) ([]string, bool) {
	var texts []string
	for i := 0; i+1 < len(re.Rune); i += 2 {
		for r := re.Rune[i]; r <= re.Rune[i+1]; r++ {
			if len(texts) == maxLiterals || r == unicode.ReplacementChar || !utf8.ValidRune(r) {
				return nil, false
			}
			texts = append(texts, string(r))
		}
	}
	return texts, true
}

func alternatesOf(subs []*syntax.Regexp) ([]string, bool) {
	var texts []string
	for _, sub := range subs {
		more, ok := literalsOf(sub)
		if !ok || len(texts)+len(more) > maxLiterals {
			return nil, false
		}
		texts = append(texts, more...)
	}
	return texts, true
}

func concatsOf(subs []*syntax.Regexp) ([]string, bool) {
	texts := []string{""}
	for _, sub := range subs {
		tails, ok := literalsOf(sub)
		if !ok || len(texts)*len(tails) > maxLiterals {
			return nil, false
		}
		longer := make([]string, 0, len(texts)*len(tails))
		for _, head := range texts {
			for _, tail := range tails {
				longer = append(longer, head+tail)
			}
		}
		texts = longer
	}
	return texts, true
}
