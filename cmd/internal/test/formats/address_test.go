package formats_test

import (
	"os"
	"path/filepath"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

// sampleFingerprint is the fingerprint of addressSample.
const sampleFingerprint = "b00f18e05aa6cda7b6ee1274df7e200536783881"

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
// The short one is what command version 2 stored at first.
func TestAddressFingerprint(t *testing.T) {
	c, a := addressSample(t)
	to := regroup.Destination{Secret: []byte("secret"), Address: a, Route: c.Routes.Routes()[0], GroupKey: "{}:{}"}
	const short, full = "b00f18e05aa6cda7b6ee1274bfdb1768", sampleFingerprint
	if got := to.Fingerprint(); got != full {
		t.Errorf("Fingerprint() = %s, want %s", got, full)
	}
	book := regroup.AddressBook{{Integration: "opsgenie/a"}: {Address: a}}
	world := regroup.World{Secret: func() []byte { return to.Secret }, Addresses: func() regroup.AddressBook { return book }}
	renewed, moved := to, to
	renewed.Address.Digest = "other"
	moved.Address.Digest, moved.GroupKey = "other", `{}/{team="db"}:{}`
	for _, stored := range []string{short, full} {
		e := &model.Entry{Key: model.DeliveryKey{Group: to.GroupKey, Integration: "opsgenie/a"}, Data: model.Data{}.WithAddress(stored)}
		if !world.SameRecipient(e.Key, e) {
			t.Errorf("%s: the address is not recognized", stored)
		}
		if got, want := [...]bool{to.Replaces(e, false), renewed.Replaces(e, true), moved.Replaces(e, true)}, [...]bool{false, false, true}; got != want {
			t.Errorf("%s: renotifies for no change, a renewed file, and new matchers with it = %v, want %v", stored, got, want)
		}
	}
	if moved.Replaces(&model.Entry{Key: model.DeliveryKey{Group: to.GroupKey}, Data: model.Data{}.WithAddress(short)}, false) {
		t.Error("after an earlier edit of matchers, the upgrade renotifies on a node that has another file")
	}
}
