package match

import (
	"fmt"
	"maps"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// LabelSet returns the labels of the alert that ms describe. It omits labels with an empty value, and returns
// an error unless each label has exactly one value.
func LabelSet(ms []*labels.Matcher) (map[string]string, error) {
	set := make(map[string]string, len(ms))
	for _, m := range ms {
		if m.Type != labels.MatchEqual {
			return nil, fmt.Errorf("%.100s is not a label: an alert has one value of each, such as %.100s=\"x\"", m, m.Name)
		}
		if value, ok := set[m.Name]; ok && value != m.Value {
			return nil, fmt.Errorf("%.100s is both %.100q and %.100q, but an alert has one value of each label; remove one", m.Name, value, m.Value)
		}
		set[m.Name] = m.Value
	}
	maps.DeleteFunc(set, func(_, value string) bool { return value == "" })
	return set, nil
}
