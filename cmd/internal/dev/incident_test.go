package dev

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestIncidentEscalatesAndEnds(t *testing.T) {
	v := &model.ConfigVersion{YAML: []byte(mainConfig("http://127.0.0.1:1/")), Tocsin: []byte(extensionsConfig)}
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if warnings := config.Warnings(config.MainFile, v); len(warnings) > 0 {
		t.Errorf("the demo's configuration has warnings: %v", warnings)
	}
	began := time.Date(2026, 11, 20, 8, 0, 0, 0, time.UTC)
	now, delay := began.Add(90*time.Second), c.Extensions.Receivers["oncall"].Escalate[0].After
	if !slices.ContainsFunc(incidentAlerts(began, now), func(a postableAlert) bool {
		return a.Labels["severity"] == "critical" && a.EndsAt.After(now) && now.Sub(a.StartsAt) > delay+repostInterval
	}) {
		t.Errorf("no critical alert has fired for %s after 90 s", delay)
	}
	now = began.Add(incidentLength)
	for _, a := range incidentAlerts(began, now) {
		if a.EndsAt.After(now) {
			t.Errorf("%v still fires at the end of the incident", a.Labels)
		}
	}
}
