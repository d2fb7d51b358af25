package app_test

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"mime/quotedprintable"
	"net/http"
	"net/mail"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/emersion/go-smtp"

	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// everyService accepts the requests and emails of all integrations at 10.0.0.101, and keeps their bodies.
type everyService struct {
	mu     sync.Mutex
	bodies []string
}

func newEveryService(tc *testCluster) *everyService {
	s := new(everyService)
	web, mails := &http.Server{Handler: s}, smtp.NewServer(s)
	webListener, _ := tc.net.Host("10.0.0.101").Listen(80)
	mailListener, _ := tc.net.Host("10.0.0.101").Listen(25)
	go web.Serve(webListener)
	go mails.Serve(mailListener)
	tc.t.Cleanup(func() { web.Close(); mails.Close() })
	return s
}

func (s *everyService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/getUpdates") { // the bot polls for presses of its buttons
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	s.add(r.Body)
	if strings.Contains(r.URL.Path, "slack") {
		fmt.Fprint(w, "ok")
		return
	}
	fmt.Fprint(w, `{"ok":true,"success":true,"access_token":"hush-access","result":{"message_id":1,"chat":{"id":1}}}`)
}

func (s *everyService) NewSession(*smtp.Conn) (smtp.Session, error) { return s, nil }
func (*everyService) Mail(string, *smtp.MailOptions) error          { return nil }
func (*everyService) Rcpt(string, *smtp.RcptOptions) error          { return nil }
func (*everyService) Reset()                                        {}
func (*everyService) Logout() error                                 { return nil }

func (s *everyService) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err == nil {
		s.add(quotedprintable.NewReader(m.Body))
	}
	return err
}

func (s *everyService) add(r io.Reader) {
	body, _ := io.ReadAll(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(body) > 0 {
		s.bodies = append(s.bodies, comparableBody(string(body)))
	}
}

func (s *everyService) take() (bodies []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bodies, s.bodies = s.bodies, nil
	return bodies
}

var mimeBoundary = regexp.MustCompile(`(?m)^--[0-9a-f]{60}`)

// comparableBody removes the random boundary of an email.
func comparableBody(body string) string {
	return mimeBoundary.ReplaceAllString(strings.TrimSpace(strings.ReplaceAll(body, "\r\n", "\n")), "--")
}

// equalsButForMasks reports whether shown is sent, with some words masked.
func equalsButForMasks(shown, sent string) bool {
	return regexp.MustCompile(`^` + strings.ReplaceAll(regexp.QuoteMeta(shown), "<secret>", `[\w:.-]+`) + `$`).MatchString(sent)
}

func decodeAs[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %.300s", err, text)
	}
	return v
}

func (n *testNode) preview(t *testing.T, query string) model.MessagePreview {
	t.Helper()
	return decodeAs[model.MessagePreview](t, n.mustDo(t, http.MethodGet, adminPath+"/messages"+query, ""))
}

func (n *testNode) plannedMessages(t *testing.T, query string, p apitypes.ConfigProposal) model.MessagePreview {
	t.Helper()
	body := n.mustDo(t, http.MethodPost, configPath+"/plan?messages=true"+query, string(toJSON(t, p)))
	plan := decodeAs[apitypes.ConfigPlan](t, body)
	if plan.Messages == nil {
		t.Fatalf("the plan has no messages: %s", body)
	}
	return *plan.Messages
}

// wantSent waits for the next notifications, and compares them with the last preview before them.
func (s *everyService) wantSent(t *testing.T, reason string, integrations int, preview func() model.MessagePreview) {
	t.Helper()
	var p model.MessagePreview
	var sent []string
	for deadline := time.Now().Add(time.Minute); len(sent) == 0 && time.Now().Before(deadline); sent = s.take() {
		p = preview()
		time.Sleep(time.Second)
	}
	if len(p.Groups) != 1 || len(p.Groups[0].Messages) != integrations {
		t.Fatalf("%s: got %.500v, want one group with %d messages", reason, p, integrations)
	}
	for _, m := range p.Groups[0].Messages {
		shown := fmt.Sprint(m.Requests)
		if m.Error != "" || m.Reason != reason || len(m.Requests) == 0 || notifytest.RevealsSecret(shown) {
			t.Errorf("%s: got %+v, want requests for this reason, without secrets", reason, m)
		}
		if field := map[string]string{"pagerduty[0]": "dedup_key", "opsgenie[0]": "alias", "victorops[0]": "entity_id"}[m.Integration]; field != "" {
			if want := fmt.Sprintf("%q:%q", field, p.Groups[0].IncidentKey); !strings.Contains(shown, want) {
				t.Errorf("%s: %s lacks %s", reason, shown, want)
			}
		}
		for _, request := range m.Requests {
			_, body, _ := strings.Cut(request, "\n\n")
			if i := slices.IndexFunc(sent, func(text string) bool { return equalsButForMasks(comparableBody(body), text) }); i >= 0 {
				sent = slices.Delete(sent, i, i+1)
			} else if body != "" {
				t.Errorf("%s: %s was shown, but not sent:\n%s", reason, m.Integration, body)
			}
		}
	}
	for _, body := range sent {
		t.Errorf("%s: sent, but not shown:\n%s", reason, body)
	}
}

