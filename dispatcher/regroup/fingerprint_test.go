package regroup_test

import (
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

func TestDestinationReplaces(t *testing.T) {
	type to = regroup.Destination
	labels := func(team, runbook string) *route.Route {
		return &route.Route{Labels: []model.Pair{{Name: "key", Value: `{{ routeLabels "team" }}`}, {Name: "runbook", Value: runbook}, {Name: "team", Value: team}}}
	}
	old := to{
		Secret: []byte("secret"), Route: labels("db", "x"), GroupKey: "{}:{}",
		Address: config.Address{Digest: "d", Inline: "i", Templates: `{{ .RouteLabels.key }}`},
	}
	e := &model.Entry{Key: model.DeliveryKey{Group: old.GroupKey}, Data: model.Data{}.WithAddress(old.Fingerprint())}
	for name, c := range map[string]struct {
		edit func(*to)
		want bool
	}{
		"a label that is read":          {func(d *to) { d.Route = labels("web", "x") }, true},
		"another label":                 {func(d *to) { d.Route = labels("db", "y") }, false},
		"a key":                         {func(d *to) { d.Address.Digest, d.Address.Inline = "d2", "i2" }, true},
		"a key moves to a file":         {func(d *to) { d.Address.Inline = "i2" }, false},
		"a key moves, and is renewed":   {func(d *to) { d.Address.Digest, d.Address.Inline, d.Address.HasFile = "d2", "i2", true }, false},
		"a definition names a label":    {func(d *to) { d.Address.Digest, d.Address.Templates = "d2", d.Address.Templates+"#runbook" }, false},
		"a file or a definition":        {func(d *to) { d.Address.Digest = "d2" }, false},
		"the matchers":                  {func(d *to) { d.GroupKey = `{}/{a="b"}:{}` }, false},
		"the matchers and a definition": {func(d *to) { d.GroupKey, d.Address.Digest = `{}/{a="b"}:{}`, "d2" }, true},
		"an unreadable file":            {func(d *to) { d.GroupKey, d.Address.Digest = `{}/{a="b"}:{}`, "" }, false},
		"another cluster":               {func(d *to) { d.Secret, d.Route = nil, labels("web", "x") }, false},
	} {
		next := old
		c.edit(&next)
		if next.Replaces(e, false) != c.want {
			t.Errorf("%s: Replaces() = %v, want %v", name, !c.want, c.want)
		}
	}
	old.Secret = nil
	if old.Fingerprint()[:8] == e.Address()[:8] {
		t.Error("the fingerprint can be computed without the secret")
	}
}
