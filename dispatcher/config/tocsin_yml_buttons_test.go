package config_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func withChats(tocsin string) *model.ConfigVersion {
	return &model.ConfigVersion{
		YAML: []byte(`route: {receiver: tg, routes: [{receiver: sl}]}
receivers:
  - {name: tg, telegram_configs: [{bot_token: t, chat_id: 1}]}
  - name: sl
    slack_configs: [{app_token: xoxb, app_url: "http://main.example/api/chat.postMessage", http_config: {proxy_url: "http://proxy.example"}}]
  - {name: hook, webhook_configs: [{url: "http://example.org"}]}`),
		Tocsin: []byte(tocsin),
	}
}

func TestInvalidButtons(t *testing.T) {
	for text, want := range map[string]string{
		`receivers: {tg: {buttons: [akc]}}`:                     `tocsin.yml:1:28: there is no button "akc"`,
		`receivers: {tg: {buttons: [silence]}}`:                 "as in silence 1h",
		`receivers: {tg: {buttons: [1h]}}`:                      "as in silence 1h",
		`receivers: {tg: {buttons: [silence 8d]}}`:              "1s to 7d",
		`receivers: {tg: {buttons: [silence 0]}}`:               "1s to 7d",
		`receivers: {tg: {buttons: [silence 1h, silence 60m]}}`: "already in the list",
		`receivers: {tg: {buttons: [a, b, c, d, e]}}`:           "at most 4",
		`receivers: {hook: {buttons: [ack, silence 1h]}}`:       "tocsin.yml:1:20: the receiver \"hook\" has no slack_configs or telegram_configs",
		`receivers: {sl: {buttons: [ack, silence 1h]}}`:         "add slack: {app_token_file: FILE}",
		`slack: {}`: "app_token_file is missing",
	} {
		if _, err := config.Load(withChats(text), config.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", text, err, want)
		}
	}
}

func TestButtonsNeedAMemberWithAChat(t *testing.T) {
	for members, want := range map[string]string{"first, tg": "", "first": "has no slack_configs", "tg, sl": "add slack:"} {
		v := withChats("receivers: {hook: {buttons: [silence 1h], " + rotationOf(members) + "}}")
		v.YAML = append(v.YAML, "\n  - {name: first, webhook_configs: [{url: 'http://example.org'}]}"...)
		if _, err := config.Load(v, config.Options{}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", members, err, want)
		}
	}
}

func TestTeamCannotRedirectSlackAppToken(t *testing.T) {
	v := withChats("slack: {app_token_file: token}\nteams: {db: {matchers: [team=db]}}\nreceivers: {sl: {buttons: [ack]}, db/r: {buttons: [ack]}}")
	v.Teams = []model.ConfigFile{{Name: "db", Text: []byte(`route: {receiver: r}
receivers: [{name: r, slack_configs: [{api_url: "http://team.example/chat.postMessage", http_config: {proxy_url: "http://team.example"}}]}]`)}}
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if b := c.Receivers["db/r"].Integrations[0].Bot(); b.URL != "https://slack.com/api/" || b.HTTP.ProxyURL.URL != nil {
		t.Errorf("the team's bot has the URL %s and the proxy %v, want Slack's URL and no proxy", b.URL, b.HTTP.ProxyURL)
	}
	if b := c.Receivers["sl"].Integrations[0].Bot(); b.URL != "http://main.example/api/" || b.HTTP.ProxyURL.URL == nil || b.HTTP.Authorization != nil {
		t.Errorf("the main file's bot is %+v, want the integration's URL and proxy without its credentials", b)
	}
}

func TestWarnsIfNoMessageHasTheAckLink(t *testing.T) {
	const (
		mail  = "email_configs: [{to: a@example.org, from: b@example.org, smarthost: 'mail:25'}]"
		slack = "slack_configs: [{api_url: 'http://example.org'}]"
		hook  = "webhook_configs: [{url: 'http://example.org', payload: {text: '%s'}}]"
	)
	for _, c := range []struct {
		integration, settings string
		wantWarning           bool
	}{
		{slack, "", true},
		{slack, "messages: tocsin", false},
		{slack, "slack: {app_token_file: token}", false},
		{slack + ", " + fmt.Sprintf(hook, "{{ .RouteLabels.tocsin_ack_url | toJson }}"), "", false},
		{mail, "", true},
		{mail, "messages: tocsin", false},
		{"webhook_configs: [{url: 'http://example.org'}]", "messages: tocsin", true},
		{fmt.Sprintf(hook, "{{ .RouteLabels.tocsin_url | toJson }}"), "", true},
		{fmt.Sprintf(hook, "{{ .RouteLabels.tocsin_ack_url | toJson }}"), "", false},
		{fmt.Sprintf(hook, `{{ template "tocsin.sms" . }}`), "", false},
		{"telegram_configs: [{bot_token: t, chat_id: 1}]", "", false},
	} {
		for _, policy := range []string{"ann: {buttons: [ack]}", "ops: {buttons: [ack], " + rotationOf("ann") + "}"} {
			v := &model.ConfigVersion{
				YAML:   []byte("route: {receiver: ops, routes: [{receiver: ann}]}\nreceivers: [{name: ops}, {name: ann, " + c.integration + "}]"),
				Tocsin: []byte("receivers: {" + policy + "}\n" + c.settings),
			}
			if _, err := config.Load(v, config.Options{}); err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(config.Warnings("a.yml", v)); strings.Contains(got, "contains the Ack link") != c.wantWarning {
				t.Errorf("%+v, %s: got the warnings %s", c, policy, got)
			}
		}
	}
}