// Pushover has a fixed address, so package notify compares its dry run.
func TestPreviewEqualsWhatIsThenSent(t *testing.T) {
	t.Parallel()
	main := regexp.MustCompile(`sns_configs: .*`).ReplaceAllString(notifytest.HTTPIntegrationsYAML,
		`email_configs: [{to: a@example.org, from: b@example.org, smarthost: '10.0.0.101:25', require_tls: false, send_resolved: true}]`)
	main = strings.NewReplacer(
		"URL", echoServer, "channel: x}", "channel: x, send_resolved: true}", "agent_id: '1'", "agent_id: '1', send_resolved: true",
		"{receiver: r}", "{receiver: r, group_by: [alertname], group_wait: 2500ms, group_interval: 4s, repeat_interval: 6s, labels: {first: '{{ .GroupLabels.alertname }}'}}",
	).Replace(main)
	for _, extensions := range []string{"", "messages: tocsin\nreceivers: {r: {buttons: [ack]}}"} {
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, 1)
			n, s := tc.nodes[0], newEveryService(tc)
			n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, apitypes.ConfigProposal{YAML: main, Tocsin: &extensions})))
			preview := func() model.MessagePreview { return n.preview(t, "?filter=instance%3Da") }
			const integrations = 16
			tc.post(`{"alertname":"Disk","instance":"a","path":"<b>&\"ü"}`, time.Now().Add(time.Hour))
			s.wantSent(t, "first notification", integrations, preview)
			tc.post(`{"alertname":"Disk","instance":"b"}`, time.Now().Add(time.Hour))
			s.wantSent(t, "new alerts added", integrations, preview)
			tc.post(`{"alertname":"Disk","instance":"b"}`, time.Now())
			s.wantSent(t, "some alerts resolved", integrations, preview)
			s.wantSent(t, "the next repeat", integrations, func() model.MessagePreview {
				p := preview()
				for i := range p.Groups[0].Messages { // it is due shortly before its tick
					m := &p.Groups[0].Messages[i]
					m.Reason = strings.Replace(m.Reason, "repeat interval elapsed", "the next repeat", 1)
				}
				return p
			})
		})
	}
}

// The edit changes the route's matchers, so the group keeps the key of its open incident only if the plan follows it.
func TestPlannedMessageEqualsWhatIsSentAfterTheChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n, s := tc.nodes[0], newEveryService(tc)
		files := func(matcher, text string) apitypes.ConfigProposal {
			return apitypes.ConfigProposal{
				YAML: `templates: [t.tmpl]
route: {receiver: none, group_by: [alertname], group_wait: 1s, group_interval: 5s, repeat_interval: 30s, routes: [{receiver: r, matchers: ['` + matcher + `']}]}
inhibit_rules: [{source_matchers: [alertname=Down], target_matchers: [instance=b]}]
receivers: [{name: none}, {name: r, pagerduty_configs: [{url: '` + echoServer + `', routing_key: hush-key, description: '{{ template "t" . }}'}]}]`,
				Templates: []apitypes.File{{Name: "t.tmpl", Text: `{{ define "t" }}` + text + ` {{ len .Alerts }}{{ end }}`}},
			}
		}
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, files("team=db", "old"))))
		for _, labels := range []string{`{"alertname":"Down"}`, `{"alertname":"Disk","team":"db"}`, `{"alertname":"Disk","team":"db","instance":"b"}`} {
			tc.post(labels, time.Now().Add(time.Hour))
		}
		time.Sleep(10 * time.Second)
		s.take()

		const filter = "filter=alertname%3DDisk"
		records := func() string {
			return n.mustDo(t, http.MethodGet, adminPath+"/deliveries", "") + n.mustDo(t, http.MethodGet, adminPath+"/audit", "") + n.mustDo(t, http.MethodGet, adminPath+"/ledger", "")
		}
		before, next := records(), files(`team=~"db|web"`, "new")
		running, planned := n.preview(t, "?"+filter), n.plannedMessages(t, "&"+filter, next)
		time.Sleep(6 * time.Second)
		if sent, after := s.take(), records(); len(sent) > 0 || after != before {
			t.Errorf("previews sent %q, or changed the records from %s to %s", sent, before, after)
		}
		if !strings.Contains(fmt.Sprint(running), `"old 1"`) || !strings.Contains(fmt.Sprint(planned), `"new 1"`) || planned.Groups[0].IncidentKey != running.Groups[0].IncidentKey {
			t.Errorf("running: %v\nplanned: %v\nwant each version's text for one alert, and the same incident", running, planned)
		}
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, next)))
		s.wantSent(t, "the next repeat", 1, func() model.MessagePreview { return planned })
	})
}

