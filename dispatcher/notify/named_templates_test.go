package notify_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// loadWithTemplates returns an integration whose configuration has one template file.
func loadWithTemplates(t testing.TB, service, settings, templates string, o config.Options) *notify.Integration {
	t.Helper()
	c, err := config.Load(&model.ConfigVersion{
		YAML:      fmt.Appendf(nil, "templates: [a.tmpl]\nroute: {receiver: r}\nreceivers: [{name: r, %s_configs: [{%s}]}]", service, settings),
		Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(templates)}},
	}, o)
	if err != nil {
		t.Fatal(err)
	}
	return c.Receivers["r"].Integrations[0]
}

func TestTextsOutsideTheSandboxCallNamedTemplates(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(`https://example.com/{{ template "key" . }}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := notifytest.NewTLSSink(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("corpsecret") && !strings.Contains(r.URL.RawQuery, "named-key") {
			t.Errorf("WeChat gets the query %s, want the template's output", r.URL.RawQuery)
		}
		fmt.Fprint(w, `{"access_token":"t"}`)
	})
	for _, c := range []struct{ service, settings string }{
		{"webhook", "url_file: FILE"},
		{"webhook", "url_file: FILE, payload: {a: b}"},
		{"pagerduty", "routing_key_file: FILE"},
		{"pagerduty", "service_key_file: FILE"},
		{"opsgenie", "api_key_file: FILE"},
		{"opsgenie", `api_key: k, responders: [{type: teams, name: '{{ "{{ template \"key\" }}" }}'}]`},
		{"pushover", "token_file: FILE, user_key: u"},
		{"pushover", "token: k, user_key_file: FILE"},
		{"wechat", "api_secret_file: FILE, corp_id: c, message: named-key"}, // the handler checks the query
	} {
		settings := strings.ReplaceAll(c.settings, "FILE", file) + ", http_config: {tls_config: {insecure_skip_verify: true}}"
		i := loadWithTemplates(t, c.service, settings, `{{ define "key" }}named-key{{ end }}`, notifytest.ToServer(s.Server))
		r := i.Send(t.Context(), notifytest.Message())
		if got := fmt.Sprint(s.Take()); r.Err != nil || !strings.Contains(got, "named-key") {
			t.Errorf("%v: error %v, requests %s; want the template's output", c, r.Err, got)
		}
	}
}

// An alert's text must not run as a template when Alertmanager's notifier gets the rendered fields.
func TestSlackDoesNotExecuteRenderedText(t *testing.T) {
	s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	settings := strings.ReplaceAll("text: X, fields: [{title: t, value: X}], actions: [{type: button, text: t, name: a, confirm: {text: X}}]",
		"X", `'{{ .CommonLabels.v }}'`)
	i := loadWithTemplates(t, "slack", settings+", api_url: '"+s.URL+"'", "", config.Options{})
	for _, text := range []string{"{{ .Status }}", "a {{- 1 -}} b", "{{{", "{{{{/*", "}} {"} {
		m := notifytest.Message()
		m.Alerts = []notify.MessageAlert{notifytest.NewAlert(false, "v", text)}
		r := i.Send(t.Context(), m)
		if got := fmt.Sprint(s.Take()); r.Err != nil || strings.Count(got, `"`+text+`"`) != 3 {
			t.Errorf("error %v, requests %s; want %q in three fields", r.Err, got, text)
		}
	}
}

// BenchmarkNamedTemplates sends five alerts, with a configuration of 40 named templates.
func BenchmarkNamedTemplates(b *testing.B) {
	var templates strings.Builder
	for n := range 40 {
		fmt.Fprintf(&templates, `{{ define "t%d" }}{{ range .Alerts }}{{ .Status | toUpper }}
{{ range .Labels.SortedPairs }}{{ .Name }}={{ .Value }} {{ end }}{{ end }}{{ end }}`, n)
	}
	for service, settings := range map[string]string{
		"slack":     `api_url: 'URL', channel: ops, text: '{{ template "t1" . }}'`,
		"pagerduty": `url: 'URL', routing_key: k, details: {list: '{{ template "t1" . }}'}`,
	} {
		b.Run(service, func(b *testing.B) {
			settings := strings.ReplaceAll(settings, "URL", notifytest.NewFakeService(b, service).URL)
			i := loadWithTemplates(b, service, settings, templates.String(), config.Options{})
			m := notifytest.KubernetesMessage(5)
			b.ReportAllocs()
			for b.Loop() {
				if r := i.Send(b.Context(), m); r.Err != nil || r.Warning != "" {
					b.Fatalf("error %v, warning %q; want neither", r.Err, r.Warning)
				}
			}
		})
	}
}
