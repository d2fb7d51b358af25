package ui

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// findsSilence reports whether s has each word of the search, and whether one of its sets either has each matcher
// of the search, or mutes an alert with the labels of the search.
func (a *alertQuery) findsSilence(s *model.Silence) bool {
	if len(a.words) > 0 {
		text := strings.ToLower(s.ID + " " + s.Key() + " " + s.CreatedBy + " " + s.Comment + " " + s.MatcherText())
		if slices.ContainsFunc(a.words, func(word string) bool { return !strings.Contains(text, word) && !hasPatternFor(s, word) }) {
			return false
		}
	}
	return slices.ContainsFunc(s.MatcherSets, func(set []model.Matcher) bool { return a.findsMatchers(set) || a.isMutedBy(set) })
}

// hasPatternFor reports whether a regular expression of s accepts a lowercase word. One that accepts any value,
// such as ".+", says nothing about the word.
func hasPatternFor(s *model.Silence, word string) bool {
	const unlikelyValue = "\x00"
	return slices.ContainsFunc(slices.Concat(s.MatcherSets...), func(m model.Matcher) bool {
		return m.Type == model.MatchRegexp && matchesRegexp("(?i)"+m.Value, word) && !matchesRegexp(m.Value, unlikelyValue)
	})
}

// findsMatchers reports whether set has each matcher of the search.
func (a *alertQuery) findsMatchers(set []model.Matcher) bool {
	for _, wanted := range a.parsed {
		if !slices.ContainsFunc(set, func(m model.Matcher) bool { return m.Name == wanted.Name && findsMatcher(wanted, m) }) {
			return false
		}
	}
	return true
}

// findsMatcher compares two matchers of one label. Each of a=~"b.*" and a="bc" finds both.
func findsMatcher(wanted *match.Matcher, m model.Matcher) bool {
	if m.Type == model.MatchRegexp && wanted.Type == labels.MatchEqual {
		return matchesRegexp(m.Value, wanted.Value)
	}
	return m == match.ToModel(wanted.Matcher) || m.Type == model.MatchEqual && wanted.Matches(m.Value)
}

// isMutedBy reports whether the search is the labels of an alert that set matches. set must have one of those labels,
// because a set of negative matchers would otherwise be found by any search.
func (a *alertQuery) isMutedBy(set []model.Matcher) bool {
	if slices.ContainsFunc(a.parsed, func(m *match.Matcher) bool { return m.Type != labels.MatchEqual }) {
		return false
	}
	sharesLabel := false
	for _, m := range set {
		var value string
		if i := slices.IndexFunc(a.parsed, func(wanted *match.Matcher) bool { return wanted.Name == m.Name }); i >= 0 {
			value, sharesLabel = a.parsed[i].Value, true
		}
		if !acceptsValue(m, value) {
			return false
		}
	}
	return sharesLabel
}

func acceptsValue(m model.Matcher, value string) bool {
	if m.Type == model.MatchEqual || m.Type == model.MatchNotEqual {
		return (m.Value == value) == (m.Type == model.MatchEqual)
	}
	return matchesRegexp(m.Value, value) == (m.Type == model.MatchRegexp)
}

// regexpResults spares a search that is polled from compiling each silence again. Its key hashes an expression and a value.
var regexpResults, _ = lru.New[[2]uint64, bool](1 << 14) // it fails only for a size below 1

func matchesRegexp(expression, value string) bool {
	key := [2]uint64{xxhash.Sum64String(expression), xxhash.Sum64String(value)}
	matches, known := regexpResults.Get(key)
	if !known {
		re, err := match.CompileRegexp(expression)
		matches = err == nil && re.MatchString(value)
		regexpResults.Add(key, matches)
	}
	return matches
}
