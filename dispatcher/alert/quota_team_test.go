package alert_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

func TestTeamLimit(t *testing.T) {
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 3})
	limit := func(now time.Duration, n int) {
		s.SetTeamLimits(base.Add(now), []alert.TeamLimit{{Name: "db", Max: n, Owns: func(ls alert.Labels) bool { return ls.Get("alertname") != "web" }}})
	}
	put := func(step string, now time.Duration, name, instance string, end time.Duration, dropped bool) {
		t.Helper()
		res := s.Put(base.Add(now), []alert.Alert{newInstanceAlert(name, instance, times{end: end, updated: now})})
		if (res.Limited > 0) != dropped || dropped && res.Dropped[0].Team != "db" {
			t.Errorf("%s: Dropped = %+v, want dropped for team db = %t", step, res.Dropped, dropped)
		}
	}
	put("before any limit", 0, "x", "1", time.Minute, false)
	put("before any limit", 0, "x", "2", time.Minute, false)
	limit(0, 1)
	put("a refresh above a lowered limit", time.Second, "x", "1", time.Hour, false)
	put("a new alert above the limit", time.Second, "y", "1", time.Hour, true)
	put("an alert of another team", time.Second, "web", "1", time.Hour, false)
	limit(time.Second, 2)
	put("a new alert at the limit", 2*time.Second, "x", "3", time.Hour, true)
	put("a new alert at the limit", 2*time.Second, "x", "4", time.Hour, true)
	put("a new alert after a timeout", time.Minute, "x", "5", 2*time.Minute, false)
	put("a refresh", 90*time.Second, "x", "5", time.Hour, false)
	put("a new alert while a refreshed one is past its original end", 3*time.Minute, "y", "1", time.Hour, true)
	put("an alert that fires again", 3*time.Minute, "x", "2", time.Hour, true)
	put("a resolve", 4*time.Minute, "x", "1", 4*time.Minute, false)
	put("a new alert after a resolve", 4*time.Minute, "y", "1", time.Hour, false)
	s.SetTeamLimits(base.Add(4*time.Minute), nil)
	put("without limits", 4*time.Minute, "y", "2", time.Hour, false)
}

func TestTeamLimitBoundsResolvedAlerts(t *testing.T) {
	s := alert.NewStore(alert.Options{})
	s.SetTeamLimits(base, []alert.TeamLimit{{Name: "db", Max: 2, Owns: func(alert.Labels) bool { return true }}})
	resolved := func(instances ...string) (all []alert.Alert) {
		for _, i := range instances {
			all = append(all, newInstanceAlert("x", i, times{end: time.Second, updated: time.Second}))
		}
		return all
	}
	now := base.Add(time.Minute)
	s.Put(now, resolved("1", "2", "3", "4"))
	if s.Len() != 2 {
		t.Errorf("%d resolved alerts are stored, want 2", s.Len())
	}
	if s.Merge(now, resolved("5")).Limited > 0 {
		t.Error("a resolved alert that another node had accepted was dropped")
	}
	if s.Put(now, []alert.Alert{newInstanceAlert("x", "6", times{end: 48 * time.Hour})}).Limited > 0 {
		t.Error("a firing alert was dropped because resolved alerts counted against the limit")
	}
	now = now.Add(24 * time.Hour)
	s.GC(now)
	if s.Put(now, resolved("7")).Limited > 0 {
		t.Error("an alert was dropped because collected alerts still count against the limit")
	}
}

func TestTeamLimitBoundsBytes(t *testing.T) {
	s := alert.NewStore(alert.Options{})
	s.SetTeamLimits(base, []alert.TeamLimit{{Name: "db", Max: 100, Owns: func(alert.Labels) bool { return true }}})
	large := alert.NewAnnotations(map[string]string{"a": strings.Repeat("x", 1<<20)})
	put := func(instance int, now time.Duration, annotations alert.Annotations) *alert.Alert {
		a := newInstanceAlert("x", strconv.Itoa(instance), times{end: now + time.Hour, updated: now})
		a.Annotations = annotations
		s.Put(base.Add(now), []alert.Alert{a})
		if r, ok := s.Get(a.Hash); ok {
			return r.Load()
		}
		return nil
	}
	for i := range 40 {
		put(i, 0, large)
	}
	whole := 0
	for r := range s.All() {
		if r.Load().Annotations.Equal(large) {
			whole++
		}
	}
	if s.Len() != 40 || whole != 32 {
		t.Errorf("%d alerts of 1 MiB are stored, %d of them whole; want 40 and 32", s.Len(), whole)
	}
	if put(50, 0, alert.Annotations{}) == nil {
		t.Fatal("a small alert was dropped because large alerts exhausted the byte limit")
	}
	if a := put(50, time.Minute, large); a.Annotations.Size() > 0 || a.EndsAt != base.Add(time.Minute+time.Hour).UnixNano() {
		t.Errorf("alert that grew beyond the limit has %d bytes of annotations and ends at %v; want the old annotations and the new end", a.Annotations.Size(), alert.Time(a.EndsAt))
	}
	a := put(51, time.Minute, alert.NewAnnotations(map[string]string{"summary": "It burns", "trace": strings.Repeat("é", 1<<19)}))
	trace := a.Annotations.Get("trace")
	if a.Annotations.Size() > 4096 || a.Annotations.Get("summary") != "It burns" || len(trace) < 4000 || !strings.HasSuffix(trace, "é…") {
		t.Errorf("new alert beyond the limit has the annotations %.100v, want the summary and 4 KiB of the trace", a.Annotations.Map())
	}
	if _, checksum, _ := s.GetWithChecksum(a.Hash); checksum != a.Checksum() {
		t.Error("the checksum is not that of the shortened alert")
	}
	put(0, time.Minute, alert.Annotations{})
	if !put(52, time.Minute, large).Annotations.Equal(large) {
		t.Error("a large alert was shortened although another alert had shrunk")
	}
}

