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

// matcher is a label matcher compiled for speed. Depending on its kind, it uses one of the fields
// value, literals, prefix and regexp.
type matcher struct {
	name   string
	kind   matcherKind
	negate bool

	value    string
	literals map[string]struct{}
	prefix   string
	regexp   *regexp.Regexp
	work     match.Work
	// matchesEmpty is the result for a missing label, before negation.
	matchesEmpty bool
}

type matcherKind uint8

const (
	kindEqual matcherKind = iota
	kindSet
	kindPrefix
	kindRegexp
)

// compileMatcher returns the fastest matcher that is equivalent to m.
func compileMatcher(m *labels.Matcher) matcher {
	cm := matcher{
		name:   m.Name,
		negate: m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp,
	}
	if m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual {
		cm.kind, cm.value, cm.matchesEmpty = kindEqual, m.Value, m.Value == ""
		return cm
	}
	anchored := "^(?:" + m.Value + ")$"
	// labels.NewMatcher has already compiled this expression, so it is valid.
	cm.regexp = regexp.MustCompile(anchored)
	cm.matchesEmpty = cm.regexp.MatchString("")
	cm.kind, cm.work = kindRegexp, match.WorkOf(m)
	tree, err := syntax.Parse(m.Value, syntax.Perl)
	if err != nil {
		return cm
	}
	if prefix, ok := prefixOf(tree.Simplify()); ok {
		cm.kind, cm.prefix = kindPrefix, prefix
	} else if texts, ok := literalsOf(tree.Simplify()); ok {
		cm.kind, cm.literals = kindSet, make(map[string]struct{}, len(texts))
		for _, s := range texts {
			cm.literals[s] = struct{}{}
		}
	}
	return cm
}

func (cm *matcher) matches(ls alert.Labels, b *match.Budget) bool {
	v, ok := ls.Lookup(cm.name)
	if !ok {
		return cm.matchesEmpty != cm.negate
	}
	var matched bool
	switch cm.kind {
	case kindEqual:
		matched = v == cm.value
	case kindSet:
		_, matched = cm.literals[v]
	case kindPrefix:
		matched = strings.HasPrefix(v, cm.prefix) && strings.IndexByte(v[len(cm.prefix):], '\n') < 0
	default:
		if !b.Allow(cm.work, v) {
			return false
		}
		matched = cm.regexp.MatchString(v)
	}
	return matched != cm.negate
}

// prefixOf returns the prefix if re consists of a literal prefix followed by ".*".
func prefixOf(re *syntax.Regexp) (string, bool) {
	switch {
	case isDotStar(re):
		return "", true
	case re.Op == syntax.OpCapture:
		return prefixOf(re.Sub[0])
	case re.Op == syntax.OpConcat && len(re.Sub) == 2 && isLiteral(re.Sub[0]) && isDotStar(re.Sub[1]):
		return string(re.Sub[0].Rune), true
	default:
		return "", false
	}
}

// isDotStar reports whether re is ".*" without the s flag.
func isDotStar(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar && re.Sub[0].Op == syntax.OpAnyCharNotNL
}

// isLiteral reports whether re can be matched by comparing strings. That rules out two kinds of
// character: U+FFFD, because package regexp also matches it against invalid UTF-8, and surrogates,
// because they become U+FFFD in a string.
func isLiteral(re *syntax.Regexp) bool {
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
		return []string{string(re.Rune)}, isLiteral(re)
	case syntax.OpCharClass:
		return classLiterals(re)
	case syntax.OpCapture:
		return literalsOf(re.Sub[0])
	case syntax.OpQuest:
		texts, ok := literalsOf(re.Sub[0])
		return append(texts, ""), ok
	case syntax.OpAlternate:
		return alternationLiterals(re.Sub)
	case syntax.OpConcat:
		return concatLiterals(re.Sub)
	default:
		return nil, false
	}
}

func classLiterals(re *syntax.Regexp) ([]string, bool) {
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

func alternationLiterals(subs []*syntax.Regexp) ([]string, bool) {
	var texts []string
	for _, sub := range subs {
		subTexts, ok := literalsOf(sub)
		if !ok || len(texts)+len(subTexts) > maxLiterals {
			return nil, false
		}
		texts = append(texts, subTexts...)
	}
	return texts, true
}

func concatLiterals(subs []*syntax.Regexp) ([]string, bool) {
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
