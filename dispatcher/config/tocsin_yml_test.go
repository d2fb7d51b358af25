package config_test

import (
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const extendedYAML = `route: {receiver: oncall, group_by: [alertname]}
receivers:
  - {name: oncall, webhook_configs: [{url: "http://x/oncall"}]}
  - {name: sms, webhook_configs: [{url: "http://x/sms"}]}
  - {name: leads, webhook_configs: [{url: "http://x/leads"}]}
  - {name: snitch, webhook_configs: [{url: "http://x/snitch"}]}
  - {name: unused, webhook_configs: [{url: "http://x/unused"}]}
  - {name: global}
`

// withExtensions returns a version with extendedYAML and the given tocsin.yml.
func withExtensions(extensions string) *model.ConfigVersion {
	return &model.ConfigVersion{YAML: []byte(extendedYAML), Tocsin: []byte(extensions)}
}

func TestExtensionsGetTheirDefaults(t *testing.T) {
	dir := t.TempDir()
	c, err := config.Load(withExtensions(`
receivers:
  oncall:
    fallback: {after: 1s, to: sms, integrations: [webhook]}
    escalate: [{after: 1d, to: leads}]
    limit: {messages: 30, per: 10m}
  global:
    forward: {to: ["https://a:9093/"], labels: {region: eu}, http_config: {authorization: {credentials_file: token}}}
heartbeats: [{name: prometheus, matchers: [alertname="Watchdog"], by: [cluster]}, {name: backup, after: 26h}]
pings: [{receiver: snitch, heard: [backup], delivers: [oncall]}]
partner: {name: us, to: ["http://b"], home: [region="eu"]}
`), config.Options{BaseDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	e := c.Extensions
	oncall, forward := e.Receivers["oncall"], e.Receivers["global"].Forward
	for i, pair := range [][2]any{
		{*oncall.Fallback, config.Fallback{After: time.Second, To: "sms", Integrations: []string{"webhook"}}},
		{oncall.Escalate, []config.Step{{After: 24 * time.Hour, To: "leads"}}},
		{oncall.Limit.Messages, 30},
		{oncall.Limit.Exempts(alert.NewLabels(map[string]string{"severity": "Page"})), true},
		{oncall.Limit.Exempts(alert.Labels{}), false},
		{forward.To, []string{"https://a:9093"}},
		{forward.Valid, 15 * time.Minute},
		{forward.HTTPConfig.Authorization.CredentialsFile, filepath.Join(dir, "token")},
		{len(c.Files), 1},
		{e.Heartbeats[0].After, 5 * time.Minute},
		{e.Heartbeats[0].Matchers.String(), `{alertname="Watchdog"}`},
		{e.Heartbeats[1].Matchers.Empty(), true},
		{e.Pings, []config.Ping{{Receiver: "snitch", Every: time.Minute, Heard: []string{"backup"}, Delivers: []string{"oncall"}}}},
		{e.Partner.After, time.Minute},
		{e.Partner.HTTPConfig.FollowRedirects, true},
		{slices.Sorted(maps.Keys(c.Receivers)), []string{"leads", "oncall", "sms", "snitch"}},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Errorf("%d: got %v, want %v", i, pair[0], pair[1])
		}
	}
}

// wantProblems checks that got has exactly the problems with the given prefixes.
func wantProblems(t *testing.T, got config.Problems, want ...string) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(p config.Problem, w string) bool { return strings.HasPrefix(p.String(), w) }) {
		t.Errorf("the problems are\n%v\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

func TestAllProblemsOfBothFilesAreReported(t *testing.T) {
	v := withExtensions(`receivers:
  oncal: {limit: {messages: 0, per: 10}}
  oncall:
    fallback: {after: 5m, to: nobody}
    escalate: [{after: 15m, to: leads}, {after: 5m, to: leads}]
  leads:
    fallback: {after: 10ms, to: oncall}
  global: {forward: {to: [am1, "http://u:hunter22@am2"]}}
heartbeats:
  - {name: a/b, by: [cluster]}
  - {name: p, matchers: [], labels: {alertname: x}}
  - {name: p, timeout: 5m}
pings: [{receiver: snitch, heard: [q], delivers: [snitch]}]
partner: {name: us, to: ["http://b"]}
route: {}
`)
	v.YAML = append(v.YAML, "  - {name: nobody}\nheartbeats: []\n---\npings: []\n"...)
	wantProblems(t, config.CheckVersion("d/a.yml", v, config.Options{}),
		"d/a.yml:10:1: unknown key heartbeats; it belongs in tocsin.yml",
		"d/a.yml:12:1: only the first YAML document is read; move this to tocsin.yml",
		`d/tocsin.yml:2:3: there is no receiver "oncal"; did you mean oncall?`,
		"d/tocsin.yml:2:29: messages: write a number from 1",
		"d/tocsin.yml:2:37: per: ",
		`d/tocsin.yml:4:31: the receiver "nobody" has no integrations`,
		"d/tocsin.yml:5:49: every step counts from the first notification",
		"d/tocsin.yml:5:57: leads already appears in line 5",
		"d/tocsin.yml:7:23: write a duration from 1s",
		"d/tocsin.yml:7:33: this creates a cycle, oncall → leads → oncall",
		"d/tocsin.yml:8:27: write a URL",
		"d/tocsin.yml:8:32: write the URL without a user",
		"d/tocsin.yml:10:12: write a name",
		"d/tocsin.yml:10:17: a heartbeat without matchers",
		"d/tocsin.yml:11:25: matchers: write 1 to",
		"d/tocsin.yml:11:38: the alert HeartbeatLost sets the label alertname",
		`d/tocsin.yml:12:12: heartbeat "p" is already defined in line 11`,
		"d/tocsin.yml:12:15: unknown key timeout; the keys here are after, by,",
		`d/tocsin.yml:13:36: there is no heartbeat "q"`,
		"d/tocsin.yml:13:51: after one outage of snitch",
		"d/tocsin.yml:14:10: home is missing",
		"d/tocsin.yml:15:1: unknown key route; it belongs in alertmanager.yml")
}

func TestExtensionsThatCannotWorkHere(t *testing.T) {
	o := config.Options{BaseDir: t.TempDir(), NeedFiles: true}
	for text, want := range map[string]string{
		"heartbeats: [{name: a}, {name: b, labels: {severity: info}}]":                                 ":1:25: no one would be notified if this heartbeat is lost",
		"partner: {name: us, to: ['http://b'], home: [a=b], http_config:\n {bearer_token_file: gone}}": ":2:22: read file",
		"heartbeats: [{name: a, matchers: ['a=~\"" + strings.Repeat("(.*a){999}", 20) + "\"']}]":       ":1:35: regular expression is too costly",
		"pings: [" + strings.Repeat("{},", 1001) + "]":                                                 ":1:3009: pings has 1001 entries",
		"---\n---\npings: []":          ":1:1: the file is empty",
		strings.Repeat("#", 256<<10+1): ": the file has 262145 bytes",
	} {
		v := withExtensions(text)
		v.YAML = []byte(strings.Replace(extendedYAML, "]}", "], routes: [{matchers: [severity=info], receiver: global}]}", 1))
		wantProblems(t, config.CheckVersion("a.yml", v, o), "tocsin.yml"+want)
	}
}

func TestWarningsOfExtensions(t *testing.T) {
	v := withExtensions(`receivers:
  unused: {limit: {messages: 1, per: 1m}}
  global: {forward: {to: ["http://a"]}}
heartbeats: [{name: a, matchers: [a=b], after: 4m}, {name: b, after: 1m}, {name: c, matchers: [c=d], after: 5m}]
partner: {name: us, to: ["http://b"], home: [region=eu]}
`)
	v.YAML = []byte(strings.Replace(extendedYAML, "]}", "], routes: [{receiver: global, continue: true}]}", 1))
	wantWarnings(t, v,
		"f.yml:1:27: a group can mix alerts of this cluster and its partner",
		`f.yml:1:59: alerts that take this route are forwarded, and "oncall" is not notified`,
		"tocsin.yml:2:3: no route leads to",
		"tocsin.yml:4:48: Prometheus reposts an alert only")
}

// A value of the wrong type is reported wherever it occurs, and never causes a panic.
func TestExtensionsOfAnyShape(t *testing.T) {
	for _, pattern := range []string{
		"receivers: X", "receivers: {oncall: X}", "receivers: {oncall: {fallback: X, escalate: X, limit: X, forward: X}}",
		"receivers: {oncall: {escalate: [X, {after: X, to: X}, X], forward: {to: X, labels: X, http_config: X}}}",
		"heartbeats: X", "heartbeats: [X, {name: X, matchers: X, by: X}]", "pings: [X, {receiver: X, heard: X, delivers: X}]",
		"partner: X", "teams: {a: X, b: {matchers: X}}",
	} {
		for _, x := range []string{"5", "[null]", "[[a]]", "{a: [b]}", "''"} {
			if text := strings.ReplaceAll(pattern, "X", x); len(config.CheckVersion("a.yml", withExtensions(text), config.Options{})) == 0 {
				t.Errorf("%s was accepted", text)
			}
		}
	}
}

func TestInvalidFallbackIntegrations(t *testing.T) {
	for list, want := range map[string]string{
		"[]":                 "1:67: integrations is empty",
		"[pager]":            `1:68: "pager" is not a type of integration`,
		"[pagerduty]":        `1:68: the receiver "oncall" has no pagerduty_configs`,
		"[webhook, webhook]": "1:77: webhook already appears",
	} {
		v := withExtensions("receivers: {oncall: {fallback: {after: 1m, to: sms, integrations: " + list + "}}}")
		if err := config.CheckVersion(config.MainFile, v, config.Options{}).Err(); err == nil || !strings.Contains(err.Error(), "tocsin.yml:"+want) {
			t.Errorf("%s\n got %v\nwant %s", list, err, want)
		}
	}
}
