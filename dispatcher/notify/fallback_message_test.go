package notify_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

func TestSlackReplacesRejectedEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusOK, http.StatusNotFound} {
			var posts []string
			s := notifytest.NewGroupSender(t, "slack_configs: [{api_url: 'https://slack.com/api/chat.postMessage', update_message: true, text: own",
				func(w http.ResponseWriter, r *http.Request, body string) {
					if strings.HasSuffix(r.URL.Path, "update") {
						w.WriteHeader(status)
						fmt.Fprint(w, `{"ok":false,"error":"message_not_found"}`)
						return
					}
					posts = append(posts, body)
					fmt.Fprintf(w, `{"ok":true,"ts":"ts%d","channel":"C"}`, len(posts))
				})
			s.Send(model.ReasonFirst, "warning")
			s.Send(model.ReasonNewAlerts, "critical")
			if len(posts) != 2 || !strings.Contains(posts[1], `"own"`) || !strings.Contains(fmt.Sprint(s.Data), "ts2") {
				t.Errorf("status %d: posts = %q, data = %v; want a second post with the configured text, and its timestamp in the data", status, posts, s.Data)
			}
		}
	})
}

func TestOptionalPartsDoNotStopNotification(t *testing.T) {
	const (
		failing   = "'{{ index .Alerts (len .CommonLabels.severity) }}'"
		victorOps = "victorops_configs: [{api_key: k, routing_key: r, "
		jira      = "jira_configs: [{api_url: 'https://jira.example/rest/api/2', project: P, issue_type: Bug, "
	)
	for name, c := range map[string]struct{ config, rejectedText, wantText string }{
		"empty responder":    {"opsgenie_configs: [{api_key: k, responders: [{type: team, name: '{{ .CommonLabels.no }}'}, {type: team, name: ops}]", `{"type":"team"}`, "ops"},
		"unknown responder":  {"opsgenie_configs: [{api_key: k, responders: [{type: team, name: gone}]", "gone", "alias"},
		"second request":     {"opsgenie_configs: [{api_key: k, update_alerts: true", "/message", "alias"},
		"broken footer":      {"slack_configs: [{api_url: 'https://slack.com/x', footer: '{{ index .Alerts (len .CommonLabels.severity) }}'", "nothing", "title"},
		"broken SNS text":    {"sns_configs: [{api_url: 'https://sns.example', topic_arn: t, sigv4: {region: r, access_key: a, secret_key: hush}, message: '{{ index .Alerts (len .CommonLabels.severity) }}'", "nothing", "Publish"},
		"VictorOps text":     {victorOps + "state_message: " + failing, "nothing", "CRITICAL"},
		"VictorOps type":     {victorOps + "message_type: " + failing, "nothing", "CRITICAL"},
		"VictorOps tool":     {victorOps + "monitoring_tool: " + failing, "nothing", "CRITICAL"},
		"VictorOps field":    {victorOps + "custom_fields: {a: " + failing + "}", "nothing", "CRITICAL"},
		"failing Jira field": {jira + "fields: {kept: x, a: " + failing + "}", "nothing", `"kept":"x"`},
		"Jira field is NaN":  {jira + `fields: {kept: x, a: '{{ ".nan" }}'}`, "nothing", `"kept":"x"`},
		"deleted topic":      {"telegram_configs: [{bot_token: '1:hush', chat_id: 1, message_thread_id: 777", "777", "chat_id"},
		"link":               {"pagerduty_configs: [{routing_key: k, links: [{href: h}], client_url: broken", "broken", "trigger"},
		"action":             {"slack_configs: [{api_url: 'https://slack.com/x', actions: [{type: button, text: b, url: broken}]", "broken", "title"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var last string
				notifytest.NewGroupSender(t, c.config, func(w http.ResponseWriter, r *http.Request, body string) {
					last = body
					if strings.Contains(r.URL.Path+body, c.rejectedText) {
						w.WriteHeader(http.StatusBadRequest)
						fmt.Fprint(w, `{"ok":false,"error_code":400,"description":"Bad Request"}`)
					} else if r.Host != "sns.example" {
						fmt.Fprint(w, `{"ok":true,"result":{"message_id":1,"chat":{"id":1}}}`)
					}
				}).Send(model.ReasonFirst, "critical")
				if !strings.Contains(last, c.wantText) {
					t.Errorf("the notification lacks %q: %s", c.wantText, last)
				}
			})
		})
	}
}

