package notify_test

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// groupSends sends the notifications of one group, each through a new integration as on another
// node, and passes the data on as the ledger does.
type groupSends struct {
	t      *testing.T
	server *httptest.Server
	config string
	data   model.Data
}

func newGroupSends(t *testing.T, config string, serve func(w http.ResponseWriter, r *http.Request, body string)) *groupSends {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		serve(w, r, string(body))
	}))
	t.Cleanup(server.Close)
	return &groupSends{t: t, server: server, config: config}
}

func (s *groupSends) send(reason model.Reason, severity string) notify.Result {
	s.t.Helper()
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "A", "severity": severity}))
	m := message()
	m.Reason, m.Data, m.Alerts = reason, s.data, []notify.MessageAlert{{Alert: &a, Resolved: reason == model.ReasonAllResolved}}
	m.DeliveryID = fmt.Sprint("id", int(reason))
	text := "route: {receiver: r}\nreceivers: [{name: r, " + s.config + ", send_resolved: true, http_config: {tls_config: {insecure_skip_verify: true}}}]}]"
	r := build(s.t, text, toServer(s.server))[0].Send(s.t.Context(), m)
	if r.Err != nil {
		s.t.Fatalf("%v: %v", reason, r.Err)
	}
	s.data = r.Data
	return r
}

func TestResolveGoesToEveryKey(t *testing.T) {
	const key = `'key-{{ .CommonLabels.severity }}'`
	for name, config := range map[string]string{
		"pagerduty":    "pagerduty_configs: [{routing_key: " + key,
		"pagerduty v1": "pagerduty_configs: [{service_key: " + key,
		"opsgenie":     "opsgenie_configs: [{api_key: " + key,
		"victorops":    "victorops_configs: [{api_key: k, routing_key: " + key,
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			s := newGroupSends(t, config, func(w http.ResponseWriter, r *http.Request, body string) {
				_, rest, _ := strings.Cut(r.URL.Path+r.Header.Get("Authorization")+body, "key-")
				if got = append(got, rest[:3]); rest[:3] == "old" && len(got) > 1 {
					w.WriteHeader(http.StatusUnauthorized) // revoked meanwhile
				}
			})
			s.send(model.ReasonFirst, "old")
			s.send(model.ReasonNewAlerts, "one")
			s.send(model.ReasonFirst, "two") // the earlier alerts ended while muted
			s.send(model.ReasonAllResolved, "two")
			if want := []string{"old", "one", "two", "two", "old", "one"}; !slices.Equal(got, want) || len(s.data) > 0 {
				t.Errorf("keys = %v, want %v; data left: %v", got, want, s.data)
			}
		})
	}
}

func TestSlackReplacesRefusedEdit(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		var posts []string
		s := newGroupSends(t, "slack_configs: [{api_url: 'https://slack.com/api/chat.postMessage', update_message: true, text: own",
			func(w http.ResponseWriter, r *http.Request, body string) {
				if strings.HasSuffix(r.URL.Path, "update") {
					w.WriteHeader(status)
					fmt.Fprint(w, `{"ok":false,"error":"message_not_found"}`)
					return
				}
				posts = append(posts, body)
				fmt.Fprintf(w, `{"ok":true,"ts":"ts%d","channel":"C"}`, len(posts))
			})
		s.send(model.ReasonFirst, "warning")
		s.send(model.ReasonNewAlerts, "critical")
		if len(posts) != 2 || !strings.Contains(posts[1], `"own"`) || !strings.Contains(fmt.Sprint(s.data), "ts2") {
			t.Errorf("status %d: posts = %q, data = %v", status, posts, s.data)
		}
	}
}