// Labels cannot be shortened, but only those of firing alerts cost another alert its place.
func TestTeamLimitBoundsFiringLabels(t *testing.T) {
	s := alert.NewStore(alert.Options{})
	s.SetTeamLimits(base, []alert.TeamLimit{{Name: "db", Max: 100, Owns: func(alert.Labels) bool { return true }}})
	accepted := func(first int, now, end time.Duration) (count int) {
		for i := range 40 {
			a := newInstanceAlert("x", strconv.Itoa(first+i)+strings.Repeat("x", 1<<20), times{end: end, updated: now})
			count += 1 - s.Put(base.Add(now), []alert.Alert{a}).Limited
		}
		return count
	}
	if n := accepted(0, 0, time.Hour); n != 32 {
		t.Errorf("%d alerts with labels of 1 MiB fire, want 32", n)
	}
	accepted(0, time.Minute, time.Minute)
	if n := accepted(100, 2*time.Minute, 3*time.Minute); n != 32 {
		t.Errorf("%d alerts fire after the others have resolved, want 32", n)
	}
	if n := accepted(200, 4*time.Minute, time.Hour); n != 32 {
		t.Errorf("%d alerts fire after the others have timed out, want 32", n)
	}
}

func TestEndsForAMissingPeerCountAgainstNoLimit(t *testing.T) {
	limits := []alert.TeamLimit{{Name: "db", Max: 40, Owns: func(alert.Labels) bool { return true }}}
	large := alert.NewAnnotations(map[string]string{"a": strings.Repeat("x", 1<<20)})
	for _, reloads := range []bool{false, true} {
		s := alert.NewStore(alert.Options{PerAlertnameLimit: 40, PeerMissingSince: func() (time.Time, bool) { return time.Time{}, true }})
		s.SetTeamLimits(base, limits)
		isWhole := func(instance int, now, end time.Duration) bool {
			a := newInstanceAlert("x", strconv.Itoa(instance), times{end: end, updated: now})
			a.Annotations = large
			s.Put(base.Add(now), []alert.Alert{a})
			r, ok := s.Get(a.Hash)
			return ok && r.Load().Annotations.Equal(large)
		}
		for i := range 40 {
			isWhole(i, 0, 24*time.Hour)
			isWhole(i, time.Minute, time.Minute)
		}
		s.GC(base.Add(time.Hour))
		if s.Len() != 40 {
			t.Fatalf("%d ends are kept, want 40", s.Len())
		}
		if reloads {
			s.SetTeamLimits(base.Add(time.Hour), limits)
		}
		if live, end := isWhole(50, time.Hour, 2*time.Hour), isWhole(51, time.Hour, time.Hour); !live || !end {
			t.Errorf("reload %t: a new live alert is stored whole: %t, and a new end: %t", reloads, live, end)
		}
	}
}

// Nodes that reach a limit at the same time have accepted different alerts.
func TestLimitsAllowAlertsFromOtherNodes(t *testing.T) {
	team := alert.NewStore(alert.Options{})
	team.SetTeamLimits(base, []alert.TeamLimit{{Name: "db", Max: 1, Owns: func(alert.Labels) bool { return true }}})
	for name, s := range map[string]*alert.Store{"team": team, "alertname": alert.NewStore(alert.Options{PerAlertnameLimit: 1})} {
		s.Put(base, []alert.Alert{newInstanceAlert("x", "own", times{end: time.Hour})})
		for i := range 100 {
			s.Merge(base, []alert.Alert{newInstanceAlert("x", strconv.Itoa(i), times{end: time.Hour})})
		}
		if s.Len() != 5 {
			t.Errorf("%s: %d alerts are stored, want 5", name, s.Len())
		}
		res := s.Put(base.Add(time.Minute), []alert.Alert{newInstanceAlert("x", "0", times{end: time.Minute, updated: time.Minute})})
		if len(res.Changes) != 1 || res.Changes[0].Kind != alert.Resolved {
			t.Errorf("%s: resolving another node's alert: Put() = %+v, want one Resolved change", name, res)
		}
		if s.Put(base.Add(time.Minute), []alert.Alert{newInstanceAlert("x", "new", times{end: time.Hour})}).Limited != 1 {
			t.Errorf("%s: a posted alert was accepted above the limit", name)
		}
	}
}