func TestFailingTemplateReplacesOnlyItsField(t *testing.T) {
	const (
		mention = "S0ONCALL {{ .Status }} "
		failing = "{{ index .Alerts 7 }}"
		slack   = "slack_configs: [{api_url: 'https://slack.com/x', "
	)
	for settings, want := range map[string]string{
		slack + "text: 'KEPT', footer: 'FAILS'":                                                       `"text":"S0ONCALL firing "`,
		slack + "pretext: 'KEPT', text: 'FAILS'":                                                      `"text":"[FIRING:1]`,
		slack + "message_text: 'KEPT', channel: 'FAILS'":                                              `"color":"danger"`,
		slack + "fields: [{title: 'FAILS', value: 'KEPT'}]":                                           `"color":"danger"`,
		slack + "text: 'KEPTFAILS', channel: ops":                                                     `firing \n[FIRING:1]`,
		slack + "message_text: 'KEPTFAILS', channel: ops":                                             `"channel":"ops"`,
		"discord_configs: [{webhook_url: 'https://a.example', content: 'KEPT', title: 'FAILS'":        `"title":"[FIRING:1]`,
		"mattermost_configs: [{webhook_url: 'https://a.example', text: 'KEPT', footer: 'FAILS'":       `"color":"danger"`,
		"pagerduty_configs: [{routing_key: k, description: 'KEPT', links: [{href: h, text: 'FAILS'}]": `"h"`,
	} {
		synctest.Test(t, func(t *testing.T) {
			var bodies []string
			r := notifytest.NewGroupSender(t, strings.NewReplacer("KEPT", mention, "FAILS", failing).Replace(settings), func(w http.ResponseWriter, _ *http.Request, body string) {
				bodies = append(bodies, body)
				fmt.Fprint(w, `{"ok":true}`)
			}).Try(model.ReasonFirst, "critical")
			if r.Err != nil || !strings.Contains(r.Warning, "out of range") || len(bodies) != 1 {
				t.Fatalf("%s: Send() = %+v after %d requests, want one, and the template's error as a warning", settings, r, len(bodies))
			}
			if !strings.Contains(bodies[0], "S0ONCALL firing") || !strings.Contains(bodies[0], want) {
				t.Errorf("%s: the message lacks the mention or %s: %s", settings, want, bodies[0])
			}
		})
	}
}

// A message whose markup Telegram rejects, or whose template fails, is delivered as plain text,
// with the reason in the warning.
func TestRejectedMarkupFallsBackToPlain(t *testing.T) {
	for message, wantWarning := range map[string]string{
		`parse_mode: MarkdownV2, message: '*{{ .Status }}* {{ range .Alerts }}{{ .Labels.pod }}. {{ end }}'`: "can't parse entities",
		`parse_mode: HTML, message: '{{ .Status }}<br>{{ range .Alerts }}{{ .Labels.pod }}{{ end }}'`:        "can't parse entities",
		`message: '{{ if eq .Status "resolved" }}over{{ end }}'`:                                             "message text is empty",
		`message: '{{ (index .Alerts 7).Labels.pod }}'`:                                                      "index out of range",
	} {
		s := notifytest.NewFakeService(t, "telegram")
		m := notifytest.KubernetesMessage(3)
		m.Degraded = true
		r := notifytest.LoadIntegrations(t, notifytest.TelegramYAML(s.URL, "{chat_id: 1, "+message+"}"), config.Options{})[0].Send(t.Context(), m)
		if r.Err != nil || !strings.Contains(r.Warning, wantWarning) {
			t.Errorf("%s: Send() = %+v, want success with a warning containing %q", message, r, wantWarning)
			continue
		}
		text, _ := notifytest.TelegramText(s.Last(t).StringAt("text"), s.Last(t).StringAt("parse_mode"))
		for _, want := range []string{"[FIRING:3] (sent without a quorum)", "CRITICAL KubeNodeNotReady: Pod api-00002-", "namespace=shop, pod="} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %q is not in\n%s", message, want, text)
			}
		}
	}
}

// If every fallback is rejected, each form of the message is sent only once.
func TestEachFallbackIsTriedOnce(t *testing.T) {
	for name := range notifytest.Services {
		i, s := notifytest.NewServiceIntegration(t, name)
		s.Service.Validate = func(*notifytest.ServiceRequest) string { return "chat not found" }
		r := i.Send(t.Context(), notifytest.KubernetesMessage(3))
		if r.Err == nil || r.Retryable || len(s.Rejections()) > 3*maxRequestsPerAttempt(name) {
			t.Errorf("%s: Send() = %+v after %d requests, want a permanent failure after at most three forms", name, r, len(s.Rejections()))
		}
	}
}

// maxRequestsPerAttempt returns how many requests the named integration may make for one form of a
// message.
func maxRequestsPerAttempt(name string) int {
	if name == "sns" { // the SDK has its own retries
		return 3
	}
	if name == "jira" { // a search, then the creation
		return 2
	}
	return 1
}
