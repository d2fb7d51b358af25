package alert_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
)

// newInstanceAlert returns an alert with the labels alertname and instance.
func newInstanceAlert(name, instance string, ts times) alert.Alert {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name, "instance": instance}))
	a.StartsAt, a.EndsAt, a.UpdatedAt = at(ts.start), at(ts.end), at(ts.updated)
	return a
}

// At every step, the quota agrees with a count over the whole store.
func TestQuotaCountsFiringAlerts(t *testing.T) {
	const limit = 2
	rapid.Check(t, func(t *rapid.T) {
		s := alert.NewStore(alert.Options{PerAlertnameLimit: limit})
		clock := time.Duration(0)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			clock += time.Duration(rapid.IntRange(0, 3).Draw(t, "pause")) * time.Second
			now := base.Add(clock)
			if rapid.IntRange(0, 9).Draw(t, "what") == 0 {
				s.GC(now)
				continue
			}
			a := newInstanceAlert(rapid.SampledFrom([]string{"x", "x", "x", "y"}).Draw(t, "name"),
				fmt.Sprint(rapid.IntRange(0, 3).Draw(t, "instance")), times{start: clock - time.Second, updated: clock})
			a.EndsAt = now.Add(time.Duration(rapid.IntRange(0, 8).Draw(t, "length")) * time.Second).UnixNano()

			firing := countFiring(s, a.Name(), now)
			r, known := s.Get(a.Hash)
			wantAdmitted := firing < limit || known && (!r.Load().Resolved(now) || a.Resolved(now))
			if !known && a.Resolved(now) {
				wantAdmitted = countFiring(s, a.Name(), base.Add(-time.Hour)) < limit // all stored alerts
			}
			res := s.Put(now, []alert.Alert{a})
			if (res.Limited == 0) != wantAdmitted {
				t.Fatalf("with %d alerts of %s firing, Limited = %d for %s; want admitted = %t", firing, a.Name(), res.Limited, describe(&a), wantAdmitted)
			}
			if n := countFiring(s, a.Name(), now); n > limit {
				t.Fatalf("%d alerts of %s fire, the limit is %d", n, a.Name(), limit)
			}
		}
	})
}

func countFiring(s *alert.Store, name string, now time.Time) int {
	n := 0
	for r := range s.All() {
		if a := r.Load(); a.Name() == name && !a.Resolved(now) {
			n++
		}
	}
	return n
}

func TestQuotaFreesCapacity(t *testing.T) {
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 1})
	put := func(now time.Duration, a alert.Alert) int {
		t.Helper()
		return s.Put(base.Add(now), []alert.Alert{a}).Limited
	}
	if put(0, newInstanceAlert("x", "1", times{end: time.Minute})) != 0 {
		t.Errorf("the first alert was dropped, want it admitted")
	}
	if put(0, newInstanceAlert("x", "2", times{end: time.Minute})) != 1 || s.Len() != 1 {
		t.Errorf("the second alert was admitted, want it dropped")
	}
	if put(0, newInstanceAlert("y", "1", times{end: time.Minute})) != 0 {
		t.Errorf("an alert with another alertname was dropped, want it admitted")
	}
	if put(time.Second, newInstanceAlert("x", "1", times{end: 2 * time.Minute, updated: time.Second})) != 0 {
		t.Errorf("a refresh was dropped, want it admitted")
	}
	if put(time.Minute, newInstanceAlert("x", "2", times{end: 3 * time.Minute})) != 1 {
		t.Errorf("a new alert was admitted at the original end of a refreshed alert, want it dropped")
	}
	if put(2*time.Minute, newInstanceAlert("x", "2", times{end: 3 * time.Minute})) != 0 {
		t.Errorf("a new alert was dropped after the first had timed out, want it admitted")
	}
	if put(2*time.Minute, newInstanceAlert("x", "2", times{end: 2 * time.Minute, updated: 2 * time.Minute})) != 0 {
		t.Errorf("a resolution was dropped, want it admitted")
	}
	if put(2*time.Minute, newInstanceAlert("x", "3", times{end: 9 * time.Minute})) != 0 {
		t.Errorf("a new alert was dropped after a resolution, want it admitted")
	}
	if put(2*time.Minute, newInstanceAlert("x", "1", times{start: 2 * time.Minute, end: 9 * time.Minute, updated: 2 * time.Minute})) != 1 {
		t.Errorf("an alert that fires again was admitted beyond the limit, want it dropped")
	}
}

// The quota must not keep collected records in memory.
func TestQuotaReleasesCollectedRecords(t *testing.T) {
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 5})
	a := newInstanceAlert("x", "1", times{end: time.Minute})
	r := weak.Make(s.Put(base, []alert.Alert{a}).Changes[0].Record)
	if got := s.GC(base.Add(time.Hour)); len(got) != 1 {
		t.Fatalf("collected %d records, want 1", len(got))
	}
	runtime.GC()
	if r.Value() != nil {
		t.Errorf("a collected record is still reachable")
	}
	runtime.KeepAlive(s)
}

func TestQuotaMetrics(t *testing.T) {
	reg := prometheus.NewRegistry()
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 1, NamesInMetrics: true, Registerer: reg})
	s.Put(base, []alert.Alert{
		newInstanceAlert("x", "1", times{end: time.Minute}), newInstanceAlert("x", "2", times{end: time.Minute}), newInstanceAlert("x", "3", times{end: time.Minute}),
	})
	want := `
# HELP alertmanager_alerts_limited_total Alerts that were dropped because their alertname was at its limit.
# TYPE alertmanager_alerts_limited_total counter
alertmanager_alerts_limited_total{alertname="x"} 2
# HELP alertmanager_alerts_per_alert_limit Maximum number of firing alerts per alertname, or 0 if unlimited.
# TYPE alertmanager_alerts_per_alert_limit gauge
alertmanager_alerts_per_alert_limit 1
`
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "alertmanager_alerts_limited_total", "alertmanager_alerts_per_alert_limit"); err != nil {
		t.Error(err)
	}
}

// The quota and the metric for an alertname outlive its first alert, and must not keep that alert's
// labels in memory.
func TestNamesKeepNoLabelsAlive(t *testing.T) {
	t.Parallel()
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 2, NamesInMetrics: true})
	put := func(instance string, end time.Duration) weak.Pointer[byte] {
		a := newInstanceAlert("x", instance, times{end: end})
		s.Put(base, []alert.Alert{a})
		return weak.Make(unsafe.StringData(a.Name()))
	}
	first, _, dropped := put("first", time.Second), put("stays", 48*time.Hour), put("dropped", time.Hour)
	s.GC(base.Add(24 * time.Hour))
	runtime.GC()
	if first.Value() != nil || dropped.Value() != nil {
		t.Errorf("labels still in memory: collected alert %v, dropped alert %v; want neither", first.Value() != nil, dropped.Value() != nil)
	}
	runtime.KeepAlive(s)
}
