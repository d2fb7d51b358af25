package notify_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

const maxBody = 10_000

// limitedWebhook sends a group's messages to a webhook, and keeps the ledger's state between them.
type limitedWebhook struct {
	t           *testing.T
	sink        *notifytest.Sink
	integration *notify.Integration
	known       model.AlertSet
	data        model.Data
	// maxBody is the size above which a request does not count.
	maxBody int
}

// newLimitedWebhook returns a webhook whose entry continues after the start of its URL.
func newLimitedWebhook(t *testing.T, entry string, handler http.HandlerFunc) *limitedWebhook {
	s := notifytest.NewSink(t, handler)
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+entry+"}"), config.Options{})[0]
	return &limitedWebhook{t: t, sink: s, integration: i, maxBody: maxBody}
}

// send sends the alerts, and returns those of each request, with "|" between requests. "-a" has resolved, "--a" is a
// reposted end, "-a?" a spare one, and "a!" is critical.
func (w *limitedWebhook) send(alerts string) (string, notify.Result) {
	m := notifytest.Message()
	m.Alerts, m.Known, m.Data = nil, w.known, w.data
	var firing []model.AlertHash
	for _, spec := range strings.Fields(alerts) {
		name, resolved := strings.CutPrefix(spec, "-")
		severity := map[bool]string{false: "warning", true: "critical"}[strings.HasSuffix(name, "!")]
		name, isReposted := strings.CutPrefix(name, "-")
		name, isSpare := strings.CutSuffix(name, "?")
		a := notifytest.NewAlert(resolved, "instance", name, "severity", severity)
		a.Reposted, a.Spare = isReposted, isSpare
		m.Alerts = append(m.Alerts, a)
		if !resolved {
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
		if len(request.Body) > w.maxBody {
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
		Status string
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
	text := strings.Join(listed, " ")
	if payload.Status == "resolved" {
		text += " (resolved)"
	}
	return text
}

func TestMaxAlertsListsAlertmanagersAlerts(t *testing.T) {
	const payload = ", payload: {status: '{{ .Status }}', alerts: '{{ toJson .Alerts }}'}"
	for name, tt := range map[string]struct {
		settings string
		// steps holds the alerts of each message, and its requests.
		steps [][2]string
	}{
		"a storm ends as it began": {"max_alerts: 2", [][2]string{
			{"a b c d z!", "a b"}, {"-a -b -c -d -z!", "-a -b (resolved)"},
		}},
		"news beyond the limit is not named": {"max_alerts: 2", [][2]string{
			{"b c", "b c"}, {"a b c z!", "a b"}, {"a b -c z!", "a b"},
		}},
		"the group fires while an unlisted alert does": {"max_alerts: 1", [][2]string{
			{"a b", "a"}, {"-a b", "-a"}, {"-a -b", "-a (resolved)"},
		}},
		"ends that come back don't fill the whole list": {"max_alerts: 2", [][2]string{
			{"--a --b c", "-a c"}, {"--a --b -c", "-a -c (resolved)"}, {"--a b --c d", "-a b"},
		}},
		"ends that have stayed in the list do, until the group has resolved": {"max_alerts: 1", [][2]string{
			{"a b", "a"}, {"-a b", "-a"}, {"--a -b", "-a (resolved)"}, {"--a b", "b"},
		}},
		"a spare end gives up its place": {"max_alerts: 2", [][2]string{
			{"a b", "a b"}, {"-a? b c", "b c"}, {"-b? c", "-b c"},
		}},
		"no ends": {"max_alerts: 2, send_resolved: false", [][2]string{
			{"a b c", "a b"}, {"-a b c d", "b c"},
		}},
	} {
		for _, settings := range []string{tt.settings, tt.settings + payload} {
			w := newLimitedWebhook(t, "', "+settings, nil)
			for _, step := range tt.steps {
				if got, r := w.send(step[0]); got != step[1] || len(r.Deferred) > 0 {
					t.Errorf("%s, with %s: %q is sent as %q with %d deferred, want %q", name, settings, step[0], got, len(r.Deferred), step[1])
				}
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

func TestSummaryOmitsRepostedEnds(t *testing.T) {
	w := newLimitedWebhook(t, `', payload: {text: '{{ .RouteLabels.tocsin_where | toJson }}'}`, nil)
	m := notifytest.Message()
	m.Alerts = []notify.MessageAlert{notifytest.NewAlert(true, "instance", "earlier"), notifytest.NewAlert(true, "instance", "later")}
	m.Alerts[0].Reposted = true
	if r := w.integration.Send(t.Context(), m); r.Err != nil {
		t.Fatal(r.Err)
	}
	if body := w.sink.Take()[0].Body; !strings.Contains(body, "later") || strings.Contains(body, "earlier") {
		t.Errorf("body = %s, want only the later alert", body)
	}
}
