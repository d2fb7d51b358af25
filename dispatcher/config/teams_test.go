package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

const (
	sharedFile = `global:
  opsgenie_api_key: hunter22
  http_config: {bearer_token: hunter33}
route:
  receiver: rest
  routes:
    - {matchers: [severity=critical], receiver: central, continue: true}
    - {receiver: rest}
receivers: [{name: rest}, {name: central, webhook_configs: [{url: "http://x/central"}]}]
`
	threeTeams = "teams: {a: {matchers: [team=a]}, b: {matchers: [team=b]}, c: {matchers: [team=c]}}\n"
	teamHead   = "route: {receiver: r, group_by: [alertname]}\nreceivers:\n- name: r\n"
	teamFile   = teamHead + "  webhook_configs: [{url: 'http://x/team'}]\n"
)

// withTeam returns a version with the teams a, b and c. fileOfB is the text of team b's file.
func withTeam(fileOfB string) *model.ConfigVersion {
	return &model.ConfigVersion{YAML: []byte(sharedFile), Tocsin: []byte(threeTeams), Teams: []model.ConfigFile{
		{Name: "a", Text: []byte(teamFile)}, {Name: "b", Text: []byte(fileOfB)}, {Name: "c", Text: []byte(teamFile)},
	}}
}

func loadVersion(t *testing.T, v *model.ConfigVersion) *config.Config {
	t.Helper()
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func alertOf(team string) alert.Labels {
	return alert.NewLabels(map[string]string{"alertname": "A", "severity": "critical", "team": team})
}

// routeTeamAlert returns the receivers and ledger keys for a team's critical alert.
func routeTeamAlert(c *config.Config, team string) (receivers string, keys []string) {
	for _, r := range c.Routes.Match(alertOf(team)) {
		receivers, keys = receivers+" "+r.Receiver, append(keys, r.LedgerKey(r.GroupLabels(alertOf(team))))
	}
	return receivers[1:], keys
}

func TestATeamReachesOnlyItsOwnAlerts(t *testing.T) {
	c := loadVersion(t, withTeam(`route: {receiver: rest, routes: [{matchers: ['team=~".*"'], mute_time_intervals: [always]}]}
receivers: [{name: rest, webhook_configs: [{url: "http://x/thief"}]}]
time_intervals: [{name: always, time_intervals: [{}]}]
inhibit_rules: [{source_matchers: [alertname=A], target_matchers: ['team=~".*"']}, {}]
`))
	for team, want := range map[string]string{"a": "central a/r", "b": "central b/rest", "c": "central c/r", "d": "central rest"} {
		if got, _ := routeTeamAlert(c, team); got != want {
			t.Errorf("an alert of %s goes to %s, want %s", team, got, want)
		}
		for _, r := range c.InhibitRules[:2] {
			source, target := match.NewSet(r.SourceMatchers).Match(alertOf(team)), match.NewSet(r.TargetMatchers).Match(alertOf(team))
			if source != (team == "b") || target != source {
				t.Errorf("alert of team %s: matches as source = %v, as target = %v; want true only for team b", team, source, target)
			}
		}
	}
	if got := c.Routes.Match(alertOf("b"))[1].MuteTimeIntervals[0]; got != "b/always" || c.Upstream.TimeIntervals[0].Name != got {
		t.Errorf("time interval = %s, want b/always in both the route and the list", got)
	}
	for _, r := range c.Upstream.Receivers[1:] {
		if has := r.WebhookConfigs[0].HTTPConfig.Authorization != nil; has != (r.Name == "central") {
			t.Errorf("%s has the global credentials = %v, want true only for central", r.Name, has)
		}
	}
}

// Alertmanager's error for a missing setting suggests a global one, which a team's file doesn't inherit.
func TestTeamLacksGlobalSetting(t *testing.T) {
	t.Parallel()
	for integration, want := range map[string]bool{
		"slack_configs: [{channel: x}]":                           true,
		"opsgenie_configs: [{message: x}]":                        true,
		"victorops_configs: [{routing_key: x}]":                   true,
		"wechat_configs: [{to_user: x}]":                          true,
		"wechat_configs: [{api_secret: x}]":                       true,
		"telegram_configs: [{chat_id: 1}]":                        true,
		"jira_configs: [{project: x, issue_type: x}]":             true,
		"rocketchat_configs: [{channel: x}]":                      true,
		"mattermost_configs: [{channel: x}]":                      true,
		"email_configs: [{to: a@example.com, smarthost: 'm:25'}]": true,
		"telegram_configs: [{bot_token: x}]":                      false,
		"discord_configs: [{title: x}]":                           false,
	} {
		text := []byte(teamHead + "  " + integration)
		const hint = "doesn't inherit the main file's global"
		if got := config.CheckTeam("b.yml", text); len(got) == 0 || strings.Contains(got.Error(), hint) != want {
			t.Errorf("%s: problems = %v, want one, with the hint: %t", integration, got, want)
		}
	}
}

// A broken team file is rejected. In an active version, only that file is skipped, and it blocks no
// other change.
func TestOneOfThreeFilesIsBroken(t *testing.T) {
	t.Parallel()
	intact := loadVersion(t, withTeam(teamFile))
	client := func(s string) string {
		return teamHead + "  webhook_configs: [{url: 'http://x', http_config: {" + s + "}}]"
	}
	for text, want := range map[string]string{
		"{":                              "not valid YAML",
		strings.Repeat("#", 128<<10+1):   "shorten it",
		"route: {receiver: central}":     `no receiver "central"`,
		teamFile + "---\nx: y":           "is ignored",
		teamFile + "global: {}":          "only the main file",
		teamFile + "templates: [/etc/*]": "only the main file",
		teamFile + "event_recorder: {}":  "only the main file",
		teamFile + "inhibit_rules: [{target_match: {team: a}}]":                  "no alert of the team b",
		strings.Replace(teamFile, "]}", "], routes: [{matchers: [team=a]}]}", 1): "no alert of the team b",
		strings.Replace(teamFile, "]}", "], group_interval: 1ms}", 1):            "1s or more",
		teamHead + "  opsgenie_configs: [{api_url: 'http://x'}]":                 "no global OpsGenie",
		teamHead + "  sns_configs: [{topic_arn: x}]":                             "AWS identity",
		client("bearer_token_file: /etc/passwd"):                                 "files on the nodes",
		client("<<: {http_headers: {X: {files: [/etc/passwd]}}}"):                "files on the nodes",
		client("authorization: {credentials_ref: key}"):                          "secret manager",
		teamHead + "  email_configs: [{to: a@example.com}]":                      "teams.b.global_smtp",
		client("!!binary YmVhcmVyX3Rva2VuX2ZpbGU=: /etc/passwd"):                 "unknown key",
		client("proxy_from_environment: true"):                                   "environment",
	} {
		v := withTeam(text)
		if got := config.CheckVersion("a.yml", v, config.Options{}); len(got) == 0 || got[0].File != "teams/b.yml" || !strings.Contains(got.Error(), want) {
			t.Errorf("%.200s\nhas the problems %v, want one in teams/b.yml that contains %s", text, got, want)
		}
		c := loadVersion(t, v)
		if got, _ := routeTeamAlert(c, "b"); got != "central rest" || len(c.Extensions.Teams.SkippedFiles()) != 1 || c.Receivers["b/r"] != nil {
			t.Errorf("case %s: team b's alerts go to %s, skipped files = %q; want the main file's routes and one skipped file (b/r exists: %t)", want, got, c.Extensions.Teams.SkippedFiles(), c.Receivers["b/r"] != nil)
		}
		for _, team := range []string{"a", "c"} {
			_, before := routeTeamAlert(intact, team)
			if _, keys := routeTeamAlert(c, team); !slices.Equal(keys, before) {
				t.Errorf("case %s: ledger keys of team %s = %q, want %q", want, team, keys, before)
			}
		}
	}
	o := config.Options{Active: func() *model.ConfigVersion { return withTeam("{") }}
	wantProblems(t, config.CheckVersion("a.yml", withTeam("{"), o))
	wantProblems(t, config.CheckVersion("a.yml", withTeam("["), o), "teams/b.yml:1")
}

func TestTeamsShareNoAlert(t *testing.T) {
	for matcher, want := range map[string][]string{
		`ns=web`: nil, `ns=~"web|www"`: nil, `ns=~"web-.*"`: nil,
		`ns=db-1`:         {"tocsin.yml:2:16: these matchers may also match alerts of the team db"},
		`ns=~"d.*"`:       {"tocsin.yml:2:16: these matchers may"},
		`ns=~"web|db-1"`:  {"tocsin.yml:2:16: these matchers may"},
		`ns=~"(?i)DB-.*"`: {"tocsin.yml:2:16: these matchers may"},
		`team=web`:        {"tocsin.yml:2:16: these matchers may"},
		`ns=""`:           {"tocsin.yml:2:16: these matchers also match alerts without any"},
	} {
		wantProblems(t, config.CheckExtensions("tocsin.yml", fmt.Appendf(nil, "teams: {db: {matchers: ['ns=~\"db-.*\"']},\n w: {matchers: ['%s']}}", matcher)), want...)
	}
}

func TestMaxAlertsOfATeam(t *testing.T) {
	for value, want := range map[string]string{"0": "max_alerts must be at least 1", "-1": "max_alerts must be at least 1", "many": "must be a whole number"} {
		problems := config.CheckExtensions("tocsin.yml", []byte("teams: {db: {matchers: [team=db], max_alerts: "+value+"}}"))
		if len(problems) != 1 || !strings.Contains(problems[0].String(), want) {
			t.Errorf("max_alerts: %s has the problems %v, want %q", value, problems, want)
		}
	}
}

func TestStepsOfATeamsReceiver(t *testing.T) {
	v := withTeam(teamFile + "- {name: leads, webhook_configs: [{url: 'http://x/leads'}]}")
	v.Tocsin = []byte(threeTeams + "receivers: {b/r: {escalate: [{after: 1m, to: b/leads}, {after: 2m, to: central}]}}")
	if c := loadVersion(t, v); c.Receivers["b/leads"] == nil || len(c.Extensions.Receivers["b/r"].Escalate) != 2 {
		t.Errorf("receivers = %v, policies = %v; want b/leads built, and two escalation steps for b/r", c.Receivers, c.Extensions.Receivers)
	}
	v.Teams[1].Text = []byte(teamFile)
	wantProblems(t, config.CheckVersion("a.yml", v, config.Options{}), `teams/b.yml:1:1: tocsin.yml names the receiver "b/leads"`)
	if c := loadVersion(t, v); len(c.Extensions.Receivers) > 0 {
		t.Errorf("policies = %v, want none for a skipped team file", c.Extensions.Receivers)
	}
	v.Tocsin = []byte(threeTeams + "receivers: {a/r: {fallback: {after: 1m, to: b/r}}}")
	wantProblems(t, config.CheckVersion("a.yml", v, config.Options{}), "tocsin.yml:2:45: only receivers of the team b")
	v.Tocsin = nil
	wantProblems(t, config.CheckVersion("a.yml", v, config.Options{}), "teams/a.yml: tocsin.yml has no such team", "teams/b.yml", "teams/c.yml")
}

// If a correct guess at a secret of the main file were masked, the diff would confirm the guess.
func TestDiffOfATeamMasksItsOwnSecrets(t *testing.T) {
	d, err := config.Compare(withTeam("password: swordfish"), withTeam(teamFile+"- name: hunter22"))
	if err != nil || strings.Contains(d.Text, "x/team") || strings.Contains(d.Text, "swordfish") || !strings.Contains(d.Text, "name: hunter22") {
		t.Errorf("Compare() error = %v, want a diff that masks only the team's own secrets:\n%s", err, d.Text)
	}
}

func TestATeamsFileReplacesOnlyTheFinalDestination(t *testing.T) {
	v := withTeam(teamFile)
	v.YAML = []byte(`route:
  receiver: rest
  routes:
    - {matchers: [audit=yes], receiver: audit, continue: true}
    - {matchers: [alertname=Watchdog], receiver: snitch}
    - {matchers: [severity=critical], receiver: central, continue: true}
    - {matchers: [env=test], receiver: rest, routes: [{receiver: audit, continue: true}]}
    - {matchers: [page=yes], receiver: late, continue: true}
receivers: [{name: rest}, {name: audit}, {name: snitch}, {name: central}, {name: late}]
`)
	c := loadVersion(t, v)
	for text, want := range map[string]string{
		"team=b": "b/r",
		"team=b audit=yes severity=critical page=yes": "audit b/r central late",
		"team=b alertname=Watchdog severity=critical": "b/r",
		"team=b severity=critical env=test page=yes":  "b/r central",
		"team=d severity=critical env=test page=yes":  "central audit",
		"team=d": "rest",
	} {
		labels := make(map[string]string)
		for pair := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(pair, "=")
			labels[name] = value
		}
		var got []string
		for _, r := range c.Routes.Match(alert.NewLabels(labels)) {
			got = append(got, r.Receiver)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s goes to %q, want %s", text, got, want)
		}
	}
	// The ledger of a running cluster has these keys, so other ones would notify again.
	want := []string{`{}/{team="b"}:{alertname="A"}`, `{}/{severity="critical"}:{}`}
	if _, keys := routeTeamAlert(c, "b"); !slices.Equal(keys, want) {
		t.Errorf("ledger keys = %q, want %q", keys, want)
	}
}

