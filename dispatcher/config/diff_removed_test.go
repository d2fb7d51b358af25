package config_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestRemoved(t *testing.T) {
	const main = `
route: {receiver: oncall, routes: [{receiver: leads, matchers: [a="b"]}]}
receivers:
  - {name: oncall, webhook_configs: [{url: "http://h/secret1"}, {url: "http://h/secret2"}]}
  - {name: leads, webhook_configs: [{url: "http://h/secret3"}]}
`
	const extensions = `
receivers: {oncall: {escalate: [{after: 15m, to: leads}], limit: {messages: 3, per: 1m}}}
heartbeats: [{name: backup, after: 26h}]
`
	from := &model.ConfigVersion{YAML: []byte(main), Tocsin: []byte(extensions)}
	all := []string{"tocsin.yml: receivers.oncall.escalate", "tocsin.yml: receivers.oncall.limit", "tocsin.yml: heartbeats[backup]"}
	for name, c := range map[string]struct {
		main, extensions string
		want             []string
	}{
		"changed values":     {strings.ReplaceAll(main, "secret", "other"), strings.Replace(extensions, "15m", "5m", 1), nil},
		"another tocsin.yml": {main, `teams: {db: {matchers: [team="db"]}}`, all},
		"no tocsin.yml":      {main, "", all},
		"one feature":        {main, strings.Replace(extensions, ", limit: {messages: 3, per: 1m}", "", 1), all[1:2]},
		"route":              {strings.Replace(main, `{receiver: leads, matchers: [a="b"]}`, "", 1), extensions, []string{"alertmanager.yml: route.routes[leads]"}},
		"another receiver":   {strings.Replace(main, "receiver: leads", "receiver: oncall", 1), strings.Replace(extensions, "to: leads", "to: boss", 1), nil},
		"another route":      {strings.Replace(main, `leads, matchers: [a="b"]`, `oncall, matchers: [c="d"]`, 1), extensions, []string{"alertmanager.yml: route.routes[leads]"}},
		"renamed heartbeat":  {main, strings.Replace(extensions, "backup", "dump", 1), all[2:]},
		"integration":        {strings.Replace(main, `, {url: "http://h/secret2"}`, "", 1), extensions, []string{"alertmanager.yml: receivers[oncall].webhook_configs (1 of 2)"}},
	} {
		got, err := config.Removed(from, &model.ConfigVersion{YAML: []byte(c.main), Tocsin: []byte(c.extensions)})
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
