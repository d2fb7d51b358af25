package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
)

const testedConfig = `
route:
  receiver: all
  routes:
    - {matchers: [team=db, severity=critical], receiver: db-pager}
    - {matchers: [team=db], receiver: db-chat, mute_time_intervals: [night]}
receivers:
  - {name: all}
  - {name: db-chat}
  - {name: db-pager, webhook_configs: [{url_file: /only/on/the/nodes}]}
time_intervals: [{name: night, time_intervals: [{times: [{start_time: "00:00", end_time: "06:00"}]}]}]
inhibit_rules: [{source_matchers: [alertname=HostDown], target_matchers: [alertname=Slow]}]
`

func TestConfigTest(t *testing.T) {
	const passing = "- {name: a, alerts: [{labels: {team: web}, notifies: [all]}]}"
	for _, c := range []struct {
		name, tests string
		flags       []string
		code        int
		want        string
	}{
		{"passes", passing, nil, 0, "1 test passed."},
		{"muted", "- {name: a, at: 2027-01-09T06:30:00+01:00, alerts: [{labels: {team: db}, notifies: []}]}", nil, 0, "passed"},
		{"inhibited", "- {name: a, alerts: [{labels: {alertname: HostDown}}, {labels: {alertname: Slow}, notifies: []}]}", nil, 0, "passed"},
		{
			"fails", "- name: a\n  at: 2027-01-09T12:00:00Z\n  alerts:\n  - {labels: {team: db}, notifies: []}\n" + passing, nil, 1,
			"t.yml:4:5: a: {team=\"db\"}\n  notifies db-chat, want no one\n",
		},
		{"member of a rotation", "- {name: a, alerts: [{labels: {a: b}, notifies: [db-pager]}]}", nil, 1, "Hint: all is a rotation"},
		{"JSON", "- {name: a, alerts: [{labels: {a: b}, notifies: []}]}", []string{"-o", "json"}, 1, `"failed": 1`},
		{"problems as JSON", "- {title: a}", []string{"-o", "json"}, 1, `"column": 4`},
		{"unknown key", "- {name: a, alerts: [{labels: {a: b}, notifys: []}]}", nil, 1, "t.yml:1:39: unknown key notifys"},
		{"unknown receiver", "- {name: a, alerts: [{labels: {a: b}, notifies: [db-pagr]}]}", nil, 1, `t.yml:1:50: there is no receiver "db-pagr"`},
		{"no time", "- {name: a, alerts: [{labels: {team: db}, notifies: []}]}", nil, 1, "t.yml:1:22: the route to db-chat has time intervals"},
		{"space", "- {name: a, at: 2027-01-09 06:30:00+01:00, alerts: [{labels: {team: db}, notifies: []}]}", nil, 0, "passed"},
		{"no zone", "- {name: a, at: 2027-01-09, alerts: [{labels: {a: b}, notifies: []}]}", nil, 1, "t.yml:1:17: write a time with its zone"},
		{"no tests", "# nothing", nil, 1, "t.yml:1:1: the file has no tests"},
		{"mapping", "name: a", nil, 1, "t.yml:1:1: the file has no tests"},
		{"scalars", "- a\n- {name: a, alerts: [b, null]}", nil, 1, "t.yml:2:22: "},
		{"no expectation", "- {name: a, alerts: [{labels: {a: b}}]}", nil, 1, "this test expects nothing"},
		{"null expectation", "- {name: a, alerts: [{labels: {a: b}, notifies: }]}", nil, 1, "notifies has no value"},
		{"team", "- {name: a, alerts: [{labels: {team: web}, notifies: [web/r]}, {labels: {a: b}, notifies: [all]}]}", []string{"--team", "web"}, 0, "passed"},
		{"team's file left out", passing, nil, 0, "t.yml:1:22: warning: if team web has a file"},
		{"anchors", "- {name: a, alerts: [{labels: &l {a: 1}, notifies: &n [all]}, {labels: {<<: *l, b: true}, notifies: *n}]}", nil, 0, "passed"},
		{"second document", passing + "\n---\n" + passing, nil, 1, "only the first YAML document"},
		{"unknown team", passing, []string{"--team", "ops"}, 1, "web.yml: tocsin.yml has no such team"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := writeFiles(t, "alertmanager.yml", testedConfig, "tocsin.yml",
				"teams: {web: {matchers: [team=web]}}\nreceivers: {all: {rotation: {members: [db-pager], start: 2027-01-04 09:00}}}",
				"web.yml", "route: {receiver: r}\nreceivers: [{name: r}]", "t.yml", c.tests)
			file := "alertmanager.yml"
			if len(c.flags) > 0 && c.flags[0] == "--team" {
				file = "web.yml"
			}
			got := run("", append([]string{"config", "test", filepath.Join(dir, file), filepath.Join(dir, "t.yml")}, c.flags...)...)
			if got.code != c.code || !strings.Contains(got.out+got.err, c.want) {
				t.Errorf("got %+v, want exit code %d and %q", got, c.code, c.want)
			}
		})
	}
}

func TestRoutesTestAt(t *testing.T) {
	file := filepath.Join(writeFiles(t, "alertmanager.yml", testedConfig), "alertmanager.yml")
	for at, want := range map[string]string{"2027-01-09T12:00:00Z": "db-chat", "2027-01-09T03:00:00Z": ""} {
		got := run("", "config", "routes", "test", "--config.file", file, "--at", at, "team=db")
		if got.code != 0 || strings.TrimSpace(got.out) != want || strings.Contains(got.err, "is muted") != (want == "") {
			t.Errorf("at %s: got %+v, want receivers %q", at, got, want)
		}
	}
}
