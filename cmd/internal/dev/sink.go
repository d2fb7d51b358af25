package dev

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// sink is a webhook receiver that prints its notifications.
type sink struct {
	screen *screen
	nodes  []*node
	now    func() time.Time
	// broken makes the notifications to the receiver oncall fail.
	broken atomic.Bool
}

// webhookMessage holds the fields of a webhook payload that the demo prints.
type webhookMessage struct {
	Status   string `json:"status"`
	Receiver string `json:"receiver"`
	Reason   string `json:"notification_reason"`
	// ExternalURL identifies the sender, because each node of the demo has its own.
	ExternalURL string `json:"externalURL"`
	Alerts      []struct {
		Status string            `json:"status"`
		Labels map[string]string `json:"labels"`
	} `json:"alerts"`
	CommonAnnotations map[string]string `json:"commonAnnotations"`
}

const maxMessageBytes = 4 << 20

func (s *sink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m webhookMessage
	if err := json.NewDecoder(io.LimitReader(r.Body, maxMessageBytes)).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if m.Receiver == "oncall" && s.broken.Load() {
		http.Error(w, "simulated outage", http.StatusServiceUnavailable)
		return
	}
	s.screen.print(m.format(s.now(), s.senderOf(&m)))
}

// senderOf returns the name of the node that sent m.
func (s *sink) senderOf(m *webhookMessage) string {
	for _, n := range s.nodes {
		if n.url() == strings.TrimSuffix(m.ExternalURL, "/")+"/" {
			return n.name
		}
	}
	return "an unknown node"
}

// format renders m for the terminal.
func (m *webhookMessage) format(now time.Time, sender string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  NOTIFICATION %s from %s to %s", now.Format(time.TimeOnly), strings.ToUpper(m.Status), sender, m.Receiver)
	if m.Reason != "" {
		fmt.Fprintf(&b, " (%s)", m.Reason)
	}
	b.WriteByte('\n')
	for _, name := range []string{"escalation", "summary"} {
		if text := m.CommonAnnotations[name]; text != "" {
			fmt.Fprintf(&b, "          %s\n", text)
		}
	}
	for _, a := range m.Alerts {
		fmt.Fprintf(&b, "          %-8s %s\n", a.Status, formatLabels(a.Labels))
	}
	return b.String()
}

// formatLabels returns the alertname followed by the other labels, sorted.
func formatLabels(labels map[string]string) string {
	var out []string
	for name, value := range labels {
		if name != "alertname" {
			out = append(out, name+"="+value)
		}
	}
	slices.Sort(out)
	return strings.Join(append([]string{labels["alertname"]}, out...), " ")
}
