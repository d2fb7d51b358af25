package notify_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// kubernetesMessage returns a message about n typical Kubernetes alerts. The last alert in
// Alertmanager's order is critical, and the others are warnings.
func kubernetesMessage(n int) *notify.Message {
	m := &notify.Message{
		GroupKey: `{}:{cluster="eu-west-2"}`, Receiver: "team", GroupLabels: alert.NewLabels(map[string]string{"cluster": "eu-west-2"}),
		Reason: model.ReasonFirst, Now: alertStart, DeliveryID: "0123456789abcdef0123456789abcdef",
	}
	for i := range n {
		name, severity, what := "KubeContainerCrashes", "warning", "is restarting repeatedly"
		if i == n-1 {
			name, severity, what = "KubeNodeNotReady", "critical", "runs on a node that is not ready"
		}
		pod := fmt.Sprintf("api-%05d-7d9c6b5f4-x2x4z", i)
		a := alert.FromLabels(alert.NewLabels(map[string]string{
			"alertname": name, "cluster": "eu-west-2", "container": "api", "job": "kube-state-metrics",
			"namespace": "shop", "pod": pod, "severity": severity,
		}))
		a.StartsAt = alertStart.UnixNano()
		a.GeneratorURL = "http://prometheus.example.org:9090/graph?g0.expr=rate%28kube_pod_container_status_restarts_total%5B5m%5D%29+%3E+0&g0.tab=1"
		a.Annotations = alert.NewAnnotations(map[string]string{
			"summary":     "Pod " + pod + " " + what + ".",
			"description": "Pod shop/" + pod + " (api) " + what + ", for more than fifteen minutes now.",
			"runbook_url": "https://runbooks.prometheus-operator.dev/runbooks/kubernetes/" + strings.ToLower(name),
		})
		m.Alerts = append(m.Alerts, notify.MessageAlert{Alert: &a})
	}
	return m
}

// If a group does not fit in a message, the message lists the most urgent alerts first, and counts
// all of them.
func TestTelegramNamesAlerts(t *testing.T) {
	s := newFakeService(t, "telegram")
	i := loadIntegrations(t, telegramYAML(s.URL, "{chat_id: 1}"), config.Options{})[0]
	if r := i.Send(t.Context(), kubernetesMessage(20)); r.Err != nil {
		t.Fatal(r.Err)
	}
	text, _ := telegramText(s.last(t).stringAt("text"), "HTML")
	listed := strings.Count(text, "runbook_url")
	if listed < 5 || !strings.Contains(text, "20 alerts in total") {
		t.Errorf("message lists %d alerts, want at least 5 and the total:\n%s", listed, text)
	}
	if criticalAt, warningAt := strings.Index(text, "KubeNodeNotReady"), strings.Index(text, "KubeContainerCrashes"); criticalAt < 0 || criticalAt > warningAt {
		t.Errorf("the critical alert is not listed first:\n%s", text)
	}
}

func telegramYAML(url, entry string) string {
	return "global: {telegram_api_url: '" + url + "', telegram_bot_token: '1:hush'}\nroute: {receiver: r}\nreceivers: [{name: r, telegram_configs: [" + entry + "]}]\n"
}

// Microsoft Teams webhooks accept 28 KB.
func TestMSTeamsAcceptsLargeGroups(t *testing.T) {
	for _, name := range []string{"msteams", "msteamsv2"} {
		s := newFakeService(t, name)
		text := "route: {receiver: r}\nreceivers: [{name: r, " + name + "_configs: [{webhook_url: '" + s.URL + "'}]}]\n"
		if r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), kubernetesMessage(60)); r.Err != nil {
			t.Fatalf("%s: %v", name, r.Err)
		}
		if got := s.last(t).text(); !strings.Contains(got, "KubeNodeNotReady") || !strings.Contains(got, "60 alerts in total") {
			t.Errorf("%s: want the critical alert and the total, got:\n%s", name, got)
		}
	}
}

// newServiceIntegration returns an integration of the named type, connected to a fake of its
// service.
func newServiceIntegration(t testing.TB, name string) (*notify.Integration, *fakeService) {
	t.Helper()
	s := newFakeService(t, name)
	if name == "pushover" {
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, s.Listener.Addr().String())
		}
		text := "route: {receiver: r}\nreceivers: [{name: r, pushover_configs: [{token: hush-token, user_key: hush-user, http_config: {tls_config: {insecure_skip_verify: true}}}]}]\n"
		return loadIntegrations(t, text, config.Options{Dial: dial})[0], s
	}
	for _, i := range buildHTTPIntegrations(t, s.URL, config.Options{}) {
		if i.Name() == name {
			return i, s
		}
	}
	t.Fatalf("no integration of type %s is configured", name)
	return nil, nil
}