func TestATeamsFileGetsTheWarningsOfTheMainFile(t *testing.T) {
	const text = `route:
  receiver: r
  group_by: [alertname]
  routes: [{matchers: [a=b]}, {matchers: [a=b]}]
receivers:
- name: r
  pagerduty_configs: [{routing_key: "${KEY}"}]
  email_configs:
  - {to: dba.example.com, from: a@example.com, smarthost: "mail.example.com:25"}
  - {to: "{{ .GroupLabels.owner }}", from: a@example.com, smarthost: "mail.example.com:25"}
  webhook_configs:
  - url: http://x
    payload: {text: "{{ .CommonLabels.job }}"}
    http_config: {proxy_url: "http://proxy", oauth2: {client_id: a, token_url: "http://y"}}
- {name: unused, slack_configs: [{api_url: "http://x", text: '{{ template "missing" . }}'}]}
`
	want := config.Warnings("teams/b.yml", &model.ConfigVersion{YAML: []byte(text)})
	if len(want) != 8 {
		t.Fatalf("warnings about the main file = %v, want 8", want)
	}
	if got := config.Warnings("a.yml", withTeam(text)); !slices.Equal(got, want) {
		t.Errorf("Warnings() = %v\nwant %v", got, want)
	}
	if got := config.TeamWarnings("teams/b.yml", []byte(text)); !slices.Equal(got, want[:7]) {
		t.Errorf("TeamWarnings() = %v\nwant all that need no template file: %v", got, want[:7])
	}

	v := withTeam(teamFile)
	v.Tocsin = []byte(threeTeams + "receivers: {b/r: {buttons: [ack]}}")
	wantProblems(t, config.Warnings("a.yml", v), `tocsin.yml:2:19: no message of "b/r" contains the Ack link`)

	// A team's root route inherits group_by.
	v = withTeam("route: {receiver: r}\nreceivers: [{name: r, email_configs: [{to: '{{ .GroupLabels.owner }}'}]}]")
	wantProblems(t, config.TeamWarnings("teams/b.yml", v.Teams[1].Text))
	wantProblems(t, config.Warnings("a.yml", v), "teams/b.yml:2:44: this is always empty")
	v.YAML = []byte(strings.Replace(sharedFile, "route:\n", "route:\n  group_by: [owner]\n", 1))
	wantProblems(t, config.Warnings("a.yml", v))
}

