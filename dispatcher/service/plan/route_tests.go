package plan

import (
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/inhibit"
)

// TestRouter routes the alerts of routing tests with one configuration. It is not safe for concurrent use.
type TestRouter struct {
	config    *config.Config
	inhibitor *inhibit.Inhibitor
}

// NewTestRouter returns a TestRouter for c. It fails only if an inhibition rule does not compile.
func NewTestRouter(c *config.Config) (*TestRouter, error) {
	inhibitor, err := inhibit.New(c.InhibitRules)
	if err != nil {
		return nil, err
	}
	return &TestRouter{c, inhibitor}, nil
}

// Route routes the alerts of t, without silences, and returns the places of each.
func (tr *TestRouter) Route(t config.RouteTest) [][]Place {
	defer tr.inhibitor.Reset()
	var records []*alert.Record
	for _, a := range t.Alerts {
		records = append(records, alert.NewRecord(alert.FromLabels(alert.NewLabels(a.Labels))))
	}
	never := func(*alert.Alert, time.Time) bool { return false }
	ev := newEvaluation(tr.config)
	ev.routeAlerts(&Input{Silenced: never, Acked: never, Now: t.At}, tr.inhibitor, records)
	var places [][]Place
	for _, r := range records {
		places = append(places, ev.places[r.Load().Hash])
	}
	return places
}
