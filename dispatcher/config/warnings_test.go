package config_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// wantWarnings checks that v is valid and has exactly the given warnings.
func wantWarnings(t *testing.T, v *model.ConfigVersion, want ...string) {
	t.Helper()
	if _, err := config.Load(v, config.Options{}); err != nil {
		t.Fatal(err)
	}
	got := config.Warnings("f.yml", v)
	if len(got) != len(want) {
		t.Fatalf("the warnings are\n%v\nwant\n%s", got, strings.Join(want, "\n"))
	}
	for i := range want {
		if !strings.HasPrefix(got[i].String(), want[i]) {
			t.Errorf("warning %d is %s, want %s", i, got[i], want[i])
		}
	}
}

// Invalid email addresses cause warnings with their position.
func TestInvalidEmailAddressWarnings(t *testing.T) {
	wantWarnings(t, &model.ConfigVersion{YAML: []byte(`global: {smtp_smarthost: 'localhost:25', smtp_from: 'Überwachung <alerts@example.org>'}
route: {receiver: r}
receivers:
  - name: r
    email_configs:
      - to: 'a@example.org; b@example.org'
      - to: oncall
      - {to: 'a@example.org, B <b@example.org>', from: 'a@example.org, b@example.org'}
      - to: '{{ .CommonLabels.owner }}'
      - {to: "a@example.org,\nb@example.org\n", from: "a@example.org\n"}
`)},
		`f.yml:6:13: no mail can be sent to "a@example.org; b@example.org"`,
		`f.yml:7:13: no mail can be sent to "oncall"`,
		`f.yml:8:56: no mail can be sent from "a@example.org, b@example.org"`)
}

// Valid settings that are probably mistakes cause warnings.
func TestLikelyMistakeWarnings(t *testing.T) {
	wantWarnings(t, &model.ConfigVersion{YAML: []byte(`route: {receiver: r}
receivers:
  - name: r
    pagerduty_configs: [{routing_key: '${PAGERDUTY_KEY}', description: '{{ reReplaceAll "(a)" "${1}" .Status }}'}]
---
route: {receiver: other}
`)},
		"f.yml:4:39: routing_key: ${PAGERDUTY_KEY} is not replaced, because environment variables are not expanded; substitute it first (for example with envsubst), or use routing_key_file",
		"f.yml:6:1: everything from here on is ignored")
	wantWarnings(t, &model.ConfigVersion{YAML: []byte("---\nroute: {receiver: r}\nreceivers: [{name: r}]\n---\n")})
}

func TestUnreachableRouteWarnings(t *testing.T) {
	const never = "f.yml:5:7: this route is never reached, because the route in line 4 takes all its alerts"
	for name, c := range map[string]struct{ first, second, want string }{
		"same matchers":    {"{matchers: [team=db]}", "{match: {team: db}}", never + "; add continue"},
		"no matchers":      {"{}", "{matchers: [team=db], routes: [{}, {}]}", never},
		"fewer matchers":   {"{matchers: [team=db]}", "{matchers: [severity=page, team=db]}", never},
		"day and night":    {"{matchers: [team=db], active_time_intervals: [day]}", "{matchers: [team=db]}", never + ", even while it is muted"},
		"nested":           {"{matchers: [team=web]}", "{routes: [{}, {}]}", "f.yml:5:21: this route is never reached"},
		"a wider regexp":   {"{matchers: ['team=~db|web']}", "{matchers: [team=db]}", never},
		"another regexp":   {"{matchers: ['team=~ops|web']}", "{matchers: [team=db]}", ""},
		"contradiction":    {"{matchers: [team=ops]}", "{matchers: [team=db], routes: [{matchers: [team=web]}]}", "f.yml:5:38: this route is never reached, because no alert matches both"},
		"a narrower child": {"{matchers: [team=ops]}", "{matchers: ['team=~db|web'], routes: [{matchers: [team=web]}]}", ""},
		"continue":         {"{matchers: [team=db], continue: true}", "{matchers: [team=db]}", ""},
		"more matchers":    {"{matchers: [severity=page, team=db]}", "{matchers: [team=db]}", ""},
		"other operator":   {"{matchers: [team!=db]}", "{matchers: [team=db]}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := &model.ConfigVersion{YAML: []byte("route:\n  receiver: r\n  routes:\n    - " + c.first + "\n    - " + c.second +
				"\nreceivers: [{name: r}]\ntime_intervals: [{name: day, time_intervals: [{weekdays: [monday]}]}]")}
			if c.want == "" {
				wantWarnings(t, v)
			} else {
				wantWarnings(t, v, c.want)
			}
		})
	}
}