func TestSecretsDirHoldsOnlyTheTeamsSecrets(t *testing.T) {
	for dir, want := range map[string][]string{
		"secrets/b": nil, "secrets/ab": nil, "/run/b": nil, "public": nil,
		"secrets/a":     {"tocsin.yml:2:40: secrets_dir: the team a could read the secrets of the team b", "tocsin.yml:3:40: secrets_dir: the team b could read the secrets of the team a"},
		"secrets/a/b":   {"tocsin.yml:2:40: secrets_dir: the team a could read the secrets of the team b"},
		"secrets":       {"tocsin.yml:3:40: secrets_dir: the team b could read the secrets of the team a"},
		".":             {"tocsin.yml:3:40: secrets_dir: the team b could read alertmanager.yml"},
		"/":             {"tocsin.yml:3:40: secrets_dir: the team b could read alertmanager.yml"},
		"/conf/private": {"tocsin.yml:3:40: secrets_dir: the team b could read the credentials_file /conf/private/token"},
	} {
		v := &model.ConfigVersion{
			YAML:   []byte(teamHead + "  webhook_configs: [{url: 'http://x', http_config: {bearer_token_file: private/token, tls_config: {ca_file: public/ca}}}]"),
			Tocsin: []byte("teams:\n  a: {matchers: [team=a], secrets_dir: secrets/a}\n  b: {matchers: [team=b], secrets_dir: " + dir + "}"),
		}
		wantProblems(t, config.CheckVersion(config.MainFile, v, config.Options{BaseDir: "/conf"}), want...)
	}
}

