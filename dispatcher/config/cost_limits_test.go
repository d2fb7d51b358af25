package config_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func withPayload(entry string) []byte {
	return []byte(teamHead + "  webhook_configs: [{url: 'http://x', payload: {" + entry + "}}]")
}

func TestTheCheckRendersTemplates(t *testing.T) {
	t.Parallel()
	const text = `{{ printf "%9999999s" "" }}`
	for _, file := range []string{
		string(withPayload(fmt.Sprintf("a: %q", text))),
		string(withPayload(fmt.Sprintf("? %q : a", text))),
		string(withPayload("a: !!binary " + base64.StdEncoding.EncodeToString([]byte(text)))),
		string(withPayload(`a: '{{ define "a" }}{{ template "a" }}{{ end }}'`)),
		teamHead + fmt.Sprintf("  pagerduty_configs: [{routing_key: %q}]", text),
		strings.Replace(teamFile, "]}", fmt.Sprintf("], labels: {a: %q}}", text), 1),
	} {
		for name, got := range map[string]config.Problems{
			"the main file":  config.CheckVersion("a.yml", &model.ConfigVersion{YAML: []byte(file)}, config.Options{}),
			"a team's file":  config.CheckVersion("a.yml", withTeam(file), config.Options{}),
			"the file alone": config.CheckTeam("b.yml", []byte(file)),
		} {
			if len(got) != 1 || !strings.Contains(got.Error(), "too expensive") {
				t.Errorf("checked as %s,\n%s\nhas the problems %v, want one about an expensive template", name, file, got)
			}
		}
	}
}

func TestATeamCanWriteUsualTemplates(t *testing.T) {
	t.Parallel()
	const text = `[{{ .Status | toUpper }}] {{ template "__subject" . }} {{ routeLabels "a" }} {{ index .Alerts 7 }}
{{ define "one" }}{{ .a.Labels.instance | reReplaceAll "(.*):.*" "$1" }}{{ end }}
{{ $n := 0 }}{{ range .Alerts.Firing }}{{ $n = 1 }}{{ template "one" dict "a" . }}{{ end }}`
	const defaults = "\n  slack_configs: [{api_url: 'http://x'}]\n  pagerduty_configs: [{routing_key: a, http_config: {bearer_token: 'a{{b'}}]"
	wantProblems(t, config.CheckTeam("b.yml", append(withPayload(fmt.Sprintf("a: %q", text)), defaults...)))
}

func TestExpandedTeamFileIsLimited(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 50_000)
	routes := func(settings string) string { return "route: {receiver: r, " + settings + "}\nreceivers: [{name: r}]" }
	list := func(entry string, n int) string { return "[" + strings.Repeat(entry+",", n) + "]" }
	for name, c := range map[string]struct{ file, want string }{
		"long keys":                    {routes("routes: [{matchers: [a=" + long + "], routes: " + list("{}", 100) + "}]"), "these routes need"},
		"long labels":                  {routes("labels: {a: " + long + "}, routes: " + list("{}", 100)), "these routes need"},
		"many routes":                  {routes("routes: " + list("{}", 30_000)), "keys and values"},
		"long aliases":                 {routes("group_by: [&a " + long + strings.Repeat(",*a", 1000) + "]"), "too large"},
		"many groups":                  {routes("routes: " + list("{continue: true}", 300)), "can cause 300 notifications"},
		"many webhooks":                {teamHead + "  webhook_configs: " + list("{url: 'http://x'}", 300), "can cause 300 notifications"},
		"many patterns":                {routes("routes: " + list(`{matchers: ['a=~".*[ab]{500}"']}`, 100)), "too costly to match together"},
		"many rules":                   {teamFile + "inhibit_rules: " + list("{}", 101), "101 inhibition rules"},
		"many mistakes":                {routes("routes: " + list("{receiver: s}", 500)), "stopped after 100 problems"},
		"large classes":                {routes(`routes: [{match_re: {a: '` + strings.Repeat(`\pL`, 2000) + `'}}]`), "too costly"},
		"many routes without continue": {routes("routes: " + list("{matchers: [a=b]}", 500)), ""},
	} {
		got := config.CheckTeam("b.yml", []byte(c.file))
		if (len(got) == 0) != (c.want == "") || len(got) > 0 && !strings.Contains(got.Error(), c.want) {
			t.Errorf("%s: the problems are %.300v, want %q", name, got, c.want)
		}
	}
	main := routes("routes: [{matchers: [a=" + long + "], routes: " + list("{}", 3000) + "}]")
	if got := config.CheckVersion("a.yml", &model.ConfigVersion{YAML: []byte(main)}, config.Options{}); len(got) != 1 || !strings.Contains(got.Error(), "the routes need") {
		t.Errorf("CheckVersion(main file) = %.300v, want one problem about the size of the routes", got)
	}
}

func TestAMergeHidesNothing(t *testing.T) {
	t.Parallel()
	const file = "route: {receiver: r, group_interval: 1ms}\nreceivers: [{name: r}]\n<<: {route: {receiver: r}}\n"
	wantProblems(t, config.CheckTeam("b.yml", []byte(file)), "b.yml:1:22: group_interval: write 1s or more")
}

func TestACheckEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// The check asks for the active version after it has read the first team's file.
	o := config.Options{Active: func() *model.ConfigVersion {
		cancel()
		return nil
	}}
	// The second check is canceled from the start.
	for _, file := range []string{"teams/b.yml", "main.yml"} {
		got := config.Examine(ctx, "main.yml", withTeam(teamFile), o).Problems
		if len(got) == 0 || !regexp.MustCompile(file+`[:\d]+ the check was interrupted`).MatchString(got.Error()) {
			t.Errorf("Examine() = %v, want the check of %s interrupted", got, file)
		}
	}
}

func TestTimeIntervalsAreChargedForEachReference(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		routes, references, entries int
		team, main                  bool // whether the file is accepted
	}{{100, 1, 50, true, true}, {1, 30, 30, false, true}, {300, 1, 300, false, true}, {1, 1000, 1000, false, false}} {
		route := "{mute_time_intervals: [" + strings.Repeat("t,", c.references) + "]},"
		file := []byte("route: {receiver: r, routes: [" + strings.Repeat(route, c.routes) + "]}\nreceivers: [{name: r}]\n" +
			"time_intervals: [{name: t, time_intervals: [" + strings.Repeat("{years: ['2001']},", c.entries) + "]}]")
		team, main := config.CheckTeam("b.yml", file), config.CheckVersion("a.yml", &model.ConfigVersion{YAML: file}, config.Options{})
		for _, p := range []struct {
			got      config.Problems
			accepted bool
		}{{team, c.team}, {main, c.main}} {
			if refused := len(p.got) > 0 && strings.Contains(p.got.Error(), "time ranges"); refused == p.accepted {
				t.Errorf("%+v: as a team's file: %v; as the main file: %v", c, team, main)
			}
		}
	}
}
