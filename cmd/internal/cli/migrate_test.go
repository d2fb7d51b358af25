package cli_test

import (
	"encoding/json"
	"fmt"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/httpapi/apitypes"
)

func TestMigrateCheckBack(t *testing.T) {
	t.Setenv("PATH", "") // no amtool
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	const text = "route: {receiver: a}\nreceivers: [{name: a}]\n"
	dir := writeFiles(t, "am.yml", text)
	files, _ := json.Marshal(apitypes.ConfigFiles{Main: []byte(text), API: "HTTP on :9093"})
	const silence = `{"id":%q,"matchers":[{"name":"a","value":"b"}],"startsAt":"2020-01-01T00:00:00Z","endsAt":%q,"annotations":{"tocsin_until":"resolved"}}`
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/status":        {body: `{"node":{"config_rev":1}}`},
		"GET /api/tocsin/v1/config/export": {body: string(files)},
		"GET /api/v2/silences":             {body: fmt.Sprintf("["+silence+","+silence+"]", "lasting", "2099-01-01T00:00:00Z", "expired", "2020-01-02T00:00:00Z")},
	})
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{nil, 1, "BLOCKER  silences    the silence lasting (until resolved)"},
		{[]string{"--accept", "access,silences", "-o", "json"}, 0, `"level": "changes"`},
		{[]string{"--user", "no-such-user"}, 1, "--user"},
		{[]string{"--flags", "'--web"}, 1, "unterminated quote"},
	} {
		got := n.run(append([]string{"migrate", "check-back", "--user", me.Username, "--flags", "--config.file=" + filepath.Join(dir, "am.yml")}, c.args...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.want) || strings.Contains(got.out, "silence expired") {
			t.Errorf("%v: got %+v, want exit code %d and %q in the output", c.args, got, c.code, c.want)
		}
	}
}

func TestMigrateCheck(t *testing.T) {
	dir := writeFiles(t, "good.yml", routedConfig, "bad.yml", "route: {receiver: a}\nreceivers: []\n")
	good, bad := filepath.Join(dir, "good.yml"), filepath.Join(dir, "bad.yml")
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--config", good}, 0, "the configuration is valid"},
		{[]string{"--config", good, "--flags", "alertmanager --storage.path=/x --cluster.tls-config=x"}, 2, "TO DO"},
		{[]string{"--config", bad, "-o", "json"}, 1, `"level": "blocker"`},
		{[]string{"--url", "127.0.0.1:1"}, 1, "get http://127.0.0.1:1/api/v2/status"},
		{[]string{"--url", "ftp://x"}, 2, "--url"},
		{[]string{"-o", "xml"}, 2, "--output must be table or json"},
	} {
		got := run("", append([]string{"migrate", "check"}, c.args...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("%v: got %+v, want exit code %d and %q in the output", c.args, got, c.code, c.want)
		}
	}
}