// Every HTTP integration delivers groups of any size, and names the critical alert.
func TestNotificationsArrive(t *testing.T) {
	messages := map[int]*notify.Message{1: kubernetesMessage(1), 10: kubernetesMessage(10), 100: kubernetesMessage(100), 1000: kubernetesMessage(1000)}
	for name := range services {
		i, s := newServiceIntegration(t, name)
		for n, m := range messages {
			s.accepted, s.rejections = nil, nil
			r := i.Send(t.Context(), m)
			// A webhook's limit is unknown until it rejects a message.
			if r.Err != nil || len(s.rejections) > 0 && name != "webhook" {
				t.Errorf("%s, %d alerts: %v, refused: %q", name, n, r.Err, s.rejections)
				continue
			}
			if got := s.last(t).text(); !strings.Contains(got, "KubeNodeNotReady") {
				t.Errorf("%s, %d alerts: the critical one is not named in\n%.2000s", name, n, got)
			}
		}
	}
}

// awkwardValues are label and annotation values that are hard for services or their markup.
var awkwardValues = map[string]string{
	"long":     strings.Repeat("abcdefghi ", 2000),
	"emoji":    strings.Repeat("\U0001F525\U0001F469\u200d\U0001F692", 3000),
	"markup":   strings.Repeat(`<b>&amp; <!channel> *_~[x](y){{ .z }}</p> "\ `+"`", 5),
	"lines":    "one\r\ntwo\n\nthree\ttab",
	"controls": "\x00\x1b[31m\u2028\ufeff",
	"empty":    "",
}

// An alert with an awkward label and annotation value is delivered, both alone and with other
// alerts. The same value is also used as a group label.
func TestNotificationsWithOddValuesArrive(t *testing.T) {
	for name := range services {
		i, s := newServiceIntegration(t, name)
		for what, value := range awkwardValues {
			for _, n := range []int{1, 20} {
				m := kubernetesMessage(n)
				original := m.Alerts[n-1].Alert
				labels := maps.Collect(original.Labels.All())
				labels["odd"] = value
				awkward := alert.FromLabels(alert.NewLabels(labels))
				awkward.Annotations = alert.NewAnnotations(map[string]string{"summary": value, "description": value})
				m.Alerts[n-1].Alert = &awkward
				m.GroupLabels = alert.NewLabels(map[string]string{"cluster": "eu-west-2", "odd": value})
				if r := i.Send(t.Context(), m); r.Err != nil {
					t.Errorf("%s, %s, %d alerts: %v, refused: %q", name, what, n, r.Err, s.rejections)
				} else if r.Warning != "" {
					t.Logf("%s, %s, %d alerts: %s", name, what, n, r.Warning)
				}
				if got := s.last(t).text(); !strings.Contains(got, "KubeNodeNotReady") {
					t.Errorf("%s, %s, %d alerts: the critical one is not named in\n%.2000s", name, what, n, got)
				}
				s.accepted, s.rejections = nil, nil
			}
		}
	}
}

// Status 200 with an error in the body is a failure.
func TestMSTeamsErrorInBody(t *testing.T) {
	i, s := newServiceIntegration(t, "msteams")
	s.service.validate = func(p *serviceRequest) string { return tooLong("message", p.raw, byteLength, 5000) }
	r := i.Send(t.Context(), kubernetesMessage(20))
	if r.Err != nil || !strings.Contains(r.Warning, "413") || !strings.Contains(s.last(t).text(), "KubeNodeNotReady") {
		t.Errorf("Send() = %+v, rejections = %q; want a shorter message with the critical alert, and a warning about status 413", r, s.rejections)
	}
}

// A custom payload is shortened if the receiver rejects it, because the receiver's limit is
// unknown.
func TestCustomPayloadIsShortened(t *testing.T) {
	s := newFakeService(t, "webhook")
	s.service.validate = func(p *serviceRequest) string { return tooLong("text", p.stringAt("text"), characters, 4096) }
	text := webhookYAML("{url: '" + s.URL + "', payload: {text: '{{ range .Alerts }}{{ .Labels.alertname }} {{ .Annotations.summary }} {{ end }}', count: '{{ len .Alerts }}', kind: card}}")
	r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), kubernetesMessage(100))
	if r.Err != nil || r.Warning == "" {
		t.Fatal(r)
	}
	if p := s.last(t); !strings.HasPrefix(p.stringAt("text"), "KubeNodeNotReady") || p.stringAt("kind") != "card" || !strings.Contains(p.raw, `"count":100`) {
		t.Errorf("payload = %s, want the critical alert first, and kind and count unchanged", p.raw)
	}
}

