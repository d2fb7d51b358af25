package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
)

const routedConfig = `route:
  receiver: all
  group_by: [alertname]
  routes:
    - matchers: [team=db]
      receiver: db
      continue: true
      routes:
        - matchers: [severity=page, env!=dev]
          receiver: pager
    - matchers: [severity=page]
      receiver: pager
receivers: [{name: all}, {name: db}, {name: pager}]
`

// A file and a node must produce the same output.
func TestConfigRoutes(t *testing.T) {
	file := filepath.Join(writeFiles(t, "a.yml", routedConfig), "a.yml")
	shown := run("", "config", "routes", "show", "--config.file", file)
	golden(t, "config_routes.txt", shown.out)
	if got := run("", "config", "routes", "--config.file", file); got != shown {
		t.Errorf("got %+v, want the same as from routes show", got)
	}
	tree := run("", "config", "routes", "show", "--config.file", file, "-o", "json")
	tested := run("", "config", "routes", "test", "--config.file", file, "-o", "json", "team=db", "severity=page")
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config/routes":      {body: `{"rev":3,"route":` + tree.out + `}`},
		"GET /api/tocsin/v1/config/routes/test": {body: tested.out},
	})
	if got := n.run("config", "routes"); got != shown {
		t.Errorf("%+v\nwant %+v", got, shown)
	}
	if got := n.run("config", "routes", "test", "team=db", "severity=page", "--rev", "3"); got.code != 0 || got.out != "pager,pager\n" {
		t.Errorf("got %+v, want pager,pager", got)
	}
	if requested := n.requests[1].line; requested != "GET /api/tocsin/v1/config/routes/test?label=severity%3Dpage&label=team%3Ddb&rev=3" {
		t.Errorf("got %+v, want both labels and the version in the query", requested)
	}
}

func TestConfigRoutesTest(t *testing.T) {
	file := filepath.Join(writeFiles(t, "a.yml", routedConfig, "bad.yml", "route: {}\n"), "a.yml")
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 0, "all\n"},
		{[]string{"team=db"}, 0, "db\n"},
		{[]string{"team=db", "severity=page"}, 0, "pager,pager\n"},
		{[]string{"team=db", "severity=page", "env=dev"}, 0, "db,pager\n"},
		{[]string{"x=y"}, 0, "all\n"},
		{[]string{"x=y", "--verify.receivers=all"}, 0, "all\n"},
		{[]string{"x=y", "--verify.receivers=db,all"}, 1, "the alert is not routed to the expected receivers: expected db,all, got all"},
		{[]string{"team=db", "severity=page", "--tree"}, 0, `{}/{team="db"}/0/{env!="dev",severity="page"}/0  {}/{team="db"}/{env!="dev",severity="page"}:{}`},
		{[]string{"--tree"}, 0, "every 4h5m0s"},
		{[]string{"team=db", "team=ops"}, 2, `team is both "db" and "ops"`},
		{[]string{"{team=db,team=ops}"}, 2, `team is both "db" and "ops"`},
		{[]string{"team=db", "team=db"}, 0, "db\n"},
		{[]string{"nonsense"}, 2, `"nonsense" is not LABEL=VALUE`},
	} {
		got := run("", append([]string{"config", "routes", "test", "--config.file", file}, c.args...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("%v: %+v, want %q", c.args, got, c.want)
		}
	}
	bad := filepath.Join(filepath.Dir(file), "bad.yml")
	if got := run("", "config", "routes", "--config.file", bad); got.code != 1 || !strings.Contains(got.err, bad+":1:") {
		t.Errorf("got %+v, want an error at line 1", got)
	}
}

func TestConfigRoutesTestShowsActiveIntervals(t *testing.T) {
	dir := writeFiles(t, "a.yml", `route: {receiver: all, routes: [{active_time_intervals: [office], mute_time_intervals: [lunch]}]}
time_intervals: [{name: office}, {name: lunch}]
receivers: [{name: all}]
`)
	got := run("", "config", "routes", "test", "--tree", "--config.file", filepath.Join(dir, "a.yml"))
	if want := "lunch, outside of office"; !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestConfigRoutesTestShowsPolicy(t *testing.T) {
	dir := writeFiles(t, "alertmanager.yml", `route: {receiver: oncall}
receivers:
  - {name: oncall, webhook_configs: [{url: "http://a.example.com"}]}
  - {name: leads, webhook_configs: [{url: "http://b.example.com"}]}
  - {name: sms, webhook_configs: [{url: "http://c.example.com"}]}
`, "tocsin.yml", "receivers: {oncall: {escalate: [{after: 15m, to: leads}], fallback: {after: 5m, to: sms}, limit: {messages: 10, per: 10m}}}\n")
	got := run("", "config", "routes", "test", "--tree", "--config.file", filepath.Join(dir, "alertmanager.yml"))
	if want := "oncall: escalates to leads after 15 min; falls back to sms if oncall fails for 5 min; limited to 10 per 10 min\n"; !strings.HasSuffix(got.out, want) {
		t.Errorf("got %+v, want it to end in %q", got, want)
	}
}
