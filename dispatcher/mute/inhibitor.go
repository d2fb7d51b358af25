package mute

import (
	"fmt"
	"slices"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// Inhibitor is the inhibition rules of one configuration. All methods may be
// called from several goroutines.
type Inhibitor struct {
	rules   []*rule
	sources *match.Index[int]
	targets *match.Index[int]
}

// NewInhibitor compiles the rules. The error says which one is not valid; a
// configuration that was checked has none.
func NewInhibitor(rules []amcommon.InhibitRule) (*Inhibitor, error) {
	ih := &Inhibitor{}
	var bySource, byTarget []match.Entry[int]
	for i, r := range rules {
		compiled, err := newRule(r)
		if err != nil {
			return nil, fmt.Errorf("compile inhibition rule %d: %w", i+1, err)
		}
		ih.rules = append(ih.rules, compiled)
		bySource = append(bySource, match.Entry[int]{Set: compiled.source, Item: i})
		byTarget = append(byTarget, match.Entry[int]{Set: compiled.target, Item: i})
	}
	ih.sources, ih.targets = match.NewIndex(bySource), match.NewIndex(byTarget)
	return ih, nil
}

// Len counts the rules.
func (ih *Inhibitor) Len() int { return len(ih.rules) }

// Observe files the record as a source where its labels make it one. It must be
// called for every record that enters the store, and again when its alert fires
// after it was over; more often does no harm.
func (ih *Inhibitor) Observe(r *alert.Record) {
	if len(ih.rules) == 0 {
		return
	}
	ls := r.Load().Labels
	var room [16]int
	var text [128]byte
	for _, i := range ih.sources.Append(room[:0], ls) {
		if rule := ih.rules[i]; rule.source.Match(ls) {
			rule.sources.add(rule.key(text[:0], ls), r, rule.target.Match(ls))
		}
	}
}

// Inhibits is an alert that inhibits a at now, by the first rule that has one.
func (ih *Inhibitor) Inhibits(a *alert.Alert, now time.Time) (by *alert.Alert, ok bool) {
	by, _, ok = ih.Find(a, now)
	return by, ok
}

// Find is Inhibits with the place of the rule, from 0.
func (ih *Inhibitor) Find(a *alert.Alert, now time.Time) (by *alert.Alert, number int, ok bool) {
	if len(ih.rules) == 0 {
		return nil, 0, false
	}
	var room [16]int
	var text [128]byte
	candidates := ih.targets.Append(room[:0], a.Labels)
	slices.Sort(candidates)
	for _, i := range candidates {
		rule := ih.rules[i]
		if rule.sources.empty() || !rule.target.Match(a.Labels) {
			continue
		}
		if by, ok := rule.sources.find(rule.key(text[:0], a.Labels), now, rule.source.Match(a.Labels)); ok {
			return by, i, true
		}
	}
	return nil, 0, false
}

// Sweep forgets sources that have been over for a while. Without it, sources
// whose like is never asked for would stay.
func (ih *Inhibitor) Sweep(now time.Time) {
	for _, r := range ih.rules {
		r.sources.sweep(now)
	}
}

// rule is one compiled inhibition rule with its sources.
type rule struct {
	source, target match.Set
	equal          []string
	sources        *sources
}

func newRule(r amcommon.InhibitRule) (*rule, error) {
	source, err := matchersOf(r.SourceMatch, r.SourceMatchRE, r.SourceMatchers)
	if err != nil {
		return nil, err
	}
	target, err := matchersOf(r.TargetMatch, r.TargetMatchRE, r.TargetMatchers)
	if err != nil {
		return nil, err
	}
	equal := slices.Compact(slices.Sorted(slices.Values(r.Equal)))
	return &rule{source: match.NewSet(source), target: match.NewSet(target), equal: equal, sources: newSources()}, nil
}

// matchersOf joins the two old forms and the current one.
func matchersOf(equal map[string]string, regexps amcommon.MatchRegexps, ms amcommon.Matchers) ([]*labels.Matcher, error) {
	var out []*labels.Matcher
	add := func(t labels.MatchType, name, value string) error {
		m, err := labels.NewMatcher(t, name, value)
		out = append(out, m)
		return err
	}
	for name, value := range equal {
		if err := add(labels.MatchEqual, name, value); err != nil {
			return nil, err
		}
	}
	for name, re := range regexps {
		if err := add(labels.MatchRegexp, name, re.String()); err != nil {
			return nil, err
		}
	}
	return append(out, ms...), nil
}

// key appends to b the values of the equal labels; nothing stands for a missing
// one.
func (r *rule) key(b []byte, ls alert.Labels) []byte {
	for _, n := range r.equal {
		b = append(append(b, ls.Get(n)...), 0xff)
	}
	return b
}
