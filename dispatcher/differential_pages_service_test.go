package dispatcher_test

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// pagedNetwork holds the services of a scenario. Both programs reach them with their real integrations, over
// in-memory connections.
type pagedNetwork struct {
	*pageScenario
	t0 time.Time

	mu sync.Mutex
	// accepted holds the messages by service and group key.
	accepted streams
	// received holds all messages in their order, including the rejected ones.
	received []pagedMessage
}

// pagedMessage is a request as a service sees it.
type pagedMessage struct {
	streamMessage
	// index is the position of the integration in its receiver.
	index        int
	service, key string
	status       int
	// isCut is set if max_alerts has kept an alert out.
	isCut bool
	// hungUp is when the client stopped waiting for the response, or 0.
	hungUp time.Duration
	body   []byte
}

func (m pagedMessage) isAccepted() bool { return m.status == http.StatusOK }

// hasSenderOf reports whether two messages come from the same integration.
func (m pagedMessage) hasSenderOf(o pagedMessage) bool {
	return m.receiver == o.receiver && m.index == o.index
}

func (m pagedMessage) String() string {
	return fmt.Sprintf("%v %s from %s/%d to %s %s (%d)", m.at.Truncate(sec), m.describeAlerts(), m.receiver, m.index, m.service, m.key, m.status)
}

// describeAlerts marks a resolved alert with a minus.
func (m streamMessage) describeAlerts() (text string) {
	for _, name := range slices.Sorted(maps.Keys(m.alerts)) {
		text += map[bool]string{true: "+", false: "-"}[m.fires(name)] + name
	}
	return text
}

func (m streamMessage) fires(name string) bool {
	a, ok := m.alerts[name]
	return ok && a.Ends == 0
}

// isPartOf reports whether o has each alert of m, in the same state.
func (m streamMessage) isPartOf(o streamMessage) bool {
	for name := range m.alerts {
		if m.fires(name) != o.fires(name) || m.ends(name) != o.ends(name) {
			return false
		}
	}
	return true
}

func (m streamMessage) ends(name string) bool { return m.alerts[name].Ends != 0 }

func newPagedNetwork(s *pageScenario) *pagedNetwork {
	return &pagedNetwork{pageScenario: s, t0: time.Now(), accepted: make(streams)}
}

func (n *pagedNetwork) dial(context.Context, string, string) (net.Conn, error) {
	if o := n.outageAt(time.Since(n.t0)); o != nil && o.status == 0 {
		return nil, errRefused
	}
	client, server := net.Pipe()
	go func() { // the bubble waits for it
		defer server.Close()
		r, err := http.ReadRequest(bufio.NewReader(server))
		if err != nil {
			return
		}
		status, i := n.receive(r)
		if status == http.StatusOK && n.delay > 0 {
			n.respondSlowly(server, i)
		}
		fmt.Fprintf(server, "HTTP/1.1 %d Status\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status)
	}()
	return client, nil
}

// respondSlowly waits before the response to the ith message. The service has acted on it even if the client hangs up.
func (n *pagedNetwork) respondSlowly(c net.Conn, i int) {
	c.SetReadDeadline(time.Now().Add(n.delay))
	if _, err := io.Copy(io.Discard, c); err == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.received[i].hungUp = time.Since(n.t0)
	}
}

// pagedRequest has the fields of a webhook's request, and those of PagerDuty's.
type pagedRequest struct {
	Receiver, GroupKey, Status string
	TruncatedAlerts            int
	Alerts                     []struct {
		Status string
		Labels map[string]string
	}
	RoutingKey string `json:"routing_key"`
	DedupKey   string `json:"dedup_key"`
	Payload    struct{ Summary, Class string }
}

// statuses returns the status of each alert, by its name.
func (r pagedRequest) statuses() map[string]string {
	all := make(map[string]string)
	for _, a := range r.Alerts {
		all[a.Labels["alertname"]] = a.Status
	}
	if r.Status == "firing" && !slices.Contains(slices.Collect(maps.Values(all)), "firing") {
		all["unlisted"] = "firing" // because of max_alerts
	}
	for field := range strings.FieldsSeq(r.Payload.Summary) {
		if name, status, _ := strings.Cut(field, "="); status == "firing" || status == "resolved" {
			all[name] = status
		}
	}
	return all
}

// receive records a request, and returns the status of its response and its index in received.
func (n *pagedNetwork) receive(r *http.Request) (status, i int) {
	var request pagedRequest
	body, err := io.ReadAll(r.Body)
	if err != nil || json.Unmarshal(body, &request) != nil {
		return http.StatusBadRequest, -1
	}
	user, _, _ := r.BasicAuth()
	m := pagedMessage{
		streamMessage: streamMessage{at: time.Since(n.t0), receiver: cmp.Or(request.Receiver, request.Payload.Class), alerts: make(map[string]streamAlert)},
		service:       r.Host + r.URL.Path + request.RoutingKey, key: cmp.Or(request.GroupKey, fmt.Sprintf("%.6s", request.DedupKey)),
	}
	m.index, _ = strconv.Atoi(user) // 0 without a user
	for name, status := range request.statuses() {
		m.alerts[name] = newStreamAlert(n.t0, n.t0, time.Now(), status == "resolved")
	}
	m.isCut, m.status, m.body = request.TruncatedAlerts > 0, n.statusFor(m.streamMessage), body
	n.mu.Lock()
	defer n.mu.Unlock()
	n.received = append(n.received, m)
	if m.isAccepted() {
		n.accepted.add(m.service, m.key, m.streamMessage)
	}
	return m.status, len(n.received) - 1
}

func (s *pageScenario) statusFor(m streamMessage) int {
	if o := s.outageAt(m.at); o != nil {
		return cmp.Or(o.status, http.StatusServiceUnavailable)
	}
	// Tocsin's plain fallback message has no list of alerts. It must not hide that a live alert is blocked.
	if _, ok := m.alerts["a0"]; s.rejection != 0 && (ok || len(m.alerts) == 0) {
		return s.rejection
	}
	return http.StatusOK
}
