package notify_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

func TestMain(m *testing.M) {
	if err := config.InitMode(config.ModeDefault, nil); err != nil {
		panic(err)
	}
	// With a custom CA bundle, the AWS SDK would use its own client.
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// loadIntegrations loads a configuration with one receiver, and returns its integrations.
func loadIntegrations(t testing.TB, text string, o config.Options) []*notify.Integration {
	t.Helper()
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(text)}, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range c.Receivers {
		return r.Integrations
	}
	t.Fatal("the configuration has no receiver")
	return nil
}

// alertStart is the start time of all alerts in these tests.
var alertStart = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// newAlert returns an alert with the given label names and values.
func newAlert(resolved bool, pairs ...string) notify.MessageAlert {
	m := make(map[string]string)
	for i := 0; i+1 < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	a := alert.FromLabels(alert.NewLabels(m))
	a.StartsAt = alertStart.UnixNano()
	a.UpdatedAt = alertStart.Add(time.Minute).UnixNano()
	a.EndsAt = alertStart.Add(time.Hour).UnixNano()
	a.Annotations = alert.NewAnnotations(map[string]string{"summary": "It burns", "description": "Bad & <worse>"})
	return notify.MessageAlert{Alert: &a, Resolved: resolved}
}

// message returns a message with one firing and one resolved alert.
func message() *notify.Message {
	return &notify.Message{
		GroupKey:    `{}/{severity="critical"}:{alertname="Down"}`,
		Receiver:    "a.b",
		GroupLabels: alert.NewLabels(map[string]string{"alertname": "Down"}),
		RouteLabels: map[string]string{"team": "core"},
		Reason:      model.ReasonNewAlerts,
		Alerts: []notify.MessageAlert{
			newAlert(false, "alertname", "Down", "instance", "two", "severity", "critical"),
			newAlert(true, "alertname", "Down", "instance", "one", "severity", "critical"),
		},
		Now:            alertStart.Add(2 * time.Hour),
		RepeatInterval: 4 * time.Hour,
		DeliveryID:     "0123456789abcdef0123456789abcdef",
	}
}

// groupSender sends the notifications of one group. It simulates a change of node by creating a new
// integration for each send. It carries Data over between sends, as the ledger does.
type groupSender struct {
	t      *testing.T
	server *httptest.Server
	config string
	data   model.Data
}

func newGroupSender(t *testing.T, config string, serve func(w http.ResponseWriter, r *http.Request, body string)) *groupSender {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		serve(w, r, string(body))
	}))
	t.Cleanup(server.Close)
	return &groupSender{t: t, server: server, config: config}
}

// send is like try, but fails the test unless the notification is delivered.
func (s *groupSender) send(reason model.Reason, severity string) notify.Result {
	s.t.Helper()
	r := s.try(reason, severity)
	if r.Err != nil {
		s.t.Fatalf("Send(%v) failed: %v", reason, r.Err)
	}
	return r
}

// try makes one attempt to send a notification about one alert.
func (s *groupSender) try(reason model.Reason, severity string) notify.Result {
	s.t.Helper()
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "A", "severity": severity}))
	m := message()
	m.Reason, m.Data, m.Alerts = reason, s.data, []notify.MessageAlert{{Alert: &a, Resolved: reason == model.ReasonAllResolved}}
	m.DeliveryID = fmt.Sprint("id", int(reason))
	text := "route: {receiver: r}\nreceivers: [{name: r, " + s.config + ", send_resolved: true, http_config: {tls_config: {insecure_skip_verify: true}}}]}]"
	r := loadIntegrations(s.t, text, toServer(s.server))[0].Send(s.t.Context(), m)
	s.data = r.Data
	return r
}