// summarizePreview lists the receiver and the reason of each message, and then the notes.
func summarizePreview(p model.MessagePreview) string {
	var parts []string
	for _, g := range p.Groups {
		for _, m := range g.Messages {
			parts = append(parts, m.Receiver+": "+m.Reason)
		}
	}
	return strings.Join(append(parts, p.Notes...), "; ")
}

func TestPreviewFollowsTheGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, apitypes.ConfigProposal{
			YAML: templateDataConfig, Tocsin: new("receivers: {team: {escalate: [{after: 2m, to: leads}]}}"),
		})))
		want := func(step, query, want string) {
			t.Helper()
			if got := summarizePreview(n.preview(t, query)); !strings.HasSuffix(got, want) || want == "" && got != "" {
				t.Errorf("%s: got %q, want %q", step, got, want)
			}
		}
		want("no alert", "", "No firing group matches.")
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		want("notified", "", "team: the next repeat")
		time.Sleep(2 * time.Minute)
		want("escalated", "", "team: the next repeat; leads: the next repeat")
		n.do(http.MethodPost, adminPath+"/acks", `{"by":"ann","matchers":["alertname=Disk"]}`)
		want("acknowledged", "", "a repeat, which the acknowledgement holds back")
		n.silenceNow(t, "Disk")
		want("silenced", "", "")
		for i := range 11 {
			tc.post(fmt.Sprintf(`{"alertname":"A%d"}`, i), time.Now().Add(time.Hour))
		}
		want("many groups", "", "Only 10 of 12 groups are shown. Add matchers to see others.")
		want("one of them", "?filter=alertname%3DA9", "team: first notification")
		for _, w := range []struct{ method, path, body string }{
			{http.MethodGet, "/messages?filter=a%3D~%28", ""},
			{http.MethodPost, "/config/plan?messages=true&filter=a%3D~%28", `{"tocsin":""}`},
			{http.MethodPost, "/config/plan?messages=maybe", `{"tocsin":""}`},
		} {
			if got := n.do(w.method, adminPath+w.path, w.body); got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), "hint") {
				t.Errorf("%s = %d %s, want 400 with a hint", w.path, got.Code, got.Body)
			}
		}
	})
}

func TestPreviewRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const hook = `webhook_configs: [{url: "http://10.0.0.100:80/hook"}]`
		const main = "route: {receiver: all, routes: [{receiver: all, continue: true}]}\nreceivers: [{name: all, " + hook + "}]"
		tc, admin := newClusterOfTeams(t, 1, main)
		n := tc.nodes[0]
		teamFile := apitypes.ConfigProposal{Team: "db", YAML: "route: {receiver: r}\nreceivers: [{name: r, " + hook + "}]"}
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, teamFile)))
		tc.post(`{"alertname":"<script>x</script>","team":"db"}`, time.Now().Add(time.Hour))
		page := "/" + html.UnescapeString(regexp.MustCompile(`messages\?[^"]+`).FindString(
			n.mustDo(t, http.MethodGet, "/"+regexp.MustCompile(`group\?id=\w+`).FindString(n.mustDo(t, http.MethodGet, "/", "")), "")))

		const (
			both   = "all: first notification; db/r: first notification"
			own    = "db/r: first notification; Messages to receivers outside your team are not shown."
			denied = "denied"
		)
		for _, c := range []struct{ name, token, running, mainPlan, teamPlan string }{
			{"anonymous", "", denied, denied, denied},
			{"viewer", tc.issueToken(n, "v", "viewer", 0), denied, denied, denied},
			{"operator", tc.issueToken(n, "o", "operator", 0), both, denied, denied},
			{"admin", admin, both, both, both},
			{"team's viewer", n.tokenOfDB(t, "viewer"), denied, denied, denied},
			{"team's operator", n.tokenOfDB(t, "operator"), own, denied, denied},
			{"team's admin", n.tokenOfDB(t, "admin"), own, denied, own},
		} {
			var headers []string
			if c.token != "" {
				headers = []string{"Authorization", "Bearer " + c.token}
			}
			check := func(what, want string, status int, body string) {
				got := denied
				if status != http.StatusUnauthorized && status != http.StatusForbidden {
					got = summarizePreview(decodeAs[struct{ Messages model.MessagePreview }](t, body).Messages)
				}
				if got != want {
					t.Errorf("%s, %s: got %q (%d), want %q", c.name, what, got, status, want)
				}
			}
			w := n.doRemote(http.MethodGet, adminPath+"/messages", "", headers...)
			check("running files", c.running, w.Code, `{"messages":`+w.Body.String()+`}`)
			status, body := n.propose(configPath+"/plan?messages=true", c.token, apitypes.ConfigProposal{YAML: main, Tocsin: new(twoTeams)})
			check("plan of the main file", c.mainPlan, status, body)
			status, body = n.propose(configPath+"/plan?messages=true", c.token, teamFile)
			check("plan of the team's file", c.teamPlan, status, body)

			text := n.doRemote(http.MethodGet, page, "", headers...).Body.String()
			if strings.Contains(text, "Webhook of all") != (c.running == both) || strings.Contains(text, "Webhook of db/r") != (c.running != denied) || strings.Contains(text, "<script>x") {
				t.Errorf("%s: want %s to show %q, as text: %s", c.name, page, c.running, text)
			}
		}
	})
}

