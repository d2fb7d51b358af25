package render_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
)

func TestTemplatedResponderNeedsNoPlainMessage(t *testing.T) {
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { body, _ = io.ReadAll(r.Body) }))
	defer server.Close()
	text := "route: {receiver: r}\nreceivers: [{name: r, opsgenie_configs: [{api_url: '" + server.URL +
		"/', api_key: k, responders: [{type: team, id: '{{ .CommonLabels.no }}', name: '{{ .RouteLabels.team }}'}]}]}]"
	r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), notifytest.Message())
	if r.Err != nil || r.Warning != "" || !strings.Contains(string(body), `{"name":"core","type":"team"}`) {
		t.Errorf("error %v, warning %q, body %s; want the rendered responder, and no error or warning", r.Err, r.Warning, body)
	}
}

// Load renders nothing, so these templates first fail when a notification is sent.
func TestEveryTemplateRunsUnderTheBudget(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	defer server.Close()
	fill := strings.NewReplacer("URL", server.URL, "BIG", `{{ printf "%9999999s" "" }}`, "ALIASES", "[&a "+strings.Repeat("x", 9999)+strings.Repeat(",*a", 200)+"]")
	for _, integration := range []string{
		`slack_configs: [{api_url: 'URL', text: 'BIG'}]`,
		`slack_configs: [{api_url: 'URL', username: 'BIG'}]`,
		`webhook_configs: [{url: 'URL/BIG'}]`,
		`webhook_configs: [{url: 'URL', payload: {a: [{b: 'BIG'}]}}]`,
		`webhook_configs: [{url: 'URL', payload: {'BIG': a}}]`,
		`webhook_configs: [{url: 'URL', payload: {a: 'ALIASES'}}]`,
		`pagerduty_configs: [{url: 'URL', routing_key: 'BIG'}]`,
		`pagerduty_configs: [{url: 'URL', routing_key: k, details: {a: 'ALIASES'}}]`,
		`incidentio_configs: [{url: 'URL', alert_source_token: k, metadata: {a: 'BIG'}}]`,
		`sns_configs: [{api_url: 'URL', topic_arn: t, sigv4: {region: r, access_key: a, secret_key: s}, attributes: {'BIG': a}}]`,
	} {
		i := notifytest.LoadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, "+fill.Replace(integration)+"}]", config.Options{})[0]
		r := i.Send(t.Context(), notifytest.Message())
		problem := r.Warning
		if r.Err != nil {
			problem = r.Err.Error()
		}
		if !strings.Contains(problem, "too expensive") {
			t.Errorf("%s: error or warning = %.300q, want it to contain \"too expensive\"", integration, problem)
		}
		if strings.Contains(integration, "text:") && r.Err != nil {
			t.Errorf("%s: no plain message arrived: %v", integration, r.Err)
		}
	}
	// This key parses only inside the template that makeKeyOverridable wraps around it.
	const incomplete = `pagerduty_configs: [{url: 'URL', routing_key: 'k{{ end }}{{ if 1 }}'}]`
	i := notifytest.LoadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, "+fill.Replace(incomplete)+"}]", config.Options{})[0]
	if r := i.Send(t.Context(), notifytest.Message()); r.Err == nil {
		t.Error("Send succeeded with an incomplete template, which must have run outside of the sandbox")
	}
}
