package dev

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/charmbracelet/x/ansi"
)

// sink is a webhook receiver that prints its notifications.
type sink struct {
	screen *screen
	nodes  []*node
	now    func() time.Time
	// broken makes the notifications to the members of the rotation fail.
	broken atomic.Bool
}

// webhookMessage is the payload that mainConfig defines. The node words it, as it would for a phone.
type webhookMessage struct {
	State    string `json:"state"`
	Title    string `json:"title"`
	Where    string `json:"where"`
	Why      string `json:"why"`
	Receiver string `json:"receiver"`
	// ExternalURL identifies the sender, because each node of the demo has its own.
	ExternalURL string `json:"externalURL"`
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

// screenWidth is the number of columns that the output fits in.
const screenWidth = 80

// format renders m in up to three lines: what is wrong, where, and who was notified.
func (m *webhookMessage) format(now time.Time, sender string) string {
	const indent = "          "
	text := "\n" + fitLine(now.Format(time.TimeOnly)+"  "+m.State+": "+m.Title)
	if m.Where != "" {
		text += fitLine(indent + m.Where)
	}
	return text + fitLine(fmt.Sprintf("%s%s notified %s. %s", indent, sender, m.Receiver, m.Why))
}

// fitLine returns text as one line, shortened to screenWidth.
func fitLine(text string) string {
	return ansi.Truncate(strings.TrimRight(text, " "), screenWidth, "…") + "\n"
}
