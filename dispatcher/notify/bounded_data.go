package notify

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
)

// The limits on the data of a plain message, in bytes of JSON.
const (
	// maxPairsBytes limits each set of labels or annotations, and maxValueBytes a truncated value.
	maxPairsBytes = 1500
	maxValueBytes = 200
	maxURLBytes   = 1000
	// maxGroupKeyBytes limits the group key in every payload. See boundedGroupKey.
	maxGroupKeyBytes = 8000
)

// fingerprintName names the annotation that holds the original fingerprint of a shortened alert. An
// alert whose labels were shortened also gets it as a label, so that it stays distinct from others.
const fingerprintName = "tocsin_fingerprint"

// bounded returns a copy of m in which each alert and each set of labels has a bounded size.
// Shortening the texts is not enough, because some notifiers also send labels. The copy keeps all
// alerts that are to be sent, so that counts stay true, and the group key and the incident key.
func (m *Message) bounded(sendResolved bool) *Message {
	alerts := m.alertsToSend(sendResolved)
	if len(alerts) == 0 {
		return m
	}
	// Destinations are usually rendered from the common labels, so those are dropped last.
	common := alerts[0].Alert.Labels.Map()
	for _, t := range alerts[1:] {
		shared := map[string]string{}
		for name, value := range t.Alert.Labels.All() {
			if common[name] == value {
				shared[name] = value
			}
		}
		common = shared
	}
	for n, t := range alerts {
		if a, cut := boundedAlert(t.Alert, common); cut {
			alerts[n].Alert = a
		}
	}
	group, _ := boundedPairs(m.GroupLabels.Map(), nil)
	route, _ := boundedPairs(m.RouteLabels, nil)
	short := *m
	short.GroupLabels, short.RouteLabels, short.Alerts = alert.NewLabels(group), route, alerts
	return &short
}

// boundedAlert returns a copy of a that is at most about 4 KB of JSON, and reports whether anything
// was cut. The copy has a's fingerprint. Labels that are named in preferred are dropped last.
func boundedAlert(a *alert.Alert, preferred map[string]string) (*alert.Alert, bool) {
	short, fingerprint := *a, prommodel.Fingerprint(a.Fingerprint).String()
	labels, labelsCut := boundedPairs(a.Labels.Map(), preferred)
	if labelsCut {
		labels[fingerprintName] = fingerprint
		short.Labels = alert.NewLabels(labels)
	}
	annotations, annotationsCut := boundedPairs(a.Annotations.Map(), nil)
	annotations[fingerprintName] = fingerprint
	short.Annotations = alert.NewAnnotations(annotations)
	if jsonSize(a.GeneratorURL) > maxURLBytes {
		short.GeneratorURL = ""
	}
	return &short, labelsCut || annotationsCut || short.GeneratorURL != a.GeneratorURL
}

// essentialNames are the labels and annotations that boundedPairs always keeps.
var essentialNames = []string{prommodel.AlertNameLabel, alert.SeverityLabel, alert.PathAnnotation, "summary"}

// boundedPairs returns a copy of all that fits maxPairsBytes, and reports whether anything was cut.
// It keeps essentialNames, then the names in preferred, then the shortest pairs.
func boundedPairs(all, preferred map[string]string) (kept map[string]string, cut bool) {
	type pair struct {
		name       string
		rank, size int
	}
	sorted, total := make([]pair, 0, len(all)), 0
	for name, value := range all {
		p := pair{name, 2, pairSize(name, value)}
		if slices.Contains(essentialNames, name) {
			p.rank = 0
		} else if preferred[name] != "" {
			p.rank = 1
		}
		sorted, total = append(sorted, p), total+p.size
	}
	kept = map[string]string{}
	if total <= maxPairsBytes {
		maps.Copy(kept, all)
		return kept, false
	}
	slices.SortFunc(sorted, func(a, b pair) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.size, b.size), strings.Compare(a.name, b.name))
	})
	free := maxPairsBytes
	for _, p := range sorted {
		value := all[p.name]
		if p.rank == 0 || p.size > free && free > maxValueBytes {
			value = field{max: maxValueBytes, count: jsonSize}.truncate(value, ellipsis, noEscape)
		}
		if size := pairSize(p.name, value); size <= free {
			kept[p.name], free = value, free-size
		}
	}
	return kept, true
}

func pairSize(name, value string) int { return jsonSize(name) + jsonSize(value) + len(`"":"",`) }

// boundedGroupKey replaces the end of an overlong group key with its hash. Receivers file incidents
// under this key, so it must be the same in every form of a message.
func boundedGroupKey(key string) string {
	if jsonSize(key) <= maxGroupKeyBytes {
		return key
	}
	return fmt.Sprintf("%s%x", truncateValue(key, valueWidth), sha256.Sum256([]byte(key)))
}
