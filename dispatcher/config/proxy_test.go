package config_test

import (
	"testing"

	"tocsin/fsm/model"
)

func TestBypassedProxyIsReported(t *testing.T) {
	const oauth2 = "oauth2: {client_id: a, client_secret: b, token_url: 'http://idp'"
	for client, want := range map[string][]string{
		"{basic_auth: {username: a}}":                                     {"f.yml:7:9: this http_config replaces the global one"},
		"{proxy_url: 'http://p'}":                                         nil,
		"{proxy_from_environment: false}":                                 nil,
		"{proxy_url: 'http://p', " + oauth2 + "}}":                        {"f.yml:7:46: token requests do not use the proxy"},
		"{proxy_url: 'http://p', " + oauth2 + ", proxy_url: 'http://p'}}": nil,
	} {
		wantWarnings(t, &model.ConfigVersion{YAML: []byte(`global: {http_config: {proxy_url: 'http://p'}}
route: {receiver: a}
receivers:
  - name: a
    webhook_configs:
      - url: http://hook
        http_config: ` + client + "\n")}, want...)
	}
}
