package notify_test

import (
	htmltemplate "html/template"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	texttemplate "text/template"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/render"
)

// stringSetters returns, by path, a function for each string in a value of type typ, which sets that
// string. It creates the pointers, list items and map entries on the way.
func stringSetters(typ reflect.Type, path, text string) map[string]func(reflect.Value) {
	all := make(map[string]func(reflect.Value))
	descend := func(typ reflect.Type, path string, child func(reflect.Value) reflect.Value) {
		for p, set := range stringSetters(typ, path, text) {
			all[p] = func(v reflect.Value) { set(child(v)) }
		}
	}
	value := reflect.ValueOf(text)
	switch typ.Kind() {
	case reflect.String, reflect.Interface:
		all[path] = func(v reflect.Value) { v.Set(value.Convert(typ)) }
	case reflect.Map:
		for p, entry := range map[string][2]string{path: {"A", text}, path + ".key": {text, "a"}} {
			all[p] = func(v reflect.Value) {
				v.Set(reflect.MakeMap(typ))
				v.SetMapIndex(reflect.ValueOf(entry[0]), reflect.ValueOf(entry[1]))
			}
		}
	case reflect.Pointer:
		descend(typ.Elem(), path, func(v reflect.Value) reflect.Value {
			if v.IsNil() {
				v.Set(reflect.New(typ.Elem()))
			}
			return v.Elem()
		})
	case reflect.Slice:
		descend(typ.Elem(), path, func(v reflect.Value) reflect.Value {
			v.Set(reflect.MakeSlice(typ, 1, 1))
			return v.Index(0)
		})
	case reflect.Struct:
		for f := range typ.Fields() {
			connection := slices.Contains([]string{"HTTPConfig", "TLSConfig", "Sigv4", "Smarthost", "Hello", "URL"}, f.Name) && f.Type.Kind() != reflect.String
			if f.IsExported() && !f.Anonymous && !connection && !strings.HasSuffix(f.Name, "File") && !strings.HasPrefix(f.Name, "Auth") || strings.HasPrefix(f.Name, "Author") {
				descend(f.Type, strings.TrimPrefix(path+"."+f.Name, "."), func(v reflect.Value) reflect.Value { return v.FieldByIndex(f.Index) })
			}
		}
	}
	return all
}

// editedField is an integration in which one string has been replaced.
type editedField struct {
	name, path string
	conf       any
	// required is set for destinations and credentials, and for options that are not templates.
	required bool
	// send sends a message to a working service, and returns the result and the log.
	send func() (notify.Result, string)
}

