package testkit

import (
	"cmp"
	"fmt"
	"maps"
	"time"
)

// Notification is an expected notification. The expected status, common labels, common annotations
// and fingerprints are derived from its alerts.
type Notification struct {
	Firing, Resolved []Alert
	// Group holds the group labels.
	Group map[string]string
	// Receiver is the receiver's name. The default is "hook".
	Receiver string
	// Key is the group key. If it is empty, any key matches.
	Key string
	// Reason is the notification reason, which Alertmanager sends since 0.30. If it is empty, any
	// reason matches.
	Reason string
	// AllowExtra permits alerts in addition to the expected ones, and skips the checks of common
	// labels and annotations. Use it only in scenarios that test the number and timing of
	// notifications.
	AllowExtra bool
}

// differences lists how m differs from w.
func (w Notification) differences(m *Message, t0 time.Time) []string {
	d := &diffs{t0: t0}
	d.text("version", m.Version, "4")
	d.text("receiver", m.Receiver, orElse(w.Receiver, "hook"))
	d.pairs("groupLabels", m.GroupLabels, w.Group)
	if w.Key != "" {
		d.text("groupKey", m.GroupKey, w.Key)
	} else if m.GroupKey == "" {
		d.add("groupKey is empty")
	}
	if w.Reason != "" {
		d.text("notification_reason", m.Reason, w.Reason)
	}
	if m.TruncatedAlerts != 0 {
		d.add("truncatedAlerts is %d, want 0", m.TruncatedAlerts)
	}
	if m.ExternalURL == "" {
		d.add("externalURL is empty")
	}
	status := "resolved"
	if len(w.Firing) > 0 {
		status = "firing"
	}
	d.text("status", m.Status, status)
	w.compareAlerts(d, m)
	return d.list
}

func (w Notification) compareAlerts(d *diffs, m *Message) {
	got := map[string]MessageAlert{}
	for _, a := range m.Alerts {
		id := labelString(a.Labels)
		if _, twice := got[id]; twice {
			d.add("alert %s appears twice", id)
		}
		got[id] = a
	}
	d.checkOrder(m.Alerts)
	for _, want := range w.Firing {
		d.alert(got, want, "firing")
	}
	for _, want := range w.Resolved {
		d.alert(got, want, "resolved")
	}
	if w.AllowExtra {
		return
	}
	for id, a := range got {
		d.add("unwanted alert %s (%s)", id, a.Status)
	}
	d.pairs("commonLabels", m.CommonLabels, commonPairs(w.collect(func(a Alert) map[string]string { return a.Labels })))
	d.pairs("commonAnnotations", m.CommonAnnotations, commonPairs(w.collect(func(a Alert) map[string]string { return a.Annotations })))
}

func (w Notification) collect(f func(Alert) map[string]string) []map[string]string {
	var out []map[string]string
	for _, list := range [][]Alert{w.Firing, w.Resolved} {
		for _, a := range list {
			out = append(out, f(a))
		}
	}
	return out
}

// String summarizes the notification.
func (w Notification) String() string {
	return fmt.Sprintf("firing %v resolved %v", w.Firing, w.Resolved)
}

// diffs collects differences.
type diffs struct {
	t0   time.Time
	list []string
}

func (d *diffs) add(format string, args ...any) {
	d.list = append(d.list, fmt.Sprintf(format, args...))
}

func (d *diffs) text(field, got, want string) {
	if got != want {
		d.add("%s is %q, want %q", field, got, want)
	}
}

func (d *diffs) pairs(field string, got, want map[string]string) {
	if !maps.Equal(got, want) {
		d.add("%s is %s, want %s", field, labelString(got), labelString(want))
	}
}

// alert compares an expected alert with the received alert that has the same labels. It deletes
// that alert from the map, so that only unexpected alerts remain at the end.
func (d *diffs) alert(got map[string]MessageAlert, want Alert, status string) {
	id := want.String()
	a, ok := got[id]
	if !ok {
		d.add("alert %s (%s) is missing", id, status)
		return
	}
	delete(got, id)
	d.text(id+" status", a.Status, status)
	d.text(id+" fingerprint", a.Fingerprint, Fingerprint(want.Labels))
	d.text(id+" generatorURL", a.GeneratorURL, want.URL)
	d.pairs(id+" annotations", a.Annotations, want.Annotations)
	if !want.start.set {
		panic("BUG: the wanted alert " + id + " has no start")
	}
	d.time(id+" startsAt", a.StartsAt, want.start)
	switch {
	case status == "firing":
		if !a.EndsAt.IsZero() {
			d.add("%s endsAt is %v, want none for a firing alert", id, a.EndsAt)
		}
	case !want.end.set:
		panic("BUG: the wanted resolved alert " + id + " has no end")
	default:
		d.time(id+" endsAt", a.EndsAt, want.end)
	}
}

// checkOrder checks that the alerts are sorted by job and then instance.
func (d *diffs) checkOrder(alerts []MessageAlert) {
	for i := 1; i < len(alerts); i++ {
		a, b := alerts[i-1].Labels, alerts[i].Labels
		if cmp.Or(cmp.Compare(a["job"], b["job"]), cmp.Compare(a["instance"], b["instance"])) > 0 {
			d.add("alert %s is sorted before %s", labelString(a), labelString(b))
		}
	}
}

// time checks that a received time lies within the expected span, to the millisecond.
func (d *diffs) time(field string, got time.Time, want span) {
	lo, hi := timeAt(d.t0, want.lo), timeAt(d.t0, want.hi)
	if got.Before(lo) || got.After(hi) {
		d.add("%s is at %.3f s, want %s", field, got.Sub(d.t0).Seconds(), want)
	}
}

// String formats the span in seconds.
func (s span) String() string {
	if s.lo == s.hi {
		return fmt.Sprintf("%.3f s", s.lo)
	}
	return fmt.Sprintf("%.3f to %.3f s", s.lo, s.hi)
}

func orElse(s, def string) string {
	if s == "" {
		return def
	}
	return s
}
