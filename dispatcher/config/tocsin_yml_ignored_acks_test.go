package config_test

import (
	"testing"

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
	wantWarnings(t, withPagers("oncall: {"+escalate+"}"), `tocsin.yml:3:12: "oncall" escalates even if somebody acknowledges in PagerDuty`)
	wantWarnings(t, withPagers("db/r: {"+escalate+"}"), `tocsin.yml:3:10: "db/r" escalates even if somebody acknowledges in Opsgenie`)
	wantWarnings(t, withPagers("oncall: {fallback: {after: 5m, to: leads}}"))
}