func TestOptionalPartsDoNotStopNotification(t *testing.T) {
	for name, c := range map[string]struct{ config, refused, kept string }{
		"empty responder":   {"opsgenie_configs: [{api_key: k, responders: [{type: team, name: '{{ .CommonLabels.no }}'}, {type: team, name: ops}]", `{"type":"team"}`, "ops"},
		"unknown responder": {"opsgenie_configs: [{api_key: k, responders: [{type: team, name: gone}]", "gone", "alias"},
		"second request":    {"opsgenie_configs: [{api_key: k, update_alerts: true", "/message", "alias"},
		"broken footer":     {"slack_configs: [{api_url: 'https://slack.com/x', footer: '{{ index .Alerts (len .CommonLabels.severity) }}'", "nothing", "title"},
		"broken SNS text":   {"sns_configs: [{api_url: 'https://sns.example', topic_arn: t, sigv4: {region: r, access_key: a, secret_key: hush}, message: '{{ index .Alerts (len .CommonLabels.severity) }}'", "nothing", "Publish"},
		"deleted topic":     {"telegram_configs: [{bot_token: '1:hush', chat_id: 1, message_thread_id: 777", "777", "chat_id"},
		"link":              {"pagerduty_configs: [{routing_key: k, links: [{href: h}], client_url: broken", "broken", "trigger"},
		"action":            {"slack_configs: [{api_url: 'https://slack.com/x', actions: [{type: button, text: b, url: broken}]", "broken", "title"},
	} {
		t.Run(name, func(t *testing.T) {
			var last string
			newGroupSends(t, c.config, func(w http.ResponseWriter, r *http.Request, body string) {
				if last = body; strings.Contains(r.URL.Path+body, c.refused) {
					w.WriteHeader(http.StatusBadRequest)
					fmt.Fprint(w, `{"ok":false,"error_code":400,"description":"Bad Request"}`)
				} else if r.Host != "sns.example" {
					fmt.Fprint(w, `{"ok":true,"result":{"message_id":1,"chat":{"id":1}}}`)
				}
			}).send(model.ReasonFirst, "critical")
			if !strings.Contains(last, c.kept) {
				t.Errorf("the notification lacks %q: %s", c.kept, last)
			}
		})
	}
}

// jiraProject is a Jira whose search does not find new issues.
type jiraProject struct {
	// open has an element for each issue.
	open []bool
	// refuses returns the field that makes a request fail, if there is one.
	refuses func(request, body string) string
	// last is the body of the last accepted write to an issue.
	last string
	// found is what the search finds instead.
	found string
}

