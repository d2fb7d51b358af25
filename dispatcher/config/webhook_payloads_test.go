package config_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// webhookVersion returns a version whose receiver r has one webhook. The settings start at 5:5.
func webhookVersion(settings, extensions string) *model.ConfigVersion {
	return &model.ConfigVersion{
		YAML:   []byte("route: {receiver: r}\nreceivers:\n- name: r\n  webhook_configs:\n  - " + settings + "\n    url: http://x\n"),
		Tocsin: []byte(extensions),
	}
}

const formOn = "receivers: {r: {form: true}}"

func TestReparsedPayloadWarnings(t *testing.T) {
	for value, warns := range map[string]bool{
		`"+15550100"`:                        true,
		`"5"`:                                true,
		`"db1: disk full"`:                   true,
		`"[prod] Web"`:                       true,
		`'{{ .CommonAnnotations.summary }}'`: true,
		`'{{ template "__subject" . }}'`:     true,
		`'Status: {{ .Status }}'`:            true,
		`'[{{ .Status }}] Web'`:              true,
		`'{{ with .CommonLabels.a }}{{ . }}{{ end }}'`:                   true,
		`'{{ if .Status }}a{{ else }}{{ .CommonLabels.a }}{{ end }}'`:    true,
		`'{{ print "Alert: " .CommonAnnotations.summary | toJson }}'`:    false,
		`'{{ with $a := .CommonLabels.a }}{{ toJson $a }}{{ end }}'`:     false,
		`'{{ if eq .CommonLabels.a "b" }}5{{ else }}3{{ end }}'`:         false,
		`'{{ .Status | toUpper }} {{ len .Alerts }}'`:                    false,
		`'[{{ range .Alerts }}{"a": {{ toJson .Labels.a }}},{{ end }}]'`: false,
		`'"+15550100"'`:   false,
		`Labels`:          false,
		`https://x/a#b c`: false,
		`5`:               false,
		`""`:              false,
	} {
		t.Run(value, func(t *testing.T) {
			if v := webhookVersion("payload: {k: ["+value+"]}", ""); warns {
				wantWarnings(t, v, "f.yml:5:19: this value is parsed as YAML after rendering")
			} else {
				wantWarnings(t, v)
			}
		})
	}
	wantWarnings(t, webhookVersion(`payload: '{"a": {{ .CommonLabels.a | toJson }}}'`, ""))
	wantWarnings(t, webhookVersion(`payload: {To: "+15550100", Body: '{{ .CommonLabels.a }}'}`, formOn))
}

func TestInvalidForms(t *testing.T) {
	const prefix = ": tocsin.yml sets form: true for this receiver, "
	noWebhook := &model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]"), Tocsin: []byte(formOn)}
	for v, want := range map[*model.ConfigVersion]string{
		noWebhook:                                          "2:13" + prefix + "so it needs webhook_configs",
		webhookVersion("max_alerts: 1", formOn):            "5:5" + prefix + "so this webhook needs a payload",
		webhookVersion("payload: text", formOn):            "5:5" + prefix + "so this webhook needs a payload",
		webhookVersion("payload: {To: +15550100}", formOn): "5:19" + prefix + "so this must be text",
		webhookVersion("payload: {To: [a]}", formOn):       "5:19" + prefix + "so this must be text",
	} {
		if got := config.CheckVersion("f.yml", v, config.Options{}); len(got) != 1 || !strings.HasPrefix(got[0].String(), "f.yml:"+want) {
			t.Errorf("got %v, want %s", got, want)
		}
		if _, err := config.Load(v, config.Options{}); err == nil {
			t.Errorf("Load accepts %s", v.YAML)
		}
	}
}

// A team's receiver has its own form setting, even if the main file has a receiver of the same name.
func TestTeamForms(t *testing.T) {
	bodies := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- strings.TrimSpace(string(body))
	}))
	defer server.Close()
	version := func(settings, formReceiver string) *model.ConfigVersion {
		v := webhookVersion("payload: {a: b}", "teams: {db: {matchers: [team=db], local_receivers: true}}\nreceivers: {"+formReceiver+": {form: true}}")
		text := strings.Replace(string(webhookVersion(settings, "").YAML), "http://x", server.URL, 1)
		v.Teams = []model.ConfigFile{{Name: "db", Text: []byte(text)}}
		return v
	}
	for formReceiver, want := range map[string]string{"r": `{"a":"b"}`, "db/r": "a=b"} {
		c, err := config.Load(version("payload: {a: b}", formReceiver), config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		m := &notify.Message{Receiver: "db/r", GroupKey: "g", Alerts: []notify.MessageAlert{{Alert: &alert.Alert{Labels: alert.NewLabels(map[string]string{"team": "db"})}}}}
		if r := c.Integrations("db/r")[0].Send(t.Context(), m); r.Err != nil {
			t.Fatal(r.Err)
		}
		if got := <-bodies; got != want {
			t.Errorf("with form for %s, the team sends %s, want %s", formReceiver, got, want)
		}
	}
	if got := config.CheckVersion("f.yml", version("max_alerts: 1", "db/r"), config.Options{}); len(got) != 1 || !strings.Contains(got[0].Message, "needs a payload") {
		t.Errorf("got %v, want a problem about the missing payload", got)
	}
}

// A form survives a redirect, and its secrets stay out of the error when the service echoes them.
func TestRedirectedFormIsMasked(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/moved" {
			http.Redirect(w, r, "/moved", http.StatusTemporaryRedirect)
			return
		}
		http.Error(w, r.PostFormValue("Lang")+" "+r.PostFormValue("To")+" "+r.PostFormValue("api_secret"), http.StatusUnauthorized)
	}))
	defer server.Close()
	v := webhookVersion(`payload: {Lang: de, To: "+15550100", api_secret: "s3cret+0123/456789="}`, formOn)
	v.YAML = []byte(strings.Replace(string(v.YAML), "http://x", server.URL, 1))
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := &notify.Message{Receiver: "r", GroupKey: "g", Alerts: []notify.MessageAlert{{Alert: &alert.Alert{Labels: alert.NewLabels(map[string]string{"a": "b"})}}}}
	if err := c.Integrations("r")[0].Send(t.Context(), m).Err; err == nil || !strings.Contains(err.Error(), ": de <secret> <secret>") {
		t.Errorf("got %v, want only the short value", err)
	}
}

// Punctuation splits these passwords into parts that are each too short to be masked.
func TestEchoedPayloadIsMasked(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		http.Error(w, "unknown field in "+string(body), http.StatusBadRequest)
	}))
	defer server.Close()
	v := webhookVersion(`payload: {a: "Correct&Horse99", b: "PWe4.x9@k2/Zq"}`, "")
	v.YAML = []byte(strings.Replace(string(v.YAML), "http://x", server.URL, 1))
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := &notify.Message{Receiver: "r", GroupKey: "g", Alerts: []notify.MessageAlert{{Alert: &alert.Alert{Labels: alert.NewLabels(map[string]string{"a": "b"})}}}}
	const want = `unknown field in {"a":"<secret>","b":"<secret>"}`
	if err := c.Integrations("r")[0].Send(t.Context(), m).Err; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Send() = %v, want an error with %s", err, want)
	}
}
