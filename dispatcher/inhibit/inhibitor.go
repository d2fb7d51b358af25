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

// Inhibitor is the inhibition rules of one configuration. All methods may be
// called from several goroutines.
type Inhibitor struct {
	rules   []*rule
	sources *match.Index[int]
	targets *match.Index[int]
}

// New compiles the rules. The error says which one is not valid; a
// configuration that was checked has none.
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
	var budget match.Budget
	for _, i := range ih.sources.AppendCandidates(room[:0], ls) {
		if rule := ih.rules[i]; rule.source.MatchWithin(&budget, ls) {
			rule.sources.add(rule.key(text[:0], ls), r, rule.target.MatchWithin(&budget, ls) || budget.Exceeded())
		}
	}
}

// IsTarget reports whether a rule could ever inhibit an alert with these labels.
func (ih *Inhibitor) IsTarget(ls alert.Labels) bool {
	var room [16]int
	var budget match.Budget
	return slices.ContainsFunc(ih.targets.AppendCandidates(room[:0], ls), func(i int) bool { return ih.rules[i].target.MatchWithin(&budget, ls) }) || budget.Exceeded()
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
	candidates := ih.targets.AppendCandidates(room[:0], a.Labels)
	slices.Sort(candidates)
	var budget match.Budget
	for _, i := range candidates {
		rule := ih.rules[i]
		if rule.sources.empty() || !rule.target.MatchWithin(&budget, a.Labels) {
			continue
		}
		// In doubt the alert is on both sides, so that it cannot inhibit itself.
		both := rule.source.MatchWithin(&budget, a.Labels) || budget.Exceeded()
		if by, ok := rule.sources.find(rule.key(text[:0], a.Labels), now, both); ok {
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
// one. A long key is replaced by its hash, because each rule keeps a copy.
func (r *rule) key(b []byte, ls alert.Labels) []byte {
	const longestKey = 256
	start := len(b)
	for _, n := range r.equal {
		b = append(append(b, ls.Get(n)...), 0xff)
	}
	if len(b)-start > longestKey {
		sum := sha256.Sum256(b[start:])
		return append(append(b[:start], sum[:]...), 0) // no other key ends with 0
	}
	return b
}

// Explain says by which rule, counted from 0, one alert inhibits another, and what is
// easily overlooked: labels that neither of them has are equal.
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

// stale is how long a source has been over when it is forgotten.
const stale = 5 * time.Minute

// sources are the source alerts of one rule, by the values of its equal labels.
type sources struct {
	mu      sync.RWMutex
	buckets map[string]*bucket
}

// bucket holds the sources with the same values, those that match the rule's
// target side too apart. hint is a source of each that fired when last asked.
type bucket struct {
	mu    sync.Mutex
	pure  side
	mixed side
}

type side struct {
	records map[*alert.Record]struct{}
	hint    *alert.Record
}

func newSources() *sources { return &sources{buckets: make(map[string]*bucket)} }

// add files a record; mixed says that it matches the target side too.
func (s *sources) add(key []byte, r *alert.Record, mixed bool) {
	s.mu.Lock()
	b := s.buckets[string(key)]
	if b == nil {
		b = &bucket{}
		s.buckets[string(key)] = b
	}
	// The bucket is locked before the map is let go, so that sweep cannot
	// take it away in between.
	b.mu.Lock()
	s.mu.Unlock()
	defer b.mu.Unlock()
	sd := &b.pure
	if mixed {
		sd = &b.mixed
	}
	if sd.records == nil {
		sd.records = make(map[*alert.Record]struct{})
	}
	sd.records[r] = struct{}{}
}

// find is a source that fires at now. pureOnly leaves out those that match the
// target side too.
func (s *sources) find(key []byte, now time.Time, pureOnly bool) (*alert.Alert, bool) {
	s.mu.RLock()
	b := s.buckets[string(key)]
	s.mu.RUnlock()
	if b == nil {
		return nil, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if a, ok := b.pure.find(now); ok || pureOnly {
		return a, ok
	}
	return b.mixed.find(now)
}

func (d *side) find(now time.Time) (*alert.Alert, bool) {
	if d.hint != nil {
		if a := d.hint.Load(); !a.Resolved(now) {
			return a, true
		}
		d.hint = nil
	}
	for r := range d.records {
		a := r.Load()
		if !a.Resolved(now) {
			d.hint = r
			return a, true
		}
		if a.Resolved(now.Add(-stale)) {
			delete(d.records, r)
		}
	}
	return nil, false
}

// sweep forgets what has been over for a while.
func (s *sources) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, b := range s.buckets {
		b.mu.Lock()
		if b.pure.sweep(now)+b.mixed.sweep(now) == 0 {
			delete(s.buckets, key)
		}
		b.mu.Unlock()
	}
}

func (d *side) sweep(now time.Time) int {
	for r := range d.records {
		if r.Load().Resolved(now.Add(-stale)) {
			delete(d.records, r)
			if d.hint == r {
				d.hint = nil
			}
		}
	}
	return len(d.records)
}

// empty reports whether there is no source at all.
func (s *sources) empty() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.buckets) == 0
}