// Broken templates are only warnings if nothing uses them. They are rejected if a receiver can
// reach them, even through Alertmanager's defaults.
func TestBrokenTemplatesThatNothingUses(t *testing.T) {
	version := func(title, templateFile string) *model.ConfigVersion {
		text := "templates: ['*.tmpl']\nroute: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'http://x', channel: a" + title + "}]}]\n"
		return &model.ConfigVersion{YAML: []byte(text), Templates: []model.ConfigFile{{Name: "pack.tmpl", Text: []byte(templateFile)}}}
	}
	const title = `, title: '{{ template "good" . }}'`
	const pack = `{{ define "good" }}x{{ end }}` + "\n" + `{{ define "never" }}{{ template "gone" . }}{{ end }}`
	wantWarnings(t, version(title, pack), `pack.tmpl:2: there is no template "gone"; it is called in "never", which no receiver uses`)
	replaced := version(title, pack)
	replaced.Templates = append(replaced.Templates, model.ConfigFile{Name: "z.tmpl", Text: []byte(`{{ define "never" }}new{{ end }}{{ define "good" }}{{ template "never" }}{{ end }}`)})
	wantWarnings(t, replaced, `pack.tmpl:2: there is no template "gone"`)
	for title, templateFile := range map[string]string{
		title: `{{ define "good" }}{{ if .Status }}{{ template "gone" . }}{{ end }}{{ end }}`,
		"":    `{{ define "slack.default.title" }}{{ template "gone" . }}{{ end }}`,
	} {
		if ps := config.CheckVersion("f.yml", version(title, templateFile), config.Options{}); len(ps) != 1 || !strings.HasPrefix(ps[0].String(), `pack.tmpl:1: there is no template "gone"`) {
			t.Errorf("%s: CheckVersion() = %v, want one problem about the missing template", templateFile, ps)
		}
	}
}

// A broken inactive receiver does not prevent a node from starting.
func TestInactiveReceivers(t *testing.T) {
	wantWarnings(t, &model.ConfigVersion{YAML: []byte(`route: {receiver: r}
receivers:
  - name: r
  - {name: old, slack_configs: [{api_url: 'http://x', channel: '{{ template "gone" . }}'}]}
`)}, `f.yml:4:64: there is no template "gone"`)
}

// A pattern that matches no file is named as the cause of a missing template, unless the
// configuration will run elsewhere.
func TestPatternWithoutFiles(t *testing.T) {
	v := &model.ConfigVersion{YAML: []byte(`templates:
  - /etc/none/*.tmpl
route: {receiver: r}
receivers: [{name: r, slack_configs: [{api_url: 'http://x', channel: a, title: '{{ template "team" . }}'}]}]
`)}
	ps := config.CheckVersion("f.yml", v, config.Options{})
	if len(ps) != 2 || ps[0].String() != "f.yml:2:5: /etc/none/*.tmpl matches no file, so its templates are missing" || ps[1].Line != 4 {
		t.Errorf("CheckVersion() = %v, want the empty pattern and the call in line 4 reported", ps)
	}
	if ps := config.CheckVersion("f.yml", v, config.Options{Elsewhere: true}); len(ps) != 0 {
		t.Errorf("CheckVersion(Elsewhere) = %v, want no problems", ps)
	}
}

