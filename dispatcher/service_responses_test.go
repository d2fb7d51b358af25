package dispatcher_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// reaction is what a node does within a minute of a response, and records in its history.
type reaction string

const (
	isDone     reaction = "no request, sent"
	repeats    reaction = "the same request, sent"
	simplifies reaction = "another request, sent with a warning"
	givesUp    reaction = "no request, failed"
)

// documentedResponse is a service's response to the first message.
type documentedResponse struct {
	service string
	status  int
	body    string
	want    reaction
	// pause is the least time until the next request.
	pause time.Duration
}

// documentedResponses returns the responses from the sources in notify/catalog/types.go.
func documentedResponses() (all []documentedResponse) {
	add := func(service string, status int, want reaction, format string, values ...string) {
		for _, value := range values {
			all = append(all, documentedResponse{service: service, status: status, body: fmt.Sprintf(format, value), want: want})
		}
	}
	for _, s := range testedIntegrations {
		if s.name != s.kind() || s.name == "email" {
			continue
		}
		add(s.name, 200, isDone, "%s", s.successBody)
		for status, want := range map[int]reaction{401: givesUp, 404: givesUp, 408: repeats, 425: repeats, 429: repeats, 503: repeats} {
			add(s.name, status, want, "%s", "")
		}
		if s.name != "webhook" && s.name != "incidentio" { // programs, which need the whole message
			add(s.name, 400, simplifies, "%s", "")
			add(s.name, 413, simplifies, "%s", "")
		}
	}
	add("webhook", 400, givesUp, "%s", "")
	add("jira", 403, givesUp, "%s", "{}")
	add("jira", 409, repeats, "%s", "{}")

	const teams = "Microsoft Teams endpoint returned HTTP error %s with ContextId 1"
	add("msteams", 200, repeats, teams, "429", "502")
	add("msteams", 200, simplifies, teams, "413")
	add("msteams", 200, givesUp, teams, "403")

	add("pagerduty", 400, givesUp, "%s", "Invalid routing key", `{"errors":["Length of 'routing_key' is incorrect"]}`)
	add("pagerduty", 403, givesUp, "%s", "")
	add("pagerduty version 1", 403, repeats, "%s", "")

	add("pushover", 400, givesUp, `{"status":0,"%s":"invalid"}`, "user", "token")
	add("rocketchat", 200, simplifies, `{"success":false,"error":%q}`, "unknown")

	const slack = `{"ok":false,"error":%q}`
	add("slack", 200, repeats, slack, "ratelimited", "rate_limited", "internal_error", "fatal_error", "service_unavailable",
		"request_timeout", "team_added_to_org", "org_login_required")
	add("slack", 200, givesUp, slack, "not_authed", "invalid_auth", "token_expired", "token_revoked", "account_inactive", "channel_not_found",
		"not_in_channel", "is_archived", "restricted_action_read_only_channel", "no_permission", "ekm_access_denied")
	add("slack", 200, simplifies, slack, "msg_too_long", "too_many_attachments")

	const snsCode = "<ErrorResponse><Error><Code>%s</Code></Error></ErrorResponse>"
	const snsParameter = "<ErrorResponse><Error><Code>InvalidParameter</Code><Message>Invalid parameter: %s</Message></Error></ErrorResponse>"
	add("sns", 400, repeats, snsCode, "KMSThrottling", "Throttling")
	add("sns", 400, givesUp, snsCode, "KMSDisabled", "KMSAccessDenied", "EndpointDisabled", "PlatformApplicationDisabled")
	add("sns", 400, givesUp, snsParameter, "TopicArn", "TargetArn", "PhoneNumber")
	add("sns", 400, simplifies, snsParameter, "Subject", "MessageAttributes")

	const telegram = `{"ok":false,"error_code":400,"description":"Bad Request: %s"}`
	add("telegram", 400, givesUp, telegram, "chat not found", "group chat was upgraded to a supergroup chat", "have no rights to send a message")
	add("telegram", 400, simplifies, telegram, "can't parse entities", "message is too long", "message text is empty")

	const wechat = `{"errcode":%s,"errmsg":"no"}`
	add("wechat", 200, repeats, wechat, "-1", "42001", "45009", "45033")
	add("wechat", 200, givesUp, wechat, "40001", "40014", "41001", "40003", "40013", "40056", "60020", "81013")
	add("wechat", 200, simplifies, wechat, "45002", "40058")

	return append(all,
		documentedResponse{"pushover", 500, `{"status":0}`, repeats, 5 * sec},
		documentedResponse{"telegram", 429, `{"ok":false,"error_code":429,"parameters":{"retry_after":20}}`, repeats, 20 * sec})
}

