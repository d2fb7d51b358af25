package cli_test

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigTestRendersMessages(t *testing.T) {
	const tests = `- {name: a, alerts: [{labels: {team: web, host: x}, annotations: {summary: disk full}, notifies: [all]}, {labels: {team: web, host: z}}]}`
	slack := func(text string) string {
		return `slack_configs: [{api_url_file: /missing, send_resolved: true, text: '` + text + `'}]`
	}
	for _, c := range []struct {
		name, receiver string
		code           int
		want           string
	}{
		{"group", slack(`{{ range .Alerts }}{{ .Labels.host }}:{{ .Annotations.summary }};{{ end }}`), 0, `"text": "x:disk full;z:;"`},
		{"other branch", slack(`{{ if eq .CommonLabels.team "db" }}{{ .Labels.oops }}{{ end }}`), 0, "1 test passed"},
		{"this branch", slack(`{{ if eq .CommonLabels.team "web" }}{{ .Labels.oops }}{{ end }}`), 1, "can't evaluate field Labels"},
		{"resolved", slack(`{{ if and .CommonLabels.team (eq .Status "resolved") }}{{ .Oops }}{{ end }}`), 1, "the resolved message to Slack of all fails"},
		{"no recipient", `email_configs: [{to: "{{ .CommonLabels.owner }}", from: a@example.com, smarthost: "mail.example.com:25"}]`, 1, "t.yml:1:22: a: "},
		{"secret", `pagerduty_configs: [{routing_key: made-up-key-0123456789}]`, 0, `"routing_key": "<secret>"`},
		{"SNS", `sns_configs: [{topic_arn: a, sigv4: {region: eu-west-1}}]`, 0, "SNS has no dry run"},
		{"all types", `
  discord_configs: [{webhook_url_file: /missing}],
  email_configs: [{to: a@example.com, from: a@example.com, smarthost: "mail.example.com:25", auth_username: a, auth_password_file: /missing}],
  incidentio_configs: [{url_file: /missing, alert_source_token_file: /missing}],
  jira_configs: [{api_url: "https://jira.example.com/", project: A, issue_type: Bug, send_resolved: true}],
  mattermost_configs: [{webhook_url_file: /missing}],
  msteams_configs: [{webhook_url_file: /missing}],
  msteamsv2_configs: [{webhook_url_file: /missing}],
  opsgenie_configs: [{api_key_file: /missing}],
  pagerduty_configs: [{routing_key_file: /missing}, {service_key_file: /missing}],
  pushover_configs: [{user_key_file: /missing, token_file: /missing}],
  rocketchat_configs: [{token_file: /missing, token_id_file: /missing}],
  slack_configs: [{app_token_file: /missing, channel: a}, {api_url: "https://slack.com/api/chat.postMessage", update_message: true, channel: b}],
  telegram_configs: [{bot_token_file: /missing, chat_id_file: /missing}],
  victorops_configs: [{api_key_file: /missing, routing_key: a}],
  webex_configs: [{room_id: a, http_config: {authorization: {credentials_file: /missing}}}],
  wechat_configs: [{api_secret_file: /missing, corp_id: a}],
  webhook_configs: [{url_file: /missing, http_config: {
    http_headers: {A: {files: [/missing]}}, tls_config: {ca_file: /missing, cert_file: /missing, key_file: /missing},
    oauth2: {client_id: a, client_secret_file: /missing, token_url: "https://id.example.com/"}}}]`, 0, "# a: all (wechat[0])"},
	} {
		dir := writeFiles(t, "alertmanager.yml", "route: {receiver: all}\nreceivers: [{name: all, "+c.receiver+"}]", "t.yml", tests)
		got := run("", "config", "test", dir, filepath.Join(dir, "t.yml"), "--show-messages")
		if got.code != c.code || !strings.Contains(got.out+got.err, c.want) || strings.Contains(got.err, "not rendered") != (c.name == "SNS") {
			t.Errorf("%s: got exit code %d and %s%s, want %d and %q", c.name, got.code, got.err, got.out[max(0, len(got.out)-2000):], c.code, c.want)
		}
	}
}

func TestConfigTestRendersForTeams(t *testing.T) {
	dir := exported(t, "t.yml", "- {name: a, alerts: [{labels: {team: db}, notifies: [db/r]}]}", "teams/db.yml",
		`{route: {receiver: r}, receivers: [{name: r, slack_configs: [{api_url: "https://example.com/", text: "{{ if .CommonLabels.team }}{{ .Oops }}{{ end }}"}]}]}`)
	got := run("", "config", "test", dir, filepath.Join(dir, "t.yml"))
	if got.code != 1 || !strings.Contains(got.out, " of db/r fails") || strings.Contains(got.out, "POST") || strings.Contains(got.err, "warning") {
		t.Errorf("got %+v, want only the failure of the team's message", got)
	}
}
