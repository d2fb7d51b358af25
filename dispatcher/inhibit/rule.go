package inhibit

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// rule is one compiled inhibition rule with its sources.
type rule struct {
	source, target match.Set
	equal          []string
	sources        *sourceIndex
}

func newRule(r amcommon.InhibitRule) (*rule, error) {
	source, err := match.FromConfig(r.SourceMatch, r.SourceMatchRE, r.SourceMatchers)
	if err != nil {
		return nil, err
	}
	target, err := match.FromConfig(r.TargetMatch, r.TargetMatchRE, r.TargetMatchers)
	if err != nil {
		return nil, err
	}
	equal := slices.Compact(slices.Sorted(slices.Values(r.Equal)))
	return &rule{source: match.NewSet(source), target: match.NewSet(target), equal: equal, sources: newSourceIndex()}, nil
}

// appendKey appends an alert's index key to b. The key consists of the values of the labels in
// r.equal, with "" for a missing label. A long key is replaced by its hash to save memory, because
// each rule keeps a copy.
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

// Explain returns a sentence that describes why a rule lets the source alert inhibit the target
// alert, given the rule's index and its "equal" list. It points out labels that neither alert has,
// because it is easy to overlook that they count as equal.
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