func TestDocumentedResponses(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Setenv("AWS_CA_BUNDLE", "") // with a bundle, SNS always uses the AWS client
	integrations := append(slices.Clone(testedIntegrations),
		testedIntegration{name: "pagerduty version 1", yaml: "service_key_file: FILE, http_config: {tls_config: {insecure_skip_verify: true}}"})
	dir := t.TempDir() // the names of the subtests would not be valid in YAML
	for _, c := range documentedResponses() {
		t.Run(fmt.Sprintf("%s/%d %.70s", c.service, c.status, c.body), func(t *testing.T) {
			s := integrations[slices.IndexFunc(integrations, func(s testedIntegration) bool { return s.name == c.service })]
			withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) { c.check(tc, s, filepath.Join(dir, "secret")) })
		})
	}
}

func (c documentedResponse) check(tc *testCluster, s testedIntegration, secretFile string) {
	var bodies []string
	var times []time.Time
	service := newFakeService(tc.t, s, &misbehavior{http: func(p *fakeService, w http.ResponseWriter, r *http.Request) (isFirst bool) {
		if isTokenRequest(r) || strings.HasSuffix(r.URL.Path, "/search") {
			return false
		}
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.locked(func() {
			isFirst = bodies == nil
			bodies, times = append(bodies, string(body)), append(times, time.Now())
		})
		if isFirst {
			if strings.HasPrefix(c.body, "{") {
				w.Header().Set("Content-Type", "application/json")
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}
		return isFirst
	}}, secretFile)
	defer service.close()
	yaml := "route: {receiver: r, group_by: [job], group_wait: 1s}\n" +
		"receivers: [{name: r, " + s.kind() + "_configs: [{" + strings.ReplaceAll(s.yaml, "FILE", secretFile) + "}]}]"
	loaded, err := config.Load(&model.ConfigVersion{Rev: 1, YAML: []byte(yaml)}, config.Options{Dial: service.dial})
	if err == nil {
		err = tc.nodes[0].ApplySetup(dispatcher.NewSetup(loaded, nil))
	}
	if err != nil {
		tc.t.Fatal(err)
	}
	tc.fire("a")
	tc.sleepUntil(minute)

	history := historyOf(tc, "r")
	service.locked(func() {
		if got := reactionOf(bodies, history); got != c.want {
			tc.t.Errorf("got %s, want %s; history: %+v", got, c.want, history)
		} else if c.pause > 0 && times[1].Sub(times[0]) < c.pause {
			tc.t.Errorf("the pause was %v, want at least %v", times[1].Sub(times[0]), c.pause)
		}
	})
}

func reactionOf(bodies []string, history []model.Delivery) reaction {
	next := fmt.Sprintf("%d requests in all", len(bodies))
	switch {
	case len(bodies) == 1:
		next = "no request"
	case len(bodies) == 2 && bodies[0] == bodies[1]:
		next = "the same request"
	case len(bodies) == 2:
		next = "another request"
	}
	outcome := "no history"
	switch n := slices.IndexFunc(history, func(d model.Delivery) bool { return d.Outcome == model.OutcomeSent }); {
	case n >= 0 && history[n].Error != "":
		outcome = "sent with a warning"
	case n >= 0:
		outcome = "sent"
	case len(history) > 0:
		outcome = "failed"
	}
	return reaction(next + ", " + outcome)
}