func TestGroupsWithoutSource(t *testing.T) {
	version := func(source string) *model.ConfigVersion {
		text := "access:\n  anonymous: none\n  grants: [{groups: [sre], role: admin}, {role: viewer}]\n  " + source
		return &model.ConfigVersion{YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]"), Tocsin: []byte(text)}
	}
	const want = "tocsin.yml:3:13: this grant never matches"
	wantWarnings(t, version(""), want)
	wantWarnings(t, version("proxy: {from: [10.0.0.5], user_header: U}"), want)
	wantWarnings(t, version("proxy: {from: [10.0.0.5], user_header: U, groups_header: G}"))
	wantWarnings(t, version("oidc: {issuer: 'https://id', client_id: t, client_secret_file: s}"))
}

func TestRecipientFromUngroupedLabel(t *testing.T) {
	const label = "{{ .GroupLabels.owner }}"
	for _, c := range []struct {
		to, route string
		warns     bool
	}{
		{label, "group_by: [alertname]", true},
		{`{{- index $.GroupLabels "owner" -}} `, "", true},
		{label, "group_by: [owner], routes: [{matchers: [a=b], group_by: [job]}]", true},
		{label, "routes: [{matchers: [a=b], group_by: [owner]}]", true},
		{label, "group_by: [owner], routes: [{matchers: [a=b]}]", false},
		{label, "group_by: [owner], routes: [{matchers: [a=b], group_by: [job], receiver: other}]", false},
		{label, "group_by: ['...']", false},
		{label, "routes: [{group_by: [owner], continue: true}]", false},
		{label, "routes: [{matchers: ['a=~\".*\"'], group_by: [owner]}]", false},
		{label, "routes: [{matchers: [a=b], group_by: [owner]}, {matchers: [a!=b], receiver: other}]", false},
		{"{{ .CommonLabels.owner }}", "", false},
		{`{{ or .GroupLabels.owner "ops@example.org" }}`, "", false},
		{"ops@example.org, " + label, "", false},
	} {
		t.Run(c.to+" "+c.route, func(t *testing.T) {
			var want []string
			if c.warns {
				want = []string{"f.yml:3:34: this is always empty for the route in line 1, so no mail can be sent; add owner to its group_by"}
			}
			wantWarnings(t, versionOf(1, "route: {receiver: r, "+c.route+"}\nreceivers:\n"+
				"- {name: r, email_configs: [{to: '"+c.to+"', from: a@example.org, smarthost: 'mail:25'}]}\n- {name: other}"), want...)
		})
	}
}

func TestRetiredConnectorWarnings(t *testing.T) {
	const receivers = `receivers:
  - name: r
    msteams_configs:
      - webhook_url: https://example.webhook.office.com/webhookb2/s3cret
      - webhook_url: https://teams-bridge.example.org/webhook.office.com/
    msteamsv2_configs:
      - webhook_url: https://outlook.office.com/webhook/s3cret
      - webhook_url: https://prod-1.westeurope.logic.azure.com/workflows/s3cret
route: {receiver: r}
`
	const want = "webhook_url: Microsoft has retired Office 365 connectors; create a workflow in Teams, and use its URL in msteamsv2_configs"
	wantWarnings(t, &model.ConfigVersion{YAML: []byte(receivers)}, "f.yml:4:22: "+want, "f.yml:7:22: "+want)
	if got := config.TeamWarnings("db.yml", []byte(receivers)); len(got) != 2 {
		t.Errorf("TeamWarnings = %v, want two warnings", got)
	}
}

func TestSecretFromARouteLabelWarns(t *testing.T) {
	wantWarnings(t, &model.ConfigVersion{YAML: []byte(`route: {receiver: r, labels: {key: k, room: a}}
receivers:
  - name: r
    pagerduty_configs:
      - routing_key: '{{ .RouteLabels.key }}'
      - routing_key: 'k{{ routeLabels "key" }}'
      - {routing_key: '{{ .CommonLabels.key }}', description: '{{ .RouteLabels.room }}'}
    opsgenie_configs: [{api_key: '{{ index .RouteLabels "key" }}'}]
    webhook_configs: [{url: 'http://chat.test/{{ .RouteLabels.room }}'}]
`)}, "f.yml:5:22: this secret comes from a route label", "f.yml:6:22: this secret", "f.yml:8:34: this secret")
}
