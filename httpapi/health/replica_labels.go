package health

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/doctor"
)

const (
	// maxComparedAlerts limits the number of alerts to inspect. A sample is enough, because a
	// misconfigured source adds the replica label to all of its alerts.
	maxComparedAlerts = 5000
	// maxComparedLabels limits the replica labels of one alert, because each costs a pass over its labels.
	maxComparedLabels = 8
	// maxValues limits the number of label values in a finding.
	maxValues = 5
)

// duplicateKey is equal for alerts that differ only in the value of one label. otherLabelsHash is
// the hash of the remaining labels.
type duplicateKey struct {
	label           string
	otherLabelsHash uint64
}

// duplicateSet describes the alerts that share a duplicateKey.
type duplicateSet struct {
	values  []string
	example string
}

// findReplicaLabels returns the replica labels that cause duplicate alerts, ordered by descending
// number of duplicates. Two alerts are duplicates if they differ only in such a label. Prometheus
// should drop these labels with alert_relabel_configs.
func findReplicaLabels(alerts iter.Seq[*alert.Alert]) []doctor.ReplicaLabel {
	groups := map[duplicateKey]*duplicateSet{}
	n := 0
	for a := range alerts {
		n++
		if n > maxComparedAlerts {
			break
		}
		compared := 0
		for name, value := range a.Labels.All() {
			if compared < maxComparedLabels && isReplicaLabel(name) {
				compared++
				addDuplicate(groups, a, name, value)
			}
		}
	}
	found := map[string]*doctor.ReplicaLabel{}
	for key, g := range groups {
		if len(g.values) < 2 {
			continue
		}
		t := found[key.label]
		if t == nil {
			t = &doctor.ReplicaLabel{Label: key.label, Example: g.example}
			found[key.label] = t
		}
		t.Alerts += len(g.values) - 1
		t.Example = min(t.Example, g.example)
		t.Values = append(t.Values, g.values...)
		slices.Sort(t.Values)
		t.Values = slices.Compact(t.Values)
		t.Values = t.Values[:min(len(t.Values), maxValues)]
	}
	var out []doctor.ReplicaLabel
	for _, t := range found {
		out = append(out, *t)
	}
	slices.SortFunc(out, func(a, b doctor.ReplicaLabel) int {
		return cmp.Or(cmp.Compare(b.Alerts, a.Alerts), cmp.Compare(a.Label, b.Label))
	})
	return out
}

// addDuplicate records one label of the alert in the matching duplicateSet.
func addDuplicate(groups map[duplicateKey]*duplicateSet, a *alert.Alert, name, value string) {
	key := duplicateKey{name, uint64(a.Labels.HashSelected(func(n string) bool { return n != name }))}
	g := groups[key]
	if g == nil {
		g = &duplicateSet{example: a.Name()}
		groups[key] = g
	}
	g.values = appendValue(g.values, value)
}

func appendValue(list []string, s string) []string {
	if slices.Contains(list, s) || len(list) > 64 {
		return list
	}
	return append(list, s)
}

// isReplicaLabel reports whether label is commonly used to distinguish Prometheus replicas. Labels
// such as instance, cluster or replicaset do not count, because alerts that differ in them are
// about different things.
func isReplicaLabel(label string) bool {
	label = strings.ToLower(label)
	return strings.HasSuffix(strings.TrimRight(label, "_"), "replica") ||
		slices.Contains([]string{"prometheus", "prometheus_server", "prometheus_instance", "prom", "ruler", "scraper"}, label)
}