// The message must not be in the URL, which is limited to about 8,000 bytes: 1,024 characters can
// take 12,288 bytes there.
func TestPushoverAcceptsNonASCII(t *testing.T) {
	i, s := newServiceIntegration(t, "pushover")
	m := message()
	a := *m.Alerts[0].Alert
	a.Annotations = alert.NewAnnotations(map[string]string{"summary": strings.Repeat("警报", 480)})
	m.Alerts = []notify.MessageAlert{{Alert: &a}}
	if r := i.Send(t.Context(), m); r.Err != nil || r.Warning != "" || !strings.Contains(s.last(t).form.Get("message"), "警报") || strings.Contains(s.last(t).uri, "hush") {
		t.Errorf("Send() = %+v, rejections = %q, URI = %s; want the full message in the body, and no secret in the URI", r, s.rejections, s.last(t).uri)
	}
}

// Values that a service does not know are replaced with valid ones.
func TestUnknownValuesAreSanitized(t *testing.T) {
	for _, c := range []struct{ name, global, entry, path, want string }{
		{"pagerduty", "pagerduty_url", "routing_key: x, severity: '{{ .CommonLabels.severity }}'", "payload.severity", "critical"},
		{"opsgenie", "opsgenie_api_url", "api_key: x, priority: '{{ .CommonLabels.severity }}'", "priority", ""},
		{"jira", "jira_api_url", "project: P, issue_type: Bug, api_type: datacenter, labels: ['{{ .CommonLabels.none }}', 'on call']", "fields.labels.2", "on_call"},
	} {
		s := newFakeService(t, c.name)
		text := "global: {" + c.global + ": '" + s.URL + "'}\nroute: {receiver: r}\nreceivers: [{name: r, " + c.name + "_configs: [{" + c.entry + "}]}]\n"
		m := message()
		m.Alerts = []notify.MessageAlert{newAlert(false, "alertname", "Down", "severity", "page")}
		if r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), m); r.Err != nil || r.Warning != "" || s.last(t).stringAt(c.path) != c.want {
			t.Errorf("%s: Send() = %+v, payload = %s; want %s = %q", c.name, r, s.last(t).raw, c.path, c.want)
		}
	}
}

// A text that is cut keeps its counts, its syntax and its most urgent alert.
func TestCutTextHasTrueCounts(t *testing.T) {
	if testing.Short() {
		t.Skip("under the race detector, a busy machine can exceed the time limit of a template")
	}
	const list = `firing {{ len .Alerts.Firing }}\n{{ range .Alerts }}{{ .Labels.alertname }} and some other words\n{{ end }}`
	for _, c := range []struct{ name, settings, want string }{
		{"discord", `message: "` + list + `"`, `firing 1000\nKubeNodeNotReady`},
		{"wechat", "", "[FIRING:1000]"},
		{"telegram", `message: "<pre>` + list + `</pre>"`, `firing 1000\nKubeNodeNotReady`},
		{"telegram", `parse_mode: MarkdownV2, message: "*` + list + `*"`, `words*\n\nShortened; 1000 alerts`},
		{"pagerduty", "", `"num_firing":1000`},
		{"sns", `message: '{"all": {{ toJson .Alerts }}, "count": {{ len .Alerts }}}'`, url.QueryEscape(`"count":1000}`)},
	} {
		s := &fakeService{service: services[c.name]}
		server := httptest.NewTLSServer(s)
		t.Cleanup(server.Close)
		r := loadIntegrations(t, serviceYAML(c.name, c.settings), toServer(server))[0].Send(t.Context(), kubernetesMessage(1000))
		if got := s.last(t).raw; r.Warning != "" || !strings.Contains(got, c.want) || !strings.Contains(got, "KubeNodeNotReady") {
			t.Errorf("%s: warning %q, body %.300s; want no warning, the critical alert and %s", c.name, r.Warning, got, c.want)
		}
	}
}

// A failing template says nothing about the size, so the plain message is not cut.
func TestPlainMailNamesAllAlerts(t *testing.T) {
	s := newMailServer(t)
	i := loadIntegrations(t, mailConfig(s, "{to: a@example.com, html: '{{ index .Alerts 600 }}'}"), config.Options{})[0]
	r := i.Send(t.Context(), kubernetesMessage(600))
	_, parts := readMail(t, s.takeOnly(t).text)
	if named := strings.Count(parts["text/html"], "pod=api-"); named != 600 || r.Warning == "" {
		t.Errorf("the email names %d alerts, with the warning %q; want 600 and a warning", named, r.Warning)
	}
}
