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
	// broken makes the notifications to the members of the rotation fail.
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
	if isMember := m.Receiver == "ann" || m.Receiver == "bob"; isMember && s.broken.Load() {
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
	heading := fmt.Sprintf("NOTIFICATION %s from %s to %s", strings.ToUpper(m.Status), sender, m.Receiver)
	if m.Reason != "" {
		heading += " (" + m.Reason + ")"
	}
	text := "\n" + wrap(now.Format(time.TimeOnly)+"  ", heading)
	const indent = "          "
	for _, name := range []string{"escalation", "summary"} {
		if annotation := m.CommonAnnotations[name]; annotation != "" {
			text += wrap(indent, annotation)
		}
	}
	for _, a := range m.Alerts {
		text += wrap(fmt.Sprintf("%s%-8s ", indent, a.Status), formatLabels(a.Labels))
	}
	return text
}

// screenWidth is the number of columns that the output fits in.
const screenWidth = 80

// wrap returns prefix and text, in lines that break between words and are indented like the first.
func wrap(prefix, text string) string {
	var b strings.Builder
	line := prefix
	for _, word := range strings.Fields(text) {
		if len(line) > len(prefix) && len(line)+len(word) > screenWidth {
			b.WriteString(strings.TrimRight(line, " ") + "\n")
			line = strings.Repeat(" ", len(prefix))
		}
		line += word + " "
	}
	return b.String() + strings.TrimRight(line, " ") + "\n"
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
