package config_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const rotationStart = "start: 2027-01-04 09:00"

// withMembers returns a version in which both the main file and the team db route to a receiver
// "ops" without integrations.
func withMembers(receivers string) *model.ConfigVersion {
	const hook = `webhook_configs: [{url: "http://example.org"}]`
	return &model.ConfigVersion{
		YAML: []byte(`route: {receiver: ops}
receivers: [{name: ops}, {name: second}, {name: ann, ` + hook + `}, {name: bob, ` + hook + `}, {name: cem, pagerduty_configs: [{routing_key: k}]}]`),
		Tocsin: []byte("teams: {db: {matchers: [team=db]}}\nreceivers:\n  " + receivers),
		Teams:  []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: ops}\nreceivers: [{name: ops}, {name: second}, {name: dan, " + hook + "}]")}},
	}
}

func rotationOf(members string) string {
	return "rotation: {members: [" + members + "], " + rotationStart + "}"
}

func TestRotations(t *testing.T) {
	v := withMembers("ops: {" + rotationOf("ann, cem") + ", fallback: {after: 5m, to: second, integrations: [pagerduty]}}\n" +
		"  second: {" + rotationOf("bob") + "}\n" +
		"  db/ops: {" + rotationOf("db/dan, ann") + ", escalate: [{after: 5m, to: db/second}]}\n" +
		"  db/second: {" + rotationOf("db/dan") + "}\n" +
		"time_zone: Europe/Berlin\nheartbeats: [{name: backup}]")
	wantWarnings(t, v)
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ops", "second", "db/ops", "db/second"} {
		r := c.Extensions.Receivers[name].Rotation
		if r == nil || r.Shift != 7*24*time.Hour || r.Location.String() != "Europe/Berlin" || r.WallStart.Hour() != 9 || r.Announce {
			t.Fatalf("%s has the rotation %+v", name, r)
		}
		for _, member := range r.Members {
			if c.Receivers[member] == nil {
				t.Errorf("the member %s was not built", member)
			}
		}
	}
}

func TestInvalidRotations(t *testing.T) {
	const members = "ops: {rotation: {members: [ann], "
	ops, second := "ops: {"+rotationOf("ann")+"}\n", "\n  second: {"+rotationOf("bob")+"}"
	for _, c := range [][2]string{
		{"ops: {rotation: {" + rotationStart + "}}", "tocsin.yml:3:19: members is missing"},
		{"ops: {" + rotationOf("") + "}", "tocsin.yml:3:29: members is empty"},
		{"ops: {" + rotationOf(strings.Repeat("ann, ", 33)) + "}", "members has 33 entries"},
		{"ops: {" + rotationOf("ann, ann") + "}", "ann already appears"},
		{"ops: {" + rotationOf("second") + "}", `"second" has no integrations`},
		{"ops: {" + rotationOf("ops") + "}", `"ops" is a rotation, so it cannot be a member`},
		{"ops: {" + rotationOf("second") + "}" + second, `"second" is a rotation, so it cannot be a member`},
		{ops + "  ann: {escalate: [{after: 5m, to: cem}]}\n  cem: {fallback: {after: 5m, to: second}}" + second, `tocsin.yml:5:35: "ann" is a member of a rotation, so it cannot lead to the rotation "second"`},
		{members + "}}", "start is missing"},
		{members + "start: 2027-01-04}}", "start: write a date and a time"},
		{members + rotationStart + ", shift: 59m}}", "shift: write 1h or more"},
		{members + rotationStart + ", zone: Berlin}}", `there is no time zone "Berlin"`},
		{members + rotationStart + ", zone: Local}}", `there is no time zone "Local"`},
		{members + rotationStart + "}, forward: {to: ['http://example.org']}}", "a rotation cannot forward"},
		{ops + "pings: [{receiver: ops}]", `the rotation "ops" has no integrations of its own`},
		{"ops: {" + rotationOf("db/dan") + "}", "only receivers of the team db"},
		{"db/ops: {" + rotationOf("db/eve") + "}", `names the receiver "db/eve"`},
		{"db/ops: {" + rotationOf("db/second") + "}", `names the receiver "db/second"`},
		{"db/third: {" + rotationOf("db/dan") + "}", `names the receiver "db/third"`},
	} {
		loaded, err := config.Load(withMembers(c[0]), config.Options{})
		if err == nil { // a team's file with a problem is skipped
			err = errors.New(loaded.Extensions.Teams["db"].Problem)
		}
		if !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: got error %v, want %q", c[0], err, c[1])
		}
	}
}

func TestRotationWarnings(t *testing.T) {
	const limit, escalate = "limit: {messages: 1, per: 1m}, ", "escalate: [{after: 5m, to: bob}], "
	wantWarnings(t, withMembers("ops: {"+limit+rotationOf("ann")+"}"), `tocsin.yml:3:9: the rotation "ops" has no integrations, so this limit has no effect`)
	wantWarnings(t, withMembers("db/ops: {"+limit+rotationOf("ann")+"}"), `tocsin.yml:3:12: the rotation "db/ops" has no integrations`)
	wantWarnings(t, withMembers("ops: {"+escalate+rotationOf("cem")+"}"),
		`tocsin.yml:3:9: "ops" escalates even if somebody acknowledges in PagerDuty`)
}
