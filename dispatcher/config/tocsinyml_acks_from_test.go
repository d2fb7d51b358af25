package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// withPagers returns a version in which both oncall and the team's db/r notify an incident service.
func withPagers(receivers string) *model.ConfigVersion {
	return &model.ConfigVersion{
		YAML: []byte(`route: {receiver: oncall}
receivers:
  - {name: oncall, pagerduty_configs: [{routing_key: k}]}
  - {name: leads, webhook_configs: [{url: "http://example.org"}]}`),
		Tocsin: []byte("teams: {db: {matchers: [team=db]}}\nreceivers:\n  " + receivers),
		Teams:  []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: r}\nreceivers: [{name: r, opsgenie_configs: [{api_key: k}]}]")}},
	}
}

func TestEscalationThatIgnoresExternalAcksWarns(t *testing.T) {
	const escalate = "escalate: [{after: 15m, to: leads}]"
	wantWarnings(t, withPagers("oncall: {"+escalate+"}"), `tocsin.yml:3:12: "oncall" escalates even if somebody acknowledges in PagerDuty; add acks_from`)
	wantWarnings(t, withPagers("db/r: {"+escalate+"}"), `tocsin.yml:3:10: "db/r" escalates even if somebody acknowledges in Opsgenie`)
	wantWarnings(t, withPagers("oncall: {"+escalate+", acks_from: {pagerduty: {api_key_file: key, service_ids: [P1]}}}"))
	wantWarnings(t, withPagers("oncall: {"+escalate+", acks_from: {}}"))
	wantWarnings(t, withPagers("oncall: {fallback: {after: 5m, to: leads}}"))
}

func TestInvalidAcksFrom(t *testing.T) {
	for block, want := range map[string]string{
		`pagerduty: {}`:                "api_key_file is missing",
		`pagerduty: {api_key: secret}`: "unknown key api_key",
		`opsgenie: {api_key_file: k}`:  "has no opsgenie_configs",
		`pagerduty: {api_key_file: k, api_url: "https://u:p@example.org"}`:             "without a user",
		`pagerduty: {api_key_file: k, http_config: {authorization: {credentials: c}}}`: "remove authorization",
	} {
		if _, err := config.Load(withPagers("oncall: {acks_from: {"+block+"}}"), config.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", block, err, want)
		}
	}
}

func TestTeamAckSourceCannotReachLoopback(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte("k"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(withPagers(`db/r: {acks_from: {opsgenie: {api_key_file: key, api_url: "http://127.0.0.1:9"}}}`), config.Options{BaseDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Files) != 1 || c.Files[0].Name != "key" {
		t.Errorf("got files %v, want the key file", c.Files)
	}
	if err := c.AckSources["db/r"][0].Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "a team's receiver cannot connect") {
		t.Errorf("got error %v, want the address to be forbidden", err)
	}
}
