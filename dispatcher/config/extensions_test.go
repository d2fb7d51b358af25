package config_test

import (
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const extended = `route: {receiver: oncall, group_by: [alertname]}
receivers:
  - {name: oncall, webhook_configs: [{url: "http://x/oncall"}]}
  - {name: sms, webhook_configs: [{url: "http://x/sms"}]}
  - {name: leads, webhook_configs: [{url: "http://x/leads"}]}
  - {name: snitch, webhook_configs: [{url: "http://x/snitch"}]}
  - {name: unused, webhook_configs: [{url: "http://x/unused"}]}
  - {name: global}
`

func with(extensions string) *model.ConfigVersion {
	return &model.ConfigVersion{YAML: []byte(extended), Tocsin: []byte(extensions)}
}

func TestExtensionsGetTheirDefaults(t *testing.T) {
	dir := t.TempDir()
	c, err := config.Load(with(`
receivers:
  oncall:
    fallback: {after: 1s, to: sms}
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
		{*oncall.Fallback, config.Step{After: time.Second, To: "sms"}},
		{oncall.Escalate, []config.Step{{After: 24 * time.Hour, To: "leads"}}},
		{oncall.Limit.Messages, 30},
		{oncall.Limit.Always.Match(alert.NewLabels(map[string]string{"severity": "critical"})), true},
		{oncall.Limit.Always.Match(nil), false},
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
