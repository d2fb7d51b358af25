package cli_test

import (
	"path/filepath"
	"testing"
)

const plannedJSON = `{"base_rev":3,"changes":true,"diff":"--- version 3/alertmanager.yml\n+++ new/alertmanager.yml\n","secrets":["global.smtp_auth_password"],
 "receivers":{"added":["pager"],"removed":["old"],"changed":["db"]},"alerts":12,
 "moves":[{"alerts":2,"example":{"team":"db","alertname":"Disk"},"from":[{"receiver":"all","group":"{}:{}"}],"to":[{"receiver":"db","group":"{}/{team=\"db\"}:{}","muted":"inhibition"},{"receiver":"all","group":"{}:{}"}]}],
 "past":{"alerts":214,"since":"2026-01-01T14:05:00Z","moves":[{"alerts":31,"example":{"team":"db"},"from":[{"receiver":"db"}],"to":[{"receiver":"all"},{"receiver":"pager"}]}]},
 "notifications":[{"receiver":"db","integration":"webhook[0]","group":"g","reason":"first notification","firing":2,"example":{"alertname":"Disk"}}],
 "missed_resolved":[{"receiver":"all","integration":"webhook[1]","group":"g","alerts":1,"example":{"alertname":"Disk"}},
  {"receiver":"all","integration":"webhook[1]","group":"h","alerts":3,"example":{"alertname":"Load"}}]}`

func TestConfigPlan(t *testing.T) {
	file := filepath.Join(writeFiles(t, "a.yml", routedConfig), "a.yml")
	for _, c := range []struct {
		response string
		code     int
		out      string
		err      string
	}{
		{plannedJSON, 2, "golden", ""},
		{`{"base_rev":3,"diff":""}`, 0, "nothing to change: version 3 is identical\n", ""},
		{`{"base_rev":3,"diff":"","silent":true}`, 0, "only comments or formatting differ\n", ""},
		{`{"base_rev":3,"problems":[{"file":"alertmanager.yml","line":2,"message":"no such receiver"}]}`, 1, "", file + ":2: no such receiver\ntocsin: this configuration cannot be applied: fix the problems above\n"},
		{`{"base_rev":3,"changes":true,"diff":"x","objections":[{"node":"b","problems":[{"file":"alertmanager.yml","message":"no such file"}]}]}`, 1, "", "node b: " + file + ": no such file\ntocsin: this configuration cannot be applied: fix the problems above\n"},
	} {
		n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config/plan": {body: c.response}})
		got := n.run("config", "plan", file)
		if got.code != c.code || got.err != c.err {
			t.Errorf("got %+v, want exit code %d and stderr %q", got, c.code, c.err)
		}
		if c.out == "golden" {
			golden(t, "config_plan.txt", got.out)
		} else if c.out != "" && got.out != c.out {
			t.Errorf("stdout = %q, want %q", got.out, c.out)
		}
	}
	if got := run("", "config", "plan"); got.code != 1 {
		t.Errorf("got %+v, want exit code 1 for a usage error", got)
	}
}
