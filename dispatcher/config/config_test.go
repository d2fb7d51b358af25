package config_test

import (
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestNotifiesNoOne(t *testing.T) {
	const (
		hook     = "webhook_configs: [{url: 'https://hook.example.com'}]"
		empty    = "route: {receiver: nobody}\nreceivers: [{name: nobody}]"
		unrouted = "route: {receiver: nobody}\nreceivers: [{name: nobody}, {name: ops, " + hook + "}]"
	)
	for name, c := range map[string]struct {
		main, extensions, team string
		want                   bool
	}{
		"no integration":    {main: empty, want: true},
		"an unused one":     {main: unrouted, want: true},
		"one on a subroute": {main: "route: {receiver: a, routes: [{receiver: b}]}\nreceivers: [{name: a}, {name: b, " + hook + "}]"},
		"forwarding":        {main: empty, extensions: "receivers: {nobody: {forward: {to: ['https://hq.example.com']}}}"},
		"a team's": {
			main: empty, extensions: "teams: {db: {matchers: [team=db]}}",
			team: "route: {receiver: r}\nreceivers: [{name: r, " + hook + "}]",
		},
	} {
		v := &model.ConfigVersion{YAML: []byte(c.main), Tocsin: []byte(c.extensions)}
		if c.team != "" {
			v.Teams = []model.ConfigFile{{Name: "db", Text: []byte(c.team)}}
		}
		for _, isShadow := range []bool{false, true} {
			loaded, err := config.Load(v, config.Options{Shadow: isShadow})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got := loaded.NotifiesNoOne(); got != c.want {
				t.Errorf("%s, shadow %t: NotifiesNoOne() = %t, want %t", name, isShadow, got, c.want)
			}
		}
	}
}
