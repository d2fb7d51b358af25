package config_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

// A removed key is an error in a new version. A stored version that has one must still notify.
func TestRemovedKeys(t *testing.T) {
	const policy = "oncall: {escalate: [{after: 15m, to: leads}]"
	clean := withPagers(policy + "}\naccess: {anonymous: viewer}")
	for key, text := range map[string]string{
		"acks_from": policy + ", acks_from: {pagerduty: {http_config: {tls_config: {key: hunter2}}}}}\naccess: {anonymous: viewer}",
		"loopback":  policy + "}\naccess: {loopback: false, anonymous: viewer}",
	} {
		v := withPagers(text)
		if got := config.CheckExtensions("tocsin.yml", v.Tocsin); len(got) != 1 || !strings.Contains(got[0].Message, key+" is not supported") {
			t.Errorf("%s: CheckExtensions() = %v, want one problem with the key", key, got)
		}
		if got, want := refusals(v, clean), "review apply reload"; got != want {
			t.Errorf("%s: a version that adds the key is refused for %q, want %q", key, got, want)
		}
		if got := refusals(clean, v); got != "" {
			t.Errorf("%s: a version that removes the key is refused for %q", key, got)
		}
		c, err := config.Load(v, config.Options{})
		if err != nil || len(c.Extensions.Receivers["oncall"].Escalate) != 1 {
			t.Fatalf("%s: Load returned %v, want one escalation level", key, err)
		}
		if got := c.Defects(); len(got) != 1 || got[0].Silences() {
			t.Errorf("%s: Defects() = %v, want one that silences no receiver", key, got)
		}
		if a, err := config.ParseAccess(t.Context(), v.Tocsin, "/"); err != nil || a.Anonymous != "viewer" {
			t.Errorf("%s: ParseAccess() = %+v, %v; want the anonymous role viewer", key, a, err)
		}
		if d, err := config.Compare(v, clean); err != nil || !strings.Contains(d.Text, key) || strings.Contains(d.Text, "hunter2") {
			t.Errorf("%s: Compare() = %+v, %v; want a diff with the key, but without its secret", key, d, err)
		}
	}
}
