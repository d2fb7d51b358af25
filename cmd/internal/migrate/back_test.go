package migrate

import (
	"cmp"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestCheckBack(t *testing.T) {
	const (
		head     = "route: {receiver: ops}\nreceivers:\n- {name: ann, webhook_configs: [{url: 'http://ann.test'}]}\n"
		plain    = head + "- {name: ops, webhook_configs: [{url: 'http://ops.test'}]}\n"
		empty    = head + "- {name: ops}\n"
		withKey  = head + "- {name: ops, webhook_configs: [{url: 'http://ops.test', http_config: {bearer_token_file: ops.key}}]}\n"
		form     = head + "- {name: ops, webhook_configs: [{url: 'http://ops.test', payload: {To: ann}}]}\n"
		rotation = "receivers: {ops: {rotation: {members: [ann], start: 2026-12-21 09:00}}}"
		teams    = "teams: {db: {matchers: [team=db]}}"
		teamFile = "{route: {receiver: dba}, receivers: [{name: dba, webhook_configs: [{url: 'http://dba.test'}]}]}"
		closed   = "access: {anonymous: viewer, tokens: [{name: prometheus, role: ingest, secret_file: token}]}"
		tls      = "tls_server_config: {cert_file: node.pem, key_file: node.key}\n"
	)
	routed := func(text, route string) string {
		return strings.Replace(text, "{receiver: ops}", "{receiver: ops, routes: ["+route+"]}", 1)
	}
	weekly := &model.Silence{ID: "weekly", EndsAt: model.MillisOf(time.Now().Add(time.Hour)), Annotations: []model.Pair{{Name: model.SilenceRepeat, Value: "tue 22:00"}}}
	untilResolved := &model.Silence{ID: "open", EndsAt: weekly.EndsAt, Annotations: []model.Pair{{Name: model.SilenceUntil, Value: model.UntilResolved}}}
	for name, c := range map[string]struct {
		ours, extensions, team, template string // the cluster's files; the first defaults to plain
		api                              string // the node's
		silence                          *model.Silence
		theirs, flags                    string // Alertmanager's; the first defaults to ours
		files                            map[string]string
		members                          int
		accepted, want                   string
	}{
		"nothing special":          {silence: &model.Silence{ID: "once"}},
		"an empty receiver":        {ours: empty},
		"an escalation":            {extensions: "receivers: {ops: {escalate: [{after: 5m, to: ann}]}}"},
		"a rotation":               {ours: empty, extensions: rotation, want: `"ops" would lose the rotation`},
		"a rotation beside a chat": {extensions: rotation, want: `"ops" would lose the rotation`},
		"a replaced rotation":      {ours: empty, extensions: rotation, theirs: plain},
		"an exported tocsin.yml":   {ours: empty, extensions: rotation, files: map[string]string{"tocsin.yml": rotation}, want: "would lose the rotation"},
		"forwarding":               {ours: empty, extensions: "receivers: {ops: {forward: {to: ['http://hub.test']}}}", want: `"ops" would lose`},
		"a form":                   {ours: form, extensions: "receivers: {ops: {form: true}}", want: "form: true"},
		"a replaced form":          {ours: form, extensions: "receivers: {ops: {form: true}}", theirs: plain},
		"a team":                   {extensions: teams, team: teamFile, want: "no route leads to db/dba"},
		"a merged team": {
			extensions: teams, team: teamFile,
			theirs: routed(plain, "{matchers: [team=db], receiver: db/dba}") + "- {name: db/dba, webhook_configs: [{url: 'http://dba.test'}]}",
		},
		"an old secret":              {theirs: strings.Replace(plain, "ops.test", "ops.test/old", 1), want: `"ops" or its routes differ`},
		"an old route":               {ours: routed(plain, "{matchers: [a=b], receiver: ann}"), theirs: plain, want: `"ann" or its routes differ`},
		"an invalid file":            {theirs: "route: {", want: "cannot be loaded"},
		"an old Alertmanager":        {files: map[string]string{"amtool": "#!/bin/sh\nexit 1"}, want: "version of Alertmanager rejects"},
		"a missing secret":           {ours: withKey, want: "ops.key: no such file"},
		"a present secret":           {ours: withKey, files: map[string]string{"ops.key": "key"}},
		"a stale secret":             {ours: withKey, files: map[string]string{"ops.key": "old"}, want: "ops.key differs from the node's"},
		"a missing template":         {ours: plain + "templates: ['*.tmpl']", template: `{{ define "a" }}{{ end }}`, want: "lacks 1 of the cluster's template"},
		"Tocsin's template":          {ours: plain + `- {name: b, webhook_configs: [{url: 'http://b.test', payload: {a: '{{ template "tocsin.text" . }}'}}]}`, want: "uses tocsin.text"},
		"a ping":                     {extensions: "pings: [{receiver: ann}]", want: `pings to "ann" would stop`},
		"a replaced ping":            {extensions: "pings: [{receiver: ann}]", theirs: routed(plain, "{matchers: [alertname=Watchdog], receiver: ann}")},
		"a heartbeat":                {extensions: "heartbeats: [{name: nightly}]", want: "heartbeat nightly"},
		"a recurring silence":        {silence: weekly, want: "silence weekly (every tue 22:00"},
		"a silence until resolved":   {silence: untilResolved, want: "silence open (until resolved) would be lost in a container"},
		"tokens":                     {extensions: closed, want: "checks no tokens"},
		"accepted tokens":            {extensions: closed, accepted: "access"},
		"another topic":              {extensions: closed, accepted: "web", want: "checks no tokens"},
		"TLS":                        {api: "HTTPS on :9093", want: "uses HTTPS on :9093, but Alertmanager would serve HTTP on :9093"},
		"TLS in both":                {api: "HTTPS on :9093", flags: "--web.config.file=DIR/web.yml", files: map[string]string{"web.yml": tls, "node.pem": "a", "node.key": "b"}},
		"TLS without its key":        {api: "HTTPS on :9093", flags: "--web.config.file=DIR/web.yml", files: map[string]string{"web.yml": tls, "node.pem": "a"}, want: "node.key"},
		"an old password":            {flags: "--web.config.file=DIR/web.yml", files: map[string]string{"web.yml": "basic_auth_users: {a: b}"}, want: "serve HTTP with a password"},
		"no peers":                   {members: 3, want: "Alertmanager has no peers"},
		"no cluster port":            {members: 3, flags: "--cluster.peer=a:9094 --cluster.listen-address=", want: "Alertmanager has no peers"},
		"peers":                      {members: 3, flags: "--cluster.peer=a:9094"},
		"an ended recurring silence": {silence: &model.Silence{ID: "over", Annotations: weekly.Annotations}},
		"another path":               {flags: "--web.external-url=https://a.test/am/", want: "serve HTTP on :9093/am"},
		"another address":            {flags: "--web.listen-address=127.0.0.1:9093", want: "serve HTTP on 127.0.0.1:9093"},
		"equivalent flags":           {flags: "-web.listen-address 0.0.0.0:9093 --web.external-url=https://a.test/am --web.route-prefix=/ --web.ui-path=/x"},
	} {
		t.Run(name, func(t *testing.T) {
			config.UseDefaultMatcherSyntax()
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			v := &model.ConfigVersion{YAML: []byte(cmp.Or(c.ours, plain)), Tocsin: []byte(c.extensions)}
			if c.team != "" {
				v.Teams = []model.ConfigFile{{Name: "db", Text: []byte(c.team)}}
			}
			if c.template != "" {
				v.Templates = []model.ConfigFile{{Name: "a.tmpl", Text: []byte(c.template)}}
			}
			writeFile(t, dir, "am.yml", cmp.Or(c.theirs, string(v.YAML)), 0o600)
			for name, text := range c.files {
				writeFile(t, dir, name, text, 0o700)
			}
			me, err := user.Current()
			if err != nil {
				t.Fatal(err)
			}
			b := &Back{
				NodeDir: t.TempDir(), Version: v, API: cmp.Or(c.api, "HTTP on :9093"), User: me, Members: c.members, Accepted: []string{c.accepted},
				Flags: strings.ReplaceAll("--config.file=DIR/am.yml "+c.flags, "DIR", dir),
			}
			writeFile(t, b.NodeDir, "ops.key", "key\n", 0o600)
			if c.silence != nil {
				b.Silences = []*model.Silence{c.silence}
			}
			got, err := CheckBack(t.Context(), b)
			if err != nil {
				t.Fatal(err)
			}
			want := map[string]Level{}
			if c.want != "" {
				want[c.want] = Blocker
			}
			expectFindings(t, got, want)
		})
	}
}

func writeFile(t *testing.T, dir, name, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}
