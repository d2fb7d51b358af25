package inhibit

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// Inhibitor evaluates the inhibition rules of one configuration. It is safe for concurrent use.
type Inhibitor struct {
	rules   []*rule
	sources *match.Index[int]
	targets *match.Index[int]
}

// New compiles the rules. It returns an error that names the first invalid rule, which a validated
// configuration does not have.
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
	var budget match.Budget
	for _, i := range ih.sources.AppendCandidates(buf[:0], ls) {
		if rule := ih.rules[i]; rule.source.MatchWithin(&budget, ls) {
			rule.sources.add(rule.appendKey(keyBuf[:0], ls), r, rule.target.MatchWithin(&budget, ls) || budget.Exceeded())
		}
	}
}

// IsTarget reports whether any rule could inhibit an alert with these labels.
func (ih *Inhibitor) IsTarget(ls alert.Labels) bool {
	var buf [16]int
	var budget match.Budget
	return slices.ContainsFunc(ih.targets.AppendCandidates(buf[:0], ls), func(i int) bool { return ih.rules[i].target.MatchWithin(&budget, ls) }) || budget.Exceeded()
}

// Inhibits returns an alert that inhibits a at now, from the first rule that has one.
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
	var budget match.Budget
	for _, i := range candidates {
		rule := ih.rules[i]
		if rule.sources.isEmpty() || !rule.target.MatchWithin(&budget, a.Labels) {
			continue
		}
		// If matching is too expensive, assume that the alert is on both sides, so that it cannot
		// inhibit itself.
		both := rule.source.MatchWithin(&budget, a.Labels) || budget.Exceeded()
		if by, ok := rule.sources.find(rule.appendKey(keyBuf[:0], a.Labels), now, both); ok {
			return by, i, true
		}
	}
	return nil, 0, false
}

// Sweep drops the sources that resolved more than five minutes ago. Call it periodically: queries
// only drop the sources that they come across.
func (ih *Inhibitor) Sweep(now time.Time) {
	for _, r := range ih.rules {
		r.sources.sweep(now)
	}
}

// rule is one compiled inhibition rule with its sources.
type rule struct {
	source, target match.Set
	equal          []string
	sources        *sourceIndex
}

func newRule(r amcommon.InhibitRule) (*rule, error) {
	source, err := joinMatchers(r.SourceMatch, r.SourceMatchRE, r.SourceMatchers)
	if err != nil {
		return nil, err
	}
	target, err := joinMatchers(r.TargetMatch, r.TargetMatchRE, r.TargetMatchers)
	if err != nil {
		return nil, err
	}
	equal := slices.Compact(slices.Sorted(slices.Values(r.Equal)))
	return &rule{source: match.NewSet(source), target: match.NewSet(target), equal: equal, sources: newSourceIndex()}, nil
}

// joinMatchers merges the deprecated match and match_re forms with the matchers form.
func joinMatchers(equal map[string]string, regexps amcommon.MatchRegexps, ms amcommon.Matchers) ([]*labels.Matcher, error) {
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

// appendKey appends to b the values of the rule's equal labels, with "" for a missing label. A long
// key is replaced by its hash, because each rule keeps a copy.
func (r *rule) appendKey(b []byte, ls alert.Labels) []byte {
	const maxKeyLength = 256
	start := len(b)
	for _, n := range r.equal {
		b = append(append(b, ls.Get(n)...), 0xff)
	}
	if len(b)-start > maxKeyLength {
		sum := sha256.Sum256(b[start:])
		return append(append(b[:start], sum[:]...), 0) // no other key ends with 0
	}
	return b
}

// Explain describes in a sentence how the rule with this index makes source inhibit target. It
// points out labels that neither alert has, because it is easy to overlook that they count as
// equal.
func Explain(rule int, equal []string, target, source alert.Labels) string {
	text := fmt.Sprintf("By inhibition rule %d", rule+1)
	if len(equal) == 0 {
		return text + ", which asks for no equal labels."
	}
	var missing []string
	for _, name := range equal {
		if target.Get(name) == "" && source.Get(name) == "" {
			missing = append(missing, name)
		}
	}
	text += ": equal " + strings.Join(equal, ", ") + "."
	if len(missing) > 0 {
		text += " Neither alert has " + strings.Join(missing, " or ") + ", which counts as equal."
	}
	return text
}

// resolvedTTL is how long a resolved source stays indexed. It is long enough for any update in
// flight to arrive first.
const resolvedTTL = 5 * time.Minute

// sourceIndex holds the source alerts of one rule, keyed by the values of its equal labels.
type sourceIndex struct {
	mu      sync.RWMutex
	buckets map[string]*bucket
}

// bucket holds the sources with one key. Sources that also match the rule's target side are in
// twoSided.
type bucket struct {
	mu         sync.Mutex
	sourceOnly recordSet
	twoSided   recordSet
}

// recordSet is a set of sources. hint is the source that was firing at the last query.
type recordSet struct {
	records map[*alert.Record]struct{}
	hint    *alert.Record
}

func newSourceIndex() *sourceIndex { return &sourceIndex{buckets: make(map[string]*bucket)} }

// add indexes a record. twoSided is true if it also matches the target side.
func (s *sourceIndex) add(key []byte, r *alert.Record, twoSided bool) {
	s.mu.Lock()
	b := s.buckets[string(key)]
	if b == nil {
		b = &bucket{}
		s.buckets[string(key)] = b
	}
	// Lock the bucket before unlocking the map, so that sweep cannot remove it in between.
	b.mu.Lock()
	s.mu.Unlock()
	defer b.mu.Unlock()
	set := &b.sourceOnly
	if twoSided {
		set = &b.twoSided
	}
	if set.records == nil {
		set.records = make(map[*alert.Record]struct{})
	}
	set.records[r] = struct{}{}
}

// find returns a source that fires at now. If sourceOnly is set, it skips sources that also match
// the target side.
func (s *sourceIndex) find(key []byte, now time.Time, sourceOnly bool) (*alert.Alert, bool) {
	s.mu.RLock()
	b := s.buckets[string(key)]
	s.mu.RUnlock()
	if b == nil {
		return nil, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if a, ok := b.sourceOnly.find(now); ok || sourceOnly {
		return a, ok
	}
	return b.twoSided.find(now)
}

func (s *recordSet) find(now time.Time) (*alert.Alert, bool) {
	if s.hint != nil {
		if a := s.hint.Load(); !a.Resolved(now) {
			return a, true
		}
		s.hint = nil
	}
	for r := range s.records {
		a := r.Load()
		if !a.Resolved(now) {
			s.hint = r
			return a, true
		}
		if a.Resolved(now.Add(-resolvedTTL)) {
			delete(s.records, r)
		}
	}
	return nil, false
}

// sweep drops the sources that resolved more than resolvedTTL ago.
func (s *sourceIndex) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, b := range s.buckets {
		b.mu.Lock()
		if b.sourceOnly.sweep(now)+b.twoSided.sweep(now) == 0 {
			delete(s.buckets, key)
		}
		b.mu.Unlock()
	}
}

// sweep drops the sources that resolved more than resolvedTTL ago, and returns how many remain.
func (s *recordSet) sweep(now time.Time) int {
	for r := range s.records {
		if r.Load().Resolved(now.Add(-resolvedTTL)) {
			delete(s.records, r)
			if s.hint == r {
				s.hint = nil
			}
		}
	}
	return len(s.records)
}

// isEmpty reports whether there are no sources.
func (s *sourceIndex) isEmpty() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.buckets) == 0
}
