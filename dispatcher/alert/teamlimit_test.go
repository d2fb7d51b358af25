package alert_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

func TestTeamLimit(t *testing.T) {
	s := alert.NewStore(alert.Options{PerAlertnameLimit: 3})
	limit := func(now time.Duration, n int) {
		s.LimitTeams(base.Add(now), []alert.TeamLimit{{Name: "db", Max: n, Owns: func(ls alert.Labels) bool { return ls.Get("alertname") != "web" }}})
	}
	put := func(what string, now time.Duration, name, instance string, end time.Duration, dropped bool) {
		t.Helper()
		res := s.Put(base.Add(now), []alert.Alert{member(name, instance, times{end: end, updated: now})})
		if (res.Limited > 0) != dropped || dropped && res.Dropped[0].Team != "db" {
			t.Errorf("%s: dropped %+v", what, res.Dropped)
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
	put("a new alert after the end before the refresh", 3*time.Minute, "y", "1", time.Hour, true)
	put("an alert that fires again", 3*time.Minute, "x", "2", time.Hour, true)
	put("a resolve", 4*time.Minute, "x", "1", 4*time.Minute, false)
	put("a new alert after a resolve", 4*time.Minute, "y", "1", time.Hour, false)
	s.LimitTeams(base.Add(4*time.Minute), nil)
	put("without limits", 4*time.Minute, "y", "2", time.Hour, false)
}
