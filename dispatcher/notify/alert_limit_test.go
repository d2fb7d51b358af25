package notify_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// maxBody is the size above which a request does not count.
const maxBody = 10_000

// limitedWebhook sends a group's messages to a webhook, and keeps the ledger's state between them.
type limitedWebhook struct {
	t           *testing.T
	sink        *notifytest.Sink
	integration *notify.Integration
	known       model.AlertSet
	data        model.Data
}

// newLimitedWebhook returns a webhook whose entry continues after the start of its URL.
func newLimitedWebhook(t *testing.T, entry string, handler http.HandlerFunc) *limitedWebhook {
	s := notifytest.NewSink(t, handler)
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+entry+"}"), config.Options{})[0]
	return &limitedWebhook{t: t, sink: s, integration: i}
}

// send sends the alerts, and returns those of each request, with "|" between requests. "-a" has resolved, and
// "a!" is critical.
func (w *limitedWebhook) send(alerts string) (string, notify.Result) {
	m := notifytest.Message()
	m.Alerts, m.Known, m.Data = nil, w.known, w.data
	var firing []model.AlertHash
	for _, spec := range strings.Fields(alerts) {
		name, resolved := strings.CutPrefix(spec, "-")
		severity := map[bool]string{false: "warning", true: "critical"}[strings.HasSuffix(name, "!")]
		a := notifytest.NewAlert(resolved, "instance", name, "severity", severity)
		if m.Alerts = append(m.Alerts, a); !resolved {
			firing = append(firing, a.Alert.Hash)
		}
	}
	r := w.integration.Send(w.t.Context(), m)
	if r.Err != nil {
		w.t.Fatal(r.Err)
	}
	w.known, w.data = model.NewAlertSet(firing...), r.Data
	var requests []string
	ids := map[string]bool{}
	for _, request := range w.sink.Take() {
		if len(request.Body) > maxBody {
			continue
		}
		requests = append(requests, listedAlerts(request.Body))
		ids[request.Header.Get("Idempotency-Key")] = true
	}
	if len(ids) != len(requests) {
		w.t.Errorf("%d requests have %d delivery IDs", len(requests), len(ids))
	}
	return strings.Join(requests, " | "), r
}

func listedAlerts(body string) string {
	var payload struct {
		Alerts []struct {
			Status string
			Labels map[string]string
		}
	}
	json.Unmarshal([]byte(body), &payload)
	var listed []string
	for _, a := range payload.Alerts {
		listed = append(listed, map[string]string{"resolved": "-"}[a.Status]+a.Labels["instance"])
	}
	return strings.Join(listed, " ")
}

