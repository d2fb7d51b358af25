package inhibit

import (
	"fmt"
	"slices"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// Inhibitor evaluates the inhibition rules of one configuration. It is safe for concurrent use.
type Inhibitor struct {
	rules   []*rule
	sources *match.Index[int]
	targets *match.Index[int]
}

// New compiles the rules. If a rule is invalid, it returns an error that names the first such rule.
// That cannot happen with a validated configuration.
func New(rules []amcommon.InhibitRule) (*Inhibitor, error) {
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

// Len returns the number of rules.
func (ih *Inhibitor) Len() int { return len(ih.rules) }

// Observe indexes r under each rule whose source side it matches. It must be called for every
// record that enters the store, and again whenever a resolved alert fires again. It is idempotent.
func (ih *Inhibitor) Observe(r *alert.Record) {
	if len(ih.rules) == 0 {
		return
	}
	ls := r.Load().Labels
	var buf [16]int
	var keyBuf [128]byte
	for _, i := range ih.sources.AppendCandidates(buf[:0], ls) {
		if rule := ih.rules[i]; rule.source.Match(ls) {
			rule.sources.add(rule.appendKey(keyBuf[:0], ls), r, rule.target.Match(ls))
		}
	}
}

// IsTarget reports whether any rule could inhibit an alert with these labels.
func (ih *Inhibitor) IsTarget(ls alert.Labels) bool {
	var buf [16]int
	return slices.ContainsFunc(ih.targets.AppendCandidates(buf[:0], ls), func(i int) bool { return ih.rules[i].target.Match(ls) })
}

// Inhibits returns a source that inhibits the alert at the given time. The source comes from the
// first rule that applies.
func (ih *Inhibitor) Inhibits(a *alert.Alert, now time.Time) (by *alert.Alert, ok bool) {
	by, _, ok = ih.Find(a, now)
	return by, ok
}

// Find is like Inhibits, but also returns the index of the rule.
func (ih *Inhibitor) Find(a *alert.Alert, now time.Time) (by *alert.Alert, index int, ok bool) {
	if len(ih.rules) == 0 {
		return nil, 0, false
	}
	var buf [16]int
	var keyBuf [128]byte
	candidates := ih.targets.AppendCandidates(buf[:0], a.Labels)
	slices.Sort(candidates)
	for _, i := range candidates {
		rule := ih.rules[i]
		if rule.sources.isEmpty() || !rule.target.Match(a.Labels) {
			continue
		}
		twoSided := rule.source.Match(a.Labels)
		if by, ok := rule.sources.find(rule.appendKey(keyBuf[:0], a.Labels), now, twoSided); ok {
			return by, i, true
		}
	}
	return nil, 0, false
}

// Reset drops all sources.
func (ih *Inhibitor) Reset() {
	for _, r := range ih.rules {
		r.sources.clear()
	}
}

// Sweep drops the sources that resolved more than five minutes ago. Call it periodically, because
// queries drop only the sources that they happen to visit.
func (ih *Inhibitor) Sweep(now time.Time) {
	for _, r := range ih.rules {
		r.sources.sweep(now)
	}
}
