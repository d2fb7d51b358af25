package formats_test

import (
	"os"
	"path/filepath"
	"testing"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// addressSample has each kind of setting that an address depends on: text, a list, a default, a file, a template
// with its definition, and a route label.
func addressSample(t *testing.T) (*config.Config, config.Address) {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	check(t, os.WriteFile(keyFile, []byte("key\n"), 0o600))
	c, err := config.Load(&model.ConfigVersion{
		YAML: []byte(`
templates: [a.tmpl]
route: {receiver: r, labels: {team: db, runbook: x}}
receivers:
- name: r
  opsgenie_configs: [{api_key_file: ` + keyFile + `, responders: [{name: '{{ template "team" . }}', type: team}]}]`),
		Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(`{{ define "team" }}{{ .RouteLabels.team }}{{ end }}`)}},
	}, config.Options{})
	check(t, err)
	all, _ := c.Addresses()
	return c, all[model.DeliveryKey{Receiver: "r", Integration: c.Integrations("r")[0].Identity()}]
}

// The ledger stores fingerprints. If a release computed other ones, the upgrade would notify firing groups again.
func TestAddressFingerprint(t *testing.T) {
	c, a := addressSample(t)
	const want = "b00f18e05aa6cda7b6ee1274bfdb1768"
	if got := dispatcher.Fingerprint([]byte("secret"), "n1", a, c.Routes.Routes()[0]); got != want {
		t.Errorf("Fingerprint() = %s, want %s", got, want)
	}
}
