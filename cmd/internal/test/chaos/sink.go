package chaos

import (
	"errors"
	"net/url"
	"strings"

	"tocsin/cmd/internal/test/testkit"
)

// Arrival is one request that the sink got.
type Arrival struct {
	Telling
	// Code is what the sink answered; 0 if the sender went away first.
	Code int
	// Problem says why it is not a message.
	Problem string
}

// arrivals are all requests so far. Those before the time line have times below zero.
func (w *World) arrivals() []Arrival {
	var out []Arrival
	for _, a := range w.Sink.Arrivals() {
		t, err := tellingOf(a.Message)
		if a.Problem == "" && err != nil {
			a.Problem = err.Error()
		}
		t.At, t.ID = a.At.Sub(w.zero).Seconds(), a.Header.Get("Idempotency-Key")
		out = append(out, Arrival{Telling: t, Code: a.Code, Problem: a.Problem})
	}
	return out
}

// told are the requests that were answered with 2xx.
func (w *World) told() []Telling {
	var out []Telling
	for _, a := range w.arrivals() {
		if a.Code/100 == 2 && a.Problem == "" {
			out = append(out, a.Telling)
		}
	}
	return out
}

// tellingOf is what a message says, without its time and ID; nil is no message.
func tellingOf(m *testkit.Message) (Telling, error) {
	if m == nil || m.GroupLabels["alertname"] == "" || len(m.Alerts) == 0 {
		return Telling{}, errors.New("a message without a group or without alerts")
	}
	t := Telling{Group: m.GroupLabels["alertname"], Receiver: m.Receiver}
	if u, err := url.Parse(m.ExternalURL); err == nil {
		t.Node = strings.TrimSuffix(u.Hostname(), ".test")
	}
	for _, a := range m.Alerts {
		if a.Status == "firing" {
			t.Firing = append(t.Firing, a.Labels["instance"])
		} else {
			t.Resolved = append(t.Resolved, a.Labels["instance"])
		}
	}
	return t, nil
}