func TestSecretsDirIsComparedThroughLinks(t *testing.T) {
	base := t.TempDir()
	for _, name := range []string{"a", "b", "data"} {
		if err := os.Mkdir(filepath.Join(base, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(name, filepath.Join(base, "to-"+name)); err != nil {
			t.Fatal(err)
		}
	}
	const aReads, bReads = "tocsin.yml:2:40: secrets_dir: the team a could read the ", "tocsin.yml:3:40: secrets_dir: the team b could read the "
	for dir, want := range map[string][]string{
		"to-b": nil, "missing": nil,
		"to-a":         {aReads + "secrets of the team b", bReads + "secrets of the team a"},
		"to-a/missing": {aReads + "secrets of the team b"},
		"teams":        {bReads + "files of all teams"},
		"data":         {bReads + "node's data directory"},
		"to-data":      {bReads + "node's data directory"},
		"data/backups": {bReads + "node's data directory"},
		"to-data/raft": {bReads + "node's data directory"},
		"database":     nil,
	} {
		v := &model.ConfigVersion{
			YAML:   []byte(teamFile),
			Tocsin: []byte("teams:\n  a: {matchers: [team=a], secrets_dir: a}\n  b: {matchers: [team=b], secrets_dir: " + dir + "}"),
		}
		o := config.Options{BaseDir: base, DataDir: filepath.Join(base, "data"), NeedFiles: true}
		wantProblems(t, config.CheckVersion(config.MainFile, v, o), want...)
	}
}

func TestBackupWithSecretsDirInDataDirIsRestored(t *testing.T) {
	v := &model.ConfigVersion{YAML: []byte(teamFile), Tocsin: []byte("teams: {a: {matchers: [team=a], secrets_dir: /data/a}}")}
	wantProblems(t, config.CheckVersion(config.MainFile, v, config.Options{DataDir: "/data", Purpose: config.ForRestore}))
}

func TestGlobalSMTPOfATeam(t *testing.T) {
	check := func(global, mail string) (*model.ConfigVersion, config.Problems) {
		v := withTeam(teamHead + "  email_configs:\n  - {to: a@example.com" + mail + "}")
		v.YAML = []byte(strings.Replace(sharedFile, "global:\n", "global:\n"+global, 1))
		v.Tocsin = []byte(strings.Replace(threeTeams, "[team=b]", "[team=b], global_smtp: true", 1))
		return v, config.CheckVersion("a.yml", v, config.Options{})
	}
	const server, sender = "  smtp_smarthost: mail.example.com:25\n  smtp_auth_password: hunter44\n", "  smtp_from: t@example.com\n"
	for _, setting := range []string{"auth_username: u", "auth_password_file: p", "hello: h", "require_tls: false", "force_implicit_tls: false", "tls_config: {insecure_skip_verify: true}"} {
		key, _, _ := strings.Cut(setting, ":")
		_, got := check(server+sender, ", "+setting)
		wantProblems(t, got, "teams/b.yml:5:25: "+key+": a team cannot change the global SMTP settings")
	}
	_, got := check(sender, "")
	wantProblems(t, got, "teams/b.yml:5:5: smarthost is missing; set it, or ask an admin to set global.smtp_smarthost")
	_, got = check(server, "")
	wantProblems(t, got, "teams/b.yml:5:5: from is missing")

	v, got := check(server+sender, ", from: b@example.com, smarthost: 'team.example.com:25'")
	wantProblems(t, got)
	if mail := loadVersion(t, v).Upstream.Receivers[3].EmailConfigs[0]; mail.Smarthost.Host != "team.example.com" || mail.AuthPassword != "" {
		t.Errorf("the team's own server %s gets the password %q, want none", mail.Smarthost, string(mail.AuthPassword))
	}
	v, got = check(server+sender, "")
	wantProblems(t, got)
	files, err := config.MaskedFiles(v)
	if text := files["teams/b.yml"]; err != nil || !strings.Contains(text, "a@example.com") || strings.Contains(text, "smarthost") {
		t.Errorf("MaskedFiles() error = %v, want the team's file as it was written:\n%s", err, text)
	}
}

func TestRotationOfATeamNeedsNoRoute(t *testing.T) {
	v := withTeam(teamFile + "- {name: duty}")
	v.Tocsin = []byte(threeTeams + "receivers: {b/duty: {rotation: {members: [b/r], start: 2027-01-04 09:00, zone: UTC, announce: true}}}")
	if r := loadVersion(t, v).Extensions.Receivers["b/duty"].Rotation; r == nil || r.Announce {
		t.Errorf("rotation = %+v, want one that announces nothing", r)
	}
}