func TestPreviewOfAnotherTeamsMemberIsNotCalledEmpty(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const main = `{route: {receiver: all}, receivers: [{name: all}, {name: ann, webhook_configs: [{url: "http://10.0.0.100:80/hook"}]}]}`
		tc, _ := newClusterOfTeams(t, 1, main)
		n := tc.nodes[0]
		extensions := twoTeams + "\nreceivers: {db/r: {rotation: {members: [ann], start: '1999-01-04 09:00', zone: UTC}}}"
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, apitypes.ConfigProposal{Tocsin: &extensions})))
		tc.post(`{"alertname":"Disk","team":"db"}`, time.Now().Add(time.Hour))
		if got, want := summarizePreview(n.preview(t, "")), "ann: first notification"; got != want {
			t.Errorf("an admin got %q, want %q", got, want)
		}
		w := n.doRemote(http.MethodGet, adminPath+"/messages", "", "Authorization", "Bearer "+n.tokenOfDB(t, "operator"))
		p := decodeAs[model.MessagePreview](t, w.Body.String())
		if len(p.Groups) > 0 || summarizePreview(p) != "Messages to receivers outside your team are not shown." {
			t.Errorf("the team got %+v, want only the note", p)
		}
	})
}

func TestMessagesButtonOfANewInstallation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, apitypes.ConfigProposal{YAML: templateDataConfig})))
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(time.Hour))
		group := "/" + regexp.MustCompile(`group\?id=\w+`).FindString(n.mustDo(t, http.MethodGet, "/", ""))
		button := regexp.MustCompile(`href="(messages\?[^"]+)">([^<]+)`)
		link := button.FindStringSubmatch(n.doRemote(http.MethodGet, group, "").Body.String())
		if link == nil || link[2] != "Sign in to see the messages" {
			t.Fatalf("an anonymous user's button is %q, want it to ask to sign in", link)
		}
		page := n.doRemote(http.MethodGet, "/"+link[1], "", "Accept", "text/html").Body.String()
		for _, want := range []string{`name="token"`, "sudo tocsin token create", `name="next" value="` + link[1]} {
			if !strings.Contains(page, want) {
				t.Errorf("the sign-in view lacks %s: %s", want, page)
			}
		}
		page = n.doRemote(http.MethodGet, group, "", "Authorization", "Bearer "+tc.issueToken(n, "ann", "operator", 0)).Body.String()
		if link := button.FindStringSubmatch(page); link == nil || link[2] != "Show the messages" {
			t.Errorf("an operator's button is %q, want it to show the messages", link)
		}
	})
}

func TestReceiverTestTakesLabels(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).nodes[0]
		n.mustDo(t, http.MethodPost, configPath, string(toJSON(t, apitypes.ConfigProposal{YAML: `route: {receiver: r, group_by: [owner]}
receivers:
- name: r
  email_configs:
  - {to: '{{ .GroupLabels.owner }}@{{ .CommonLabels.severity }}.example', from: b@example.org, smarthost: '10.0.0.101:25'}`})))
		for labels, want := range map[string]string{
			`{}`:                               `"ok":false`,
			`{"owner":"db"}`:                   "to db@critical.example",
			`{"owner":"db","severity":"info"}`: "to db@info.example",
			`{"owner":"db","severity":"low"}`:  "what an alert of this severity looks like",
			`{"alertname":"Disk"}`:             "the label alertname of a test alert is always TocsinTest",
			`{"owner":""}`:                     "needs a name and a value",
		} {
			w := n.do(http.MethodPost, adminPath+"/receivers/r/test", `{"dry_run":true,"labels":`+labels+`}`)
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s: got %d %.300s, want %s", labels, w.Code, w.Body, want)
			}
		}
	})
}