func (p *jiraProject) serve(w http.ResponseWriter, r *http.Request, body string) {
	path := r.URL.Path[len("/rest/api/2/"):]
	if field := p.refuses(r.Method+" "+path, body); field != "" {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"errors":{%q:"refused"}}`, field)
		return
	}
	var n int
	_, _ = fmt.Sscanf(path, "issue/OPS-%d", &n)
	switch transitions := strings.HasSuffix(path, "transitions"); {
	case path == "search":
		fmt.Fprintf(w, `{"issues":[%s]}`, p.found)
	case path == "issue":
		p.open, p.last = append(p.open, true), body
		fmt.Fprintf(w, `{"key":"OPS-%d"}`, len(p.open)-1)
	case transitions && r.Method == http.MethodGet:
		fmt.Fprint(w, `{"transitions":[{"id":"close","name":"Done"},{"id":"open","name":"Reopen"}]}`)
	case transitions:
		p.open[n] = strings.Contains(body, "open")
	case r.Method == http.MethodGet:
		fmt.Fprintf(w, `{"key":"OPS-%d","fields":{"status":{"statusCategory":{"key":%q}}}}`, n, map[bool]string{true: "new", false: "done"}[p.open[n]])
	case p.open[n]:
		p.last = body
	default:
		w.WriteHeader(http.StatusBadRequest)
	}
}

func jiraSends(t *testing.T, version int, request, part string) (*jiraProject, *groupSends) {
	p := &jiraProject{refuses: func(r, body string) string {
		if request != "" && strings.HasPrefix(r, request) && strings.Contains(body, part) {
			return cmp.Or(part, "summary")
		}
		return ""
	}}
	return p, newGroupSends(t, fmt.Sprintf(`jira_configs: [{api_url: 'https://jira/rest/api/%d', project: OPS, issue_type: Bug,
 labels: ['{{ .CommonLabels.severity }}'], fields: {team: db}, resolve_transition: Done, reopen_transition: Reopen, reopen_duration: 1h`, version), p.serve)
}

func TestJiraOpensAndCloses(t *testing.T) {
	for name, c := range map[string]struct {
		request, part string
		// issues counts them after a new alert, again after the group has fired a second time.
		issues, again int
	}{
		"search lags":    {"", "", 1, 1},
		"search refused": {"POST search", "", 1, 1},
		"field refused":  {"P", "team", 1, 1},
		"edits refused":  {"PUT", "", 2, 2},
		"reopen refused": {"POST issue/", `"open"`, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			p, s := jiraSends(t, 2, c.request, c.part)
			s.send(model.ReasonFirst, "warning")
			s.send(model.ReasonNewAlerts, "critical")
			s.send(model.ReasonRepeat, "critical")
			s.send(model.ReasonAllResolved, "critical")
			if len(p.open) != c.issues || slices.Contains(p.open, true) {
				t.Fatalf("open after the resolve = %v, want %d closed issues", p.open, c.issues)
			}
			s.send(model.ReasonFirst, "critical")
			if len(p.open) != c.again || !p.open[c.again-1] {
				t.Errorf("open after firing again = %v, want %d issues", p.open, c.again)
			}
		})
	}
}

func TestJiraClosesDuplicates(t *testing.T) {
	p, s := jiraSends(t, 2, "", "")
	s.send(model.ReasonFirst, "warning")
	s.data = nil // the response was lost
	s.send(model.ReasonFirst, "warning")
	p.found = `{"key":"OPS-0"},{"key":"OPS-1"}`
	if s.send(model.ReasonAllResolved, "warning"); !slices.Equal(p.open, []bool{false, false}) {
		t.Errorf("open = %v, want two closed issues", p.open)
	}
}

func TestJiraEditsOnlyItsOwn(t *testing.T) {
	p, s := jiraSends(t, 3, "", "")
	s.send(model.ReasonFirst, "warning")
	for _, c := range []struct{ severity, fields, update string }{
		{"warning", "description summary", ""},
		{"critical", "description priority summary", `{"labels":[{"add":"critical"},{"remove":"warning"}]}`},
	} {
		s.send(model.ReasonNewAlerts, c.severity)
		var edit struct {
			Fields map[string]json.RawMessage
			Update json.RawMessage
		}
		if err := json.Unmarshal([]byte(p.last), &edit); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(slices.Sorted(maps.Keys(edit.Fields)), " ")
		if got != c.fields || string(edit.Update) != c.update || !strings.Contains(string(edit.Fields["description"]), `"type":"doc"`) {
			t.Errorf("%s: edit = %s", c.severity, p.last)
		}
	}
}

// The request to a FIFO topic is changed after the SDK has signed it.
func TestFIFORequestIsSigned(t *testing.T) {
	const config = "sns_configs: [{api_url: 'https://sns.example', topic_arn: 'arn:aws:sns:eu-west-1:1:t.fifo', sigv4: {region: eu-west-1, access_key: AK, secret_key: hush}"
	newGroupSends(t, config, func(w http.ResponseWriter, r *http.Request, body string) {
		got := r.Header.Get("Authorization")
		same, _ := http.NewRequest(r.Method, "https://"+r.Host+r.URL.Path, strings.NewReader(body))
		for name := range r.Header {
			if strings.Contains(got, strings.ToLower(name)) {
				same.Header[name] = r.Header[name]
			}
		}
		at, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
		keys, sum := aws.Credentials{AccessKeyID: "AK", SecretAccessKey: "hush"}, fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
		if err := signer.NewSigner().SignHTTP(r.Context(), keys, same, sum, "sns", "eu-west-1", at); err != nil || same.Header.Get("Authorization") != got {
			t.Errorf("Authorization = %s, want %s (%v)", got, same.Header.Get("Authorization"), err)
		}
		fmt.Fprint(w, "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>")
	}).send(model.ReasonFirst, "critical")
}
