package dispatcher_test

import (
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// testedIntegration is an integration under test. In its YAML, FILE stands for the path of a file
// that holds its secret.
type testedIntegration struct {
	name, yaml string
	// successBody is the body with which the service accepts a message.
	successBody string
	// secretIsURL is set if the secret is a whole URL.
	secretIsURL bool
}

func (s testedIntegration) kind() string {
	kind, _, _ := strings.Cut(s.name, " ")
	return kind
}

const (
	snsTopic = "api_url: 'http://peer.example', topic_arn: 'arn:aws:sns:eu-central-1:1:x', sigv4: {region: eu-central-1, access_key: a, secret_key: b}"
	snsOK    = "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"
)

var testedIntegrations = []testedIntegration{
	{name: "discord", yaml: "webhook_url_file: FILE", secretIsURL: true},
	{name: "email", yaml: "to: a@example.org, from: b@example.org, smarthost: 'localhost:25', require_tls: false, auth_username: u, auth_password_file: FILE"},
	{name: "incidentio", yaml: "url: 'http://peer.example', alert_source_token_file: FILE"},
	{name: "jira", yaml: "api_url: 'http://peer.example', project: OPS, issue_type: Bug, api_type: datacenter, http_config: {authorization: {credentials_file: FILE}}", successBody: `{"issues": [], "key": "OPS-1"}`},
	{name: "mattermost", yaml: "webhook_url_file: FILE", secretIsURL: true, successBody: "ok"},
	{name: "msteams", yaml: "webhook_url_file: FILE", secretIsURL: true, successBody: "1"},
	{name: "msteamsv2", yaml: "webhook_url_file: FILE", secretIsURL: true},
	{name: "opsgenie", yaml: "api_url: 'http://peer.example/', api_key_file: FILE"},
	{name: "pagerduty", yaml: "url: 'http://peer.example', routing_key_file: FILE"},
	{name: "pushover", yaml: "user_key: u, token_file: FILE, http_config: {tls_config: {insecure_skip_verify: true}}"},
	{name: "rocketchat", yaml: "api_url: 'http://peer.example', token_id: id, token_file: FILE", successBody: `{"success": true}`},
	{name: "slack", yaml: "api_url_file: FILE, channel: c", secretIsURL: true, successBody: "ok"},
	{
		name: "slack with updates", successBody: `{"ok": true, "ts": "1", "channel": "C"}`,
		yaml: "api_url: 'https://slack.com/api/chat.postMessage', update_message: true, http_config: {authorization: {credentials_file: FILE}, tls_config: {insecure_skip_verify: true}}",
	},
	{name: "sns", yaml: snsTopic + ", http_config: {http_headers: {X-Key: {files: [FILE]}}}", successBody: snsOK},
	{name: "sns with the AWS client", yaml: snsTopic + ", use_aws_http_client: true", successBody: snsOK},
	{name: "telegram", yaml: "api_url: 'http://peer.example', chat_id: 1, bot_token_file: FILE", successBody: `{"ok": true, "result": {"message_id": 1, "chat": {"id": 1}}}`},
	{name: "victorops", yaml: "api_url: 'http://peer.example/', routing_key: r, api_key_file: FILE"},
	{name: "webex", yaml: "api_url: 'http://peer.example', room_id: r, http_config: {authorization: {credentials_file: FILE}}"},
	{name: "webhook", yaml: "url_file: FILE", secretIsURL: true},
	// The token endpoint gets the first request, so it is the one that misbehaves.
	{name: "webhook with OAuth2", yaml: "url: 'http://peer.example', http_config: {oauth2: {client_id: a, client_secret_file: FILE, token_url: 'http://peer.example/token'}}"},
	{name: "wechat", yaml: "api_url: 'http://peer.example/', corp_id: c, agent_id: '1', api_secret_file: FILE", successBody: `{"errcode": 0}`},
}

// misbehavior is something that a receiver does wrong.
type misbehavior struct {
	name string
	// http handles a request, and smtp a connection. They return false to let the service respond
	// as usual. If either is nil, the misbehavior does not apply to that protocol.
	http func(p *fakeService, w http.ResponseWriter, r *http.Request) bool
	smtp func(p *fakeService, c *smtpConn) bool
	// once limits the misbehavior to the first request or connection.
	once bool
	// change runs after a first notification was delivered. The test then checks the second.
	change func(p *fakeService)
	// sameGroup makes the second notification an update of the first.
	sameGroup bool
	// If only is set, the misbehavior applies only to these integrations. It never applies to those
	// in skip.
	only, skip []string
	// within is the time in which the notification must be delivered or, if fails is set, be
	// reported as failed. The default is the limit for a lost request.
	within time.Duration
	fails  bool
	// firstAttempt forbids any failure before the delivery. wantError is a substring of the error.
	firstAttempt bool
	wantError    string
}

func hangs(_ *fakeService, _ http.ResponseWriter, r *http.Request) bool {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
	return true
}

func hangsAfter(status int) func(*fakeService, http.ResponseWriter, *http.Request) bool {
	return func(p *fakeService, w http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		w.(http.Flusher).Flush()
		return hangs(p, w, r)
	}
}

// floods responds with head, and then repeats filler for as long as the client reads.
func floods(head, filler string) func(*fakeService, http.ResponseWriter, *http.Request) bool {
	return func(p *fakeService, w http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		conn, _, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		_, _ = io.WriteString(conn, head)
		if strings.Contains(head, "gzip") && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			p.flood(flushingWriter{gzip.NewWriter(conn)}, filler, 2<<20)
		} else if strings.HasSuffix(head, "\r\n\r\n") || strings.Contains(p.integration.name, "OAuth2") {
			p.flood(conn, filler, 2<<20)
		} else {
			p.flood(conn, filler, 256<<10)
		}
		return true
	}
}

