//go:build linux

package chaos

import (
	"errors"
	"net/url"
	"strings"

	"tocsin/cmd/internal/test/testkit"
)

// arrival is a request that the sink received.
type arrival struct {
	Notification Notification
	// Code is the status of the response, or 0 if the sender disconnected before the sink
	// responded.
	Code int
	// Problem is set if the request is not a valid notification.
	Problem string
}

// arrivals returns all requests that the sink has received so far. Requests from before the start
// of the workload have negative times.
func (tb *Testbed) arrivals() []arrival {
	var out []arrival
	for _, a := range tb.Sink.Arrivals() {
		t, err := parseNotification(a.Message)
		if a.Problem == "" && err != nil {
			a.Problem = err.Error()
		}
		t.At, t.ID = a.At.Sub(tb.startTime).Seconds(), a.Header.Get("Idempotency-Key")
		out = append(out, arrival{Notification: t, Code: a.Code, Problem: a.Problem})
	}
	return out
}

// accepted returns the notifications that got a 2xx response.
func (tb *Testbed) accepted() []Notification {
	var out []Notification
	for _, a := range tb.arrivals() {
		if a.Code/100 == 2 && a.Problem == "" {
			out = append(out, a.Notification)
		}
	}
	return out
}

// parseNotification converts a webhook body, which may be nil. It does not set At and ID.
func parseNotification(m *testkit.Message) (Notification, error) {
	if m == nil || m.GroupLabels["alertname"] == "" || len(m.Alerts) == 0 {
		return Notification{}, errors.New("a message without a group or without alerts")
	}
	t := Notification{Group: m.GroupLabels["alertname"], Receiver: m.Receiver}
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