func TestMaxAlertsListsTheNews(t *testing.T) {
	const payload = ", payload: {alerts: '{{ toJson .Alerts }}'}"
	for name, tt := range map[string]struct {
		entry string
		// steps holds the alerts of each message, and its requests.
		steps [][2]string
	}{
		"an end takes the place of a known alert": {"', max_alerts: 3", [][2]string{
			{"a", "a"}, {"a b c d", "a b c"}, {"-a b c d", "b d -a"}, {"-b -c -d", "-b -c -d"},
		}},
		"a storm causes no further request": {"', max_alerts: 2", [][2]string{
			{"a b c d e", "a b"}, {"a b c d e", "a b"}, {"-a -b -c -d -e", "-a -b"},
		}},
		"a new alert takes the place of a known one": {"', max_alerts: 2", [][2]string{
			{"a b", "a b"}, {"a b c", "a c"}, {"-a -b -c", "-a -b | -c"},
		}},
		"an urgent alert displaces none of Alertmanager's": {"', max_alerts: 2", [][2]string{
			{"a b c z!", "z! a | b"}, {"a b c z!", "z! a"},
		}},
		"an alert that was left out gets its turn": {"', max_alerts: 2", [][2]string{
			{"a b c d", "a b"}, {"-a -b c d", "c d | -a -b"},
		}},
		"one place": {"', max_alerts: 1", [][2]string{
			{"b", "b"}, {"a b", "a"}, {"a -b", "-b"},
		}},
		"no ends": {"', max_alerts: 2, send_resolved: false", [][2]string{
			{"a b c", "a b"}, {"-a b c d", "b c"},
		}},
		"templated URL": {"/{{ .CommonLabels.severity }}', max_alerts: 2", [][2]string{
			{"c", "c"}, {"a b c z!", "a b | z!"}, {"a b -c z!", "a b | z! -c"},
		}},
		"a templated URL never says that a firing group has resolved": {"/{{ .Status }}', max_alerts: 2", [][2]string{
			{"c", "c"}, {"a b c", "a b"}, {"a b -c", "a b | a -c"},
		}},
		"an end in the only place hides no new alert": {"/{{ .Receiver }}', max_alerts: 1", [][2]string{
			{"a", "a"}, {"-a b", "-a | b"},
		}},
		"custom payload": {"', max_alerts: 2" + payload, [][2]string{
			{"c d", "c d"}, {"a b c d", "a b"}, {"a b -c -d", "a b | a -c | a -d"},
		}},
		"a custom payload never says that a firing group has resolved": {"', max_alerts: 1" + payload, [][2]string{
			{"b", "b"}, {"a -b", "a"},
		}},
	} {
		w := newLimitedWebhook(t, tt.entry, nil)
		for _, step := range tt.steps {
			if got, r := w.send(step[0]); got != step[1] || len(r.Deferred) > 0 {
				t.Errorf("%s: %q is sent as %q with %d deferred, want %q", name, step[0], got, len(r.Deferred), step[1])
			}
		}
	}
}

func TestURLSeesOnlyListedAlerts(t *testing.T) {
	paths := make(chan string, 1)
	w := newLimitedWebhook(t, "/{{ .CommonLabels.instance }}', max_alerts: 1", func(_ http.ResponseWriter, r *http.Request) { paths <- r.URL.Path })
	w.send("a b")
	if got := <-paths; got != "/a" {
		t.Errorf("requested %s, want /a, as Alertmanager does", got)
	}
}

// Without a record of the listed alerts, the ends of a storm must not cause a request each.
func TestEndsOfAnImportedStorm(t *testing.T) {
	w := newLimitedWebhook(t, "', max_alerts: 2", nil)
	w.send("a b c d e")
	w.data = nil
	if got, _ := w.send("-a -b -c -d -e"); got != "-a -b" {
		t.Errorf("sent %q, want one request", got)
	}
}

// An end that is always rejected must not repeat the first request at every tick.
func TestRejectedEndIsNotDeferredForever(t *testing.T) {
	w := newLimitedWebhook(t, "/{{ len .Alerts.Resolved }}', max_alerts: 2", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/0" {
			w.WriteHeader(http.StatusBadRequest)
		}
	})
	w.send("c")
	if _, r := w.send("a b -c"); len(r.Deferred) != 1 || r.Warning == "" {
		t.Errorf("result = %+v, want a deferred end and a warning", r)
	}
	if _, r := w.send("a b -c"); len(r.Deferred) != 0 || r.Warning == "" {
		t.Errorf("result = %+v, want only a warning", r)
	}
}

func TestSizeLimitLosesNoEnd(t *testing.T) {
	w := newLimitedWebhook(t, "'", func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > maxBody {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})
	var firing, ended string
	for n := range 60 {
		firing += fmt.Sprintf(" a%02d", n)
	}
	for n := range 20 {
		ended += fmt.Sprintf(" -z%02d", n)
	}
	w.send(strings.ReplaceAll(ended, "-", ""))
	accepted, _ := w.send(firing + ended)
	for _, end := range strings.Fields(ended) {
		if !strings.Contains(accepted, end) {
			t.Errorf("%s is not in %v", end, accepted)
		}
	}
}
