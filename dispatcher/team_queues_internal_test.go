package dispatcher

import (
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestOwnership(t *testing.T) {
	c, err := config.Load(&model.ConfigVersion{
		YAML:   []byte("route: {receiver: r}\nreceivers: [{name: r}]"),
		Tocsin: []byte("teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}"),
	}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	teams := c.Extensions.Teams
	for _, c := range []struct {
		alerts []string
		want   *config.Team
	}{
		{[]string{"db", "db"}, teams["db"]},
		{[]string{"db", "web", "db"}, nil},
		{[]string{"db", "none"}, nil},
		{[]string{"none", "db"}, nil},
	} {
		var o ownership
		for _, team := range c.alerts {
			o.observe(teams, alert.NewLabels(map[string]string{"team": team}))
		}
		if got := o.team(); got != c.want {
			t.Errorf("alerts of teams %v: team() = %v, want an owner only if all alerts have the same team", c.alerts, got)
		}
	}
}
