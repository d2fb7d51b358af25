package render

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/text/markup"
)

// The limits on the data of a plain message, in bytes of JSON.
const (
	// maxPairsBytes limits each set of labels or annotations, and maxValueBytes a truncated value.
	maxPairsBytes = 1500
	maxValueBytes = 200
	maxURLBytes   = 1000
	// maxGroupKeyBytes limits the group key in every payload. See BoundedGroupKey.
	maxGroupKeyBytes = 8000
)

// fingerprintName names the annotation that holds the original fingerprint of a shortened alert. An
// alert whose labels were shortened also gets it as a label, so that it stays distinct from others.
const fingerprintName = "tocsin_fingerprint"

// BoundedAlert returns a copy of a that is at most about 4 KB of JSON, and reports whether anything
// was cut. The copy has a's fingerprint. Labels that are named in preferred are dropped last.
func BoundedAlert(a *alert.Alert, preferred map[string]string) (*alert.Alert, bool) {
	short, fingerprint := *a, prommodel.Fingerprint(a.Fingerprint).String()
	labels, labelsCut := BoundedPairs(a.Labels.Map(), preferred)
	if labelsCut {
		labels[fingerprintName] = fingerprint
		short.Labels = alert.NewLabels(labels)
	}
	annotations, annotationsCut := BoundedPairs(a.Annotations.Map(), nil)
	annotations[fingerprintName] = fingerprint
	short.Annotations = alert.NewAnnotations(annotations)
	if markup.JSONSize(a.GeneratorURL) > maxURLBytes {
		short.GeneratorURL = ""
	}
	return &short, labelsCut || annotationsCut || short.GeneratorURL != a.GeneratorURL
}

// essentialNames are the labels and annotations that BoundedPairs always keeps.
var essentialNames = []string{prommodel.AlertNameLabel, alert.SeverityLabel, alert.PathAnnotation, "summary"}

// BoundedPairs returns a copy of all that fits maxPairsBytes, and reports whether anything was cut.
// It keeps essentialNames, then the names in preferred, then the shortest pairs.
func BoundedPairs(all, preferred map[string]string) (kept map[string]string, cut bool) {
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
		sorted = append(sorted, p)
		total += p.size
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
			value = field{Max: maxValueBytes, Count: markup.JSONSize}.truncate(value, ellipsis, noEscape)
		}
		if size := pairSize(p.name, value); size <= free {
			kept[p.name] = value
			free -= size
		}
	}
	return kept, true
}

func pairSize(name, value string) int {
	return markup.JSONSize(name) + markup.JSONSize(value) + len(`"":"",`)
}

// BoundedGroupKey replaces the end of an overlong group key with its hash. Receivers file incidents
// under this key, so it must be the same in every form of a message.
func BoundedGroupKey(key string) string {
	if markup.JSONSize(key) <= maxGroupKeyBytes {
		return key
	}
	return fmt.Sprintf("%s%x", TruncateValue(key, valueWidth), sha256.Sum256([]byte(key)))
}

// AlertSize returns an upper bound on the size of a as JSON.
func AlertSize(a *alert.Alert) int {
	const fixedBytes = 220 // field names, times, status and fingerprint
	size := fixedBytes + markup.JSONSize(a.GeneratorURL)
	for _, set := range []iter.Seq2[string, string]{a.Labels.All(), a.Annotations.All()} {
		for name, value := range set {
			size += pairSize(name, value)
		}
	}
	return size
}
