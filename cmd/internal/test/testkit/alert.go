package testkit

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"
)

// Alert is an alert that a scenario posts or expects. Times are seconds on the scenario's timeline.
// Methods return modified copies.
type Alert struct {
	Labels      map[string]string
	Annotations map[string]string
	URL         string

	start, end span
}

// span is an optional range of times. An exact time has lo == hi.
type span struct {
	set    bool
	lo, hi float64
}

// A returns an alert with the given label names and values, which alternate.
func A(pairs ...string) Alert { return Alert{Labels: pairMap(pairs)} }

func pairMap(pairs []string) map[string]string {
	if len(pairs)%2 != 0 {
		panic(fmt.Sprintf("BUG: odd number of arguments (%d): %q", len(pairs), pairs))
	}
	m := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	return m
}

// Annotate adds the given annotation names and values, which alternate.
func (a Alert) Annotate(pairs ...string) Alert {
	annotations := maps.Clone(a.Annotations)
	if annotations == nil {
		annotations = map[string]string{}
	}
	maps.Copy(annotations, pairMap(pairs))
	a.Annotations = annotations
	return a
}

// From sets the start time. In an expected alert, the notified start time must match it exactly.
func (a Alert) From(at float64) Alert {
	a.start = span{true, at, at}
	return a
}

// FromIn sets a range for the start time of an expected alert.
func (a Alert) FromIn(lo, hi float64) Alert {
	a.start = span{true, lo, hi}
	return a
}

// To sets the end time. In an expected resolved alert, the notified end time must match it exactly.
func (a Alert) To(at float64) Alert {
	a.end = span{true, at, at}
	return a
}

// ToIn sets a range for the end time of an expected resolved alert.
func (a Alert) ToIn(lo, hi float64) Alert {
	a.end = span{true, lo, hi}
	return a
}

// Link sets the generator URL.
func (a Alert) Link(url string) Alert {
	a.URL = url
	return a
}

// API converts the alert for posting. t0 is the start of the timeline.
func (a Alert) API(t0 time.Time) APIAlert {
	out := APIAlert{Labels: a.Labels, Annotations: a.Annotations, GeneratorURL: a.URL}
	if a.start.set {
		t := timeAt(t0, a.start.lo)
		out.StartsAt = &t
	}
	if a.end.set {
		t := timeAt(t0, a.end.lo)
		out.EndsAt = &t
	}
	return out
}

// timeAt converts a point on the timeline to a time, with the API's millisecond precision.
func timeAt(t0 time.Time, at float64) time.Time {
	return t0.Add(Seconds(at)).Round(time.Millisecond).UTC()
}

// String returns the alert's labels.
func (a Alert) String() string { return labelString(a.Labels) }

func labelString(labels map[string]string) string {
	var b strings.Builder
	b.WriteByte('{')
	for i, name := range slices.Sorted(maps.Keys(labels)) {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s=%q", name, labels[name])
	}
	b.WriteByte('}')
	return b.String()
}

// Fingerprint returns Alertmanager's fingerprint of a label set as 16 hexadecimal digits. It is the
// FNV-1a hash of the labels, sorted by name, with a 0xff byte after each name and each value.
func Fingerprint(labels map[string]string) string {
	h := fnv.New64a()
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		_, _ = h.Write([]byte(name + "\xff" + labels[name] + "\xff"))
	}
	return fmt.Sprintf("%016x", h.Sum64())
}

// commonPairs returns the entries that are equal in all maps.
func commonPairs(all []map[string]string) map[string]string {
	if len(all) == 0 {
		return map[string]string{}
	}
	out := maps.Clone(all[0])
	if out == nil {
		out = map[string]string{}
	}
	for _, m := range all[1:] {
		maps.DeleteFunc(out, func(k, v string) bool { w, ok := m[k]; return !ok || w != v })
	}
	return out
}

// Seconds converts a number of seconds to a duration.
func Seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second))
}
