package app

import (
	"os"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// DescribeAPI says how Prometheus must post to a server with these settings, so that two can be compared.
// The switch from Alertmanager and the way back use it to check that Prometheus needs no change.
func (s *Settings) DescribeAPI() string {
	var file struct {
		TLS   map[string]any `yaml:"tls_server_config"`
		Users map[string]any `yaml:"basic_auth_users"`
	}
	text, _ := os.ReadFile(s.Web.Server.ConfigFile) // a server doesn't start with an unusable file
	how := "HTTP"
	if yaml.Unmarshal(text, &file) == nil && len(file.TLS) > 0 {
		how = "HTTPS"
	}
	if auth, _ := file.TLS["client_auth_type"].(string); strings.HasPrefix(auth, "Require") {
		how += " with a client certificate"
	}
	if len(file.Users) > 0 {
		how += " with a password"
	}
	addresses := " " + strings.Join(slices.Sorted(slices.Values(s.Web.ListenAddresses)), " and ")
	return how + " on" + strings.NewReplacer(" 0.0.0.0:", " :", " [::]:", " :").Replace(addresses) + s.RoutePrefix()
}
