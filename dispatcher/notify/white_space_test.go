package notify_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// Each value in angle brackets is sent as it is, and then between line breaks.
func TestWhiteSpaceAroundIdentifiers(t *testing.T) {
	value := regexp.MustCompile(`<(.*?)>`)
	for name, settings := range map[string]string{
		"jira":       "api_url: 'https://a.test/rest/api/2', project: <P>, issue_type: <Bug>, priority: <High>, labels: [<db>]",
		"mattermost": "webhook_url: 'https://a.test', channel: <ops>, priority: {priority: <urgent>}",
		"opsgenie":   "api_url: 'https://a.test/', api_key: <k>, priority: <P2>, responders: [{type: team, name: <db>}, {type: user, username: <ann>}]",
		"pagerduty":  "url: 'https://a.test', routing_key: <k>, severity: <warning>, links: [{href: <https://b.test>}]",
		"pushover":   "user_key: <u>, token: <k>, priority: <-1>, sound: <siren>, device: <phone>",
		"slack":      "api_url: 'https://a.test', channel: <#ops>, color: <danger>, title_link: <https://b.test>, actions: [{type: <button>, text: t, url: <https://b.test>}]",
		"sns":        "api_url: <https://a.test>, topic_arn: <t.fifo>, sigv4: {region: r, access_key: a, secret_key: hush}",
		"victorops":  "api_url: 'https://a.test/', api_key: k, routing_key: <r>, message_type: <WARNING>",
		"webhook":    "url: 'https://a.test', payload: {To: <+15550100>, Body: text}",
		"wechat":     "api_url: 'https://a.test/', api_secret: s, corp_id: <c>, agent_id: <1>, to_user: <ann>",
	} {
		t.Run(name, func(t *testing.T) {
			want := lastRequest(t, name, value.ReplaceAllString(settings, `"$1"`))
			for _, form := range []string{`"$1\n"`, `"\n{{ if .Status }}\n  $1\n{{ end }}\n"`} {
				for _, d := range lastRequest(t, name, value.ReplaceAllString(settings, form)).compare(want) {
					t.Errorf("with %s: %s = %.100q, want %.100q", form, d.part, d.ours, d.theirs)
				}
			}
		})
	}
}

// lastRequest sends a message through an integration of the named type. A webhook sends a form.
func lastRequest(t *testing.T, name, settings string) (last requestParts) {
	t.Helper()
	fake := &notifytest.FakeService{Service: notifytest.Services[name]}
	requests := make(chan requestParts, 100)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- partsOf(r, body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		fake.ServeHTTP(w, r)
	}))
	defer server.Close()
	v := &model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r, " + name +
		"_configs: [{http_config: {tls_config: {insecure_skip_verify: true}}, " + settings + "}]}]")}
	if name == "webhook" {
		v.Tocsin = []byte("receivers: {r: {form: true}}")
	}
	c, err := config.Load(v, notifytest.ToServer(server))
	if err != nil {
		t.Fatal(err)
	}
	if r := c.Integrations("r")[0].Send(t.Context(), notifytest.Message()); r.Err != nil || r.Warning != "" {
		t.Fatalf("%s: error %v, warning %q; want neither", settings, r.Err, r.Warning)
	}
	for len(requests) > 0 {
		last = <-requests
	}
	return last
}