// eachField puts value into each string of each integration in turn.
func eachField(t *testing.T, value string, visit func(editedField)) {
	const sns = "api_url: 'URL', sigv4: {region: r, access_key: a, secret_key: hush}, "
	const snsRequired = "APIUrl TopicARN PhoneNumber TargetARN"
	mail := notifytest.NewMailServer(t)
	tmpl, err := template.FromGlobs(nil, func(text *texttemplate.Template, html *htmltemplate.Template) {
		render.AddFuncs(render.NewSandbox(text), text, html)
	})
	if err != nil {
		t.Fatal(err)
	}
	tmpl.ExternalURL = &url.URL{Scheme: "http", Host: "tocsin.example"}
	visited := make(map[string]bool)
	for _, c := range []struct{ name, config, required string }{
		{"discord", "webhook_url: 'URL'", ""},
		{"email", "to: a@example.com", "To From Hello"},
		{"incidentio", "url: 'URL', alert_source_token: k", ""},
		{"jira", "api_url: 'URL', project: P, issue_type: Bug", "Project IssueType"},
		{"mattermost", "webhook_url: 'URL'", ""},
		{"msteams", "webhook_url: 'URL'", ""},
		{"msteamsv2", "webhook_url: 'URL'", ""},
		{"opsgenie", "api_url: 'URL', api_key: k", "APIKey"},
		{"pagerduty", "url: 'URL', routing_key: k", "RoutingKey ServiceKey"},
		{"pushover", "user_key: u, token: k", "UserKey Token"},
		{"rocketchat", "api_url: 'URL', token: k, token_id: i", "Channel"},
		{"slack", "api_url: 'URL'", ""},
		{"sns", sns + "topic_arn: t", snsRequired},
		{"sns", sns + "phone_number: '+1'", snsRequired},
		{"telegram", "api_url: 'URL', bot_token: '1:hush', chat_id: 1", "BotToken"},
		{"victorops", "api_url: 'URL', api_key: k, routing_key: r", "RoutingKey"},
		{"webex", "api_url: 'URL', room_id: r", "RoomID"},
		{"webhook", "url: 'URL'", "URL"},
		{"webhook", "url: 'URL', payload: {a: b}", "URL"},
		{"wechat", "api_url: 'URL', api_secret: s, corp_id: c", "APISecret CorpID AgentID"},
	} {
		server := httptest.NewTLSServer(&notifytest.FakeService{Service: notifytest.Services[c.name]})
		t.Cleanup(server.Close)
		text := "route: {receiver: r}\nreceivers: [{name: r, " + c.name + "_configs: [{" + strings.Replace(c.config, "URL", server.URL, 1) +
			", http_config: {authorization: {credentials: hush}, tls_config: {insecure_skip_verify: true}}}]}]"
		switch c.name {
		case "email":
			text = notifytest.MailConfig(mail, "{"+c.config+"}")
		case "incidentio":
			text = strings.Replace(text, "authorization: {credentials: hush}, ", "", 1)
		}
		load := func() (amconfig.Receiver, reflect.Value) {
			loaded, err := amconfig.Load(text)
			if err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
			for f, v := range reflect.ValueOf(loaded.Receivers[0]).Fields() {
				if strings.HasPrefix(f.Tag.Get("yaml"), c.name+"_configs") {
					return loaded.Receivers[0], v.Index(0)
				}
			}
			panic("no integration of type " + c.name)
		}
		_, conf := load()
		for path, set := range stringSetters(conf.Type(), "", value) {
			if strings.Contains(path, "URL.") {
				continue
			}
			rc, conf := load()
			set(conf)
			send := func() (notify.Result, string) {
				var log strings.Builder
				r := notify.Build(rc, notify.Options{
					Template: tmpl, Identities: func(string, int) string { return c.name + "/1" },
					Dial: dialOf(server, c.name), Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
				})
				return r.Integrations[0].Send(t.Context(), notifytest.Message()), log.String()
			}
			visit(editedField{c.name, path, conf.Interface(), slices.Contains(strings.Fields(c.required), path), send})
			visited[c.name] = true
		}
	}
	for f := range reflect.TypeFor[amconfig.Receiver]().Fields() {
		if name, ok := strings.CutSuffix(render.YAMLKey(f), "_configs"); ok && !visited[name] {
			t.Errorf("the test lacks a configuration for %s", name)
		}
	}
}

func TestOnlyRequiredFieldsStopNotification(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	eachField(t, notifytest.FailingTemplate, func(f editedField) {
		if f.required {
			if slices.ContainsFunc(render.TextsOf(f.name, f.conf, false), func(t render.Text) bool { return t.Path == f.path && !t.Required }) {
				t.Errorf("%s %s: TextsOf does not mark it as required", f.name, f.path)
			}
		} else if r, _ := f.send(); r.Err != nil {
			t.Errorf("%s %s: %v", f.name, f.path, r.Err)
		}
	})
}

// Alertmanager's Slack notifier leaves all fields empty that follow a failed one, such as the text and
// the channel.
func TestPlainSlackMessageKeepsItsChannel(t *testing.T) {
	for _, field := range []string{"text", "text: own, color", "text: own, title_link"} {
		text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'http://a.example', channel: '#shop', " +
			field + `: '{{ template "gone" . }}'}]}]`
		m := notifytest.Message()
		m.DryRun = true
		r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), m)
		if r.Err != nil || len(r.Requests) != 1 || !strings.Contains(r.Requests[0], "#shop") || strings.Contains(r.Requests[0], `"text":""`) {
			t.Errorf("broken %s: error %v, requests %q; want one message with a text to #shop", field, r.Err, r.Requests)
		}
	}
}

// dialOf redirects Pushover, whose URL is not configurable, to the server.
func dialOf(server *httptest.Server, name string) notify.DialFunc {
	if name != "pushover" {
		return nil
	}
	return notifytest.ToServer(server).Dial
}