type flushingWriter struct{ *gzip.Writer }

func (f flushingWriter) Write(b []byte) (int, error) {
	n, err := f.Writer.Write(b)
	return n, cmp.Or(err, f.Flush())
}

func respondsAfter(d time.Duration) func(*fakeService, http.ResponseWriter, *http.Request) bool {
	return func(p *fakeService, _ http.ResponseWriter, _ *http.Request) bool { return !p.pause(d) }
}

func redirects(status int) func(*fakeService, http.ResponseWriter, *http.Request) bool {
	return func(_ *fakeService, w http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, "/moved") || isTokenRequest(r) {
			return false
		}
		http.Redirect(w, r, "/moved"+r.RequestURI, status)
		return true
	}
}

func refusesEdits(_ *fakeService, w http.ResponseWriter, r *http.Request) bool {
	switch {
	case r.Method == http.MethodPut:
		http.Error(w, "the issue cannot be edited", http.StatusBadRequest)
	case strings.HasSuffix(r.URL.Path, "chat.update"):
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"ok": false, "error": "message_not_found"}`)
	default:
		return false
	}
	return true
}

func silentAt(command string) func(*fakeService, *smtpConn) bool {
	return func(_ *fakeService, c *smtpConn) bool {
		c.silentAt = command
		return false
	}
}

func greetsAfter(d time.Duration) func(*fakeService, *smtpConn) bool {
	return func(p *fakeService, _ *smtpConn) bool { return !p.pause(d) }
}

const timedOut = "did not respond in time"

var deduplicating = []string{"pagerduty", "opsgenie", "victorops", "incidentio"}

var cannotReplayBody = []string{"pushover", "sns", "sns with the AWS client"}

var misbehaviors = []misbehavior{
	{name: "hangs once before the headers", once: true, http: hangs, smtp: silentAt("greeting")},
	{name: "hangs once after the headers", once: true, http: hangsAfter(200), smtp: silentAt("DATA")},
	{name: "hangs once after an error status", once: true, http: hangsAfter(503)},
	{name: "hangs after it has the message", once: true, smtp: silentAt(".")},
	{name: "hangs at the end", smtp: silentAt("QUIT"), within: 2 * sec, firstAttempt: true},
	{name: "always hangs", http: hangs, smtp: silentAt("greeting"), fails: true, within: minute, wantError: timedOut},
	{name: "endless error", http: floods("HTTP/1.1 500 No\r\n\r\n", "x"), fails: true, within: minute, smtp: func(p *fakeService, c *smtpConn) bool {
		p.flood(c, "421-busy\r\n", 2<<20)
		return true
	}},
	{name: "endless headers", http: floods("HTTP/1.1 200 OK\r\n", "X-Filler: "+strings.Repeat("x", 100)+"\r\n"), fails: true, within: minute, smtp: func(p *fakeService, c *smtpConn) bool {
		p.flood(c, "2", 2<<20)
		return true
	}},
	{name: "endless success", once: true, http: floods("HTTP/1.1 200 OK\r\n\r\n", " "), within: 5*minute + 5*sec},
	{name: "endless gzip", http: floods("HTTP/1.1 500 No\r\nContent-Encoding: gzip\r\n\r\n", "x"), fails: true, within: minute},
	{name: "reads after 8 s", http: respondsAfter(8 * sec), smtp: greetsAfter(8 * sec), within: 30 * sec, firstAttempt: true},
	{name: "always takes 25 s", http: respondsAfter(25 * sec), smtp: greetsAfter(25 * sec), within: 2 * minute},
	{name: "always takes 90 s", http: respondsAfter(90 * sec), smtp: greetsAfter(90 * sec), within: 10 * minute},
	{name: "greets after 4 min", smtp: greetsAfter(4 * minute), within: 8 * minute},
	{name: "has moved", http: redirects(301), skip: cannotReplayBody, within: 2 * sec, firstAttempt: true},
	{name: "has moved but cannot be followed", http: redirects(301), only: cannotReplayBody, fails: true, within: minute, wantError: "301"},
	{name: "redirects the message", http: redirects(307), skip: cannotReplayBody, within: 2 * sec, firstAttempt: true},
	{name: "redirects a body that cannot be replayed", http: redirects(307), only: cannotReplayBody, fails: true, within: minute, wantError: "307"},
	{name: "rotated secret", change: (*fakeService).rotate, skip: []string{"sns with the AWS client"}, within: 2 * sec, firstAttempt: true},
	{name: "revoked token", change: (*fakeService).revoke, only: []string{"webhook with OAuth2", "wechat"}, within: 2 * sec, firstAttempt: true},
	{name: "refused edit", http: refusesEdits, change: func(*fakeService) {}, sameGroup: true, only: []string{"slack with updates"}, within: 5 * minute, firstAttempt: true, wantError: "sent "},
	{name: "refused edit", http: refusesEdits, change: func(*fakeService) {}, sameGroup: true, only: []string{"jira"}, within: 5 * minute, fails: true, wantError: "cannot be edited"},
	{name: "moved address", change: (*fakeService).move, within: 20 * sec},
}

func (m *misbehavior) appliesTo(s testedIntegration) bool {
	if slices.Contains(m.skip, s.name) || m.only != nil && !slices.Contains(m.only, s.name) {
		return false
	}
	return m.change != nil || s.name == "email" && m.smtp != nil || s.name != "email" && m.http != nil
}

// TestMisbehavingReceivers runs each integration against each misbehavior of its protocol, in
// virtual time. The notification arrives or fails visibly in time, responses are read only up to
// a limit, and another receiver is notified without delay. No goroutine outlives the bubble.
func TestMisbehavingReceivers(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Setenv("AWS_CA_BUNDLE", "") // with a bundle, SNS always uses the AWS client
	for _, kind := range catalog.Names() {
		if !slices.ContainsFunc(testedIntegrations, func(s testedIntegration) bool { return s.name == kind }) {
			t.Errorf("%s is not tested", kind)
		}
	}
	for _, s := range testedIntegrations {
		for _, m := range misbehaviors {
			if m.appliesTo(s) {
				t.Run(s.name+"/"+m.name, func(t *testing.T) {
					file := filepath.Join(t.TempDir(), "secret")
					withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) { misbehave(tc, s, &m, file) })
				})
			}
		}
	}
}

func misbehave(tc *testCluster, s testedIntegration, m *misbehavior, secretFile string) {
	t := tc.t
	p := newFakeService(t, s, m, secretFile)
	defer p.close()
	yaml := "route: {receiver: r, group_by: [job], group_wait: 1s, routes: [{matchers: [job=other], receiver: other}]}\n" +
		"receivers:\n- {name: other, webhook_configs: [{url: 'http://other.example'}]}\n" +
		"- {name: r, " + s.kind() + "_configs: [{" + strings.ReplaceAll(s.yaml, "FILE", secretFile) + "}]}\n"
	c, err := config.Load(&model.ConfigVersion{Rev: 1, YAML: []byte(yaml)}, config.Options{Dial: p.dial})
	if err != nil {
		t.Fatal(err)
	}
	setup := dispatcher.NewSetup(c, nil)
	other := &timedIntegration{Integration: setup.Receivers["other"][0]}
	subjectIntegration := &timedIntegration{Integration: setup.Receivers["r"][0]}
	setup.Receivers["other"][0], setup.Receivers["r"][0] = other, subjectIntegration
	if err := tc.nodes[0].ApplySetup(setup); err != nil {
		t.Fatal(err)
	}
	if m.change != nil {
		tc.fire("before job=before")
		tc.sleepUntil(minute)
		if entries := historyOf(tc, "r"); len(entries) != 1 || entries[0].Outcome != model.OutcomeSent {
			t.Fatalf("before the change: %+v", entries)
		}
		m.change(p)
	}
	skip, began := len(historyOf(tc, "r")), time.Since(tc.t0)
	within := cmp.Or(m.within, minute)
	if m.within == 0 && slices.Contains(deduplicating, s.name) {
		within = 20 * sec
	}
	if m.sameGroup {
		tc.fire("a job=before")
	} else {
		tc.fire("a job=a")
	}
	tc.sleepUntil(began + 1500*ms)
	tc.fire("b job=other")
	tc.sleepUntil(began + 3*sec)
	if got := other.arrivals(); len(got) != 1 || got[0].Sub(tc.t0) != began+2500*ms {
		t.Errorf("the other receiver was notified at %v, want after the group wait", got)
	}
	var entries []model.Delivery
	sent := false
	for at := began + 3*sec; at <= began+sec+within && !sent && (!m.fails || len(entries) == 0); at += sec {
		tc.sleepUntil(at)
		entries = historyOf(tc, "r")[skip:]
		sent = slices.ContainsFunc(entries, func(d model.Delivery) bool { return d.Outcome == model.OutcomeSent })
	}
	switch {
	case len(entries) == 0:
		t.Errorf("the history shows nothing after %v", within)
	case sent == m.fails, m.firstAttempt && (len(entries) > 1 || m.change != nil && entries[0].Tries > 1), !strings.Contains(entries[0].Error, m.wantError):
		t.Errorf("after %v, history begins with %+v, which lacks the expected outcome, attempts or error", within, entries[:min(3, len(entries))])
	case strings.Count(entries[0].Error, timedOut) > 1:
		t.Errorf("the error repeats itself: %s", entries[0].Error)
	case sent && m.http == nil && p.messages() == 0:
		t.Error("the notification counts as sent, but the receiver did not get it")
	}
	if m.wantError == timedOut {
		tc.sleepUntil(began + 15*minute) // a failure counts once it has lasted for group_interval
		if !slices.Contains(subjectIntegration.reasons(), "contextDeadlineExceeded") {
			t.Errorf("the timeout is counted as %v, want contextDeadlineExceeded", subjectIntegration.reasons())
		}
	}
	if s.name == "email" && m.name != "hangs after it has the message" && p.messages() > skip+1 {
		t.Errorf("the server got %d mails, want no duplicate", p.messages())
	}
	// Sends in flight are aborted.
	stopped, stop := context.WithCancel(t.Context())
	stop()
	_ = tc.nodes[0].Stop(stopped)
}

func historyOf(tc *testCluster, receiver string) []model.Delivery {
	return slices.DeleteFunc(tc.ledger.stats().history, func(d model.Delivery) bool { return d.Key.Receiver != receiver })
}

// timedIntegration records when messages were delivered, and why others failed.
type timedIntegration struct {
	sender.Integration
	mu     sync.Mutex
	at     []time.Time
	failed []string
}

func (i *timedIntegration) Send(ctx context.Context, m *notify.Message) notify.Result {
	res := i.Integration.Send(ctx, m)
	i.mu.Lock()
	defer i.mu.Unlock()
	if res.Err == nil {
		i.at = append(i.at, time.Now())
	}
	return res
}

func (i *timedIntegration) CountFailure(reason string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.failed = append(i.failed, reason)
}

func (i *timedIntegration) reasons() []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Clone(i.failed)
}

func (i *timedIntegration) arrivals() []time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Clone(i.at)
}

// writeSecret makes the service accept only this secret, and writes it to the integration's secret
// file.
func (p *fakeService) writeSecret(secret string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.secret = secret
	if p.integration.secretIsURL {
		secret = "http://peer.example/" + secret
	}
	if err := os.WriteFile(p.secretFile, []byte(secret), 0o600); err != nil {
		p.t.Fatal(err)
	}
}
