package notify_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	upstream "github.com/prometheus/alertmanager/alert"
	amconfig "github.com/prometheus/alertmanager/config"
	amnotify "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"
	"github.com/prometheus/common/promslog"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const mailYAML = `
global:
  smtp_smarthost: '%s'
  smtp_from: 'Tocsin <alertmanager@example.com>'
  smtp_auth_username: user
  smtp_auth_password: hush-password
  smtp_tls_config: {ca_file: '%s', server_name: example.com}
route: {receiver: default}
receivers:
  - name: default
    email_configs:
`

func mailConfig(s *mailServer, entry string) string {
	return fmt.Sprintf(mailYAML, s.addr, s.caFile) + "      - " + entry + "\n"
}

// The guide's configuration, with only the server's address changed and a password added, sends the
// email that the guide describes, using STARTTLS and authentication.
func TestGuideMail(t *testing.T) {
	s := newMailServer(t)
	guide, err := os.ReadFile("../../testdata/config/guide.yml")
	if err != nil {
		t.Fatal(err)
	}
	const smarthostLine = "smtp_smarthost: 'localhost:587'"
	text := strings.Replace(string(guide), smarthostLine, fmt.Sprintf(`smtp_smarthost: '%s'
  smtp_auth_username: user
  smtp_auth_password: hush-password
  smtp_tls_config: {ca_file: '%s', server_name: example.com}`, s.addr, s.caFile), 1)
	if !strings.Contains(string(guide), smarthostLine) {
		t.Fatal("the guide no longer has the smtp_smarthost line that this test replaces")
	}
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(text)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := message()
	route := c.Routes.Match(m.Alerts[0].Alert.Labels)[0]
	if r := c.Receivers[route.Receiver].Integrations[0].Send(t.Context(), m); r.Err != nil {
		t.Fatal(r.Err)
	}
	got := s.takeOnly(t)
	if got.user != "user" || got.password != "hush-password" || !got.tls {
		t.Errorf("received %+v, want it authenticated and sent over TLS", got)
	}
	if got.from != "alertmanager@example.com" || len(got.to) != 1 || got.to[0] != "critical@example.com" {
		t.Errorf("sent from %s to %v, want the guide's addresses", got.from, got.to)
	}
	headers, parts := readMail(t, got.text)
	if headers.Get("Subject") != "CRITICAL: Down" {
		t.Errorf("Subject = %q, want CRITICAL: Down", headers.Get("Subject"))
	}
	const body = "\r\nAlert: It burns\r\nSeverity: critical\r\nInstance: two\r\nDescription: Bad & <worse>\r\n\r\n"
	if len(parts) != 1 || parts["text/plain"] != body {
		t.Errorf("parts = %q, want only the plain text %q", parts, body)
	}
	if id := headers.Get("Message-Id"); !strings.HasPrefix(id, "<0123456789abcdef0123456789abcdef@") {
		t.Errorf("Message-Id = %q, want it to start with the delivery ID", id)
	}
}

// readMail parses a message into its headers, and its parts by content type.
func readMail(t *testing.T, text string) (mail.Header, map[string]string) {
	t.Helper()
	m, err := mail.ReadMessage(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	_, params, err := mime.ParseMediaType(m.Header.Get("Content-Type"))
	if err != nil {
		t.Fatal(err)
	}
	parts := make(map[string]string)
	for r := multipart.NewReader(m.Body, params["boundary"]); ; {
		p, err := r.NextRawPart()
		if errors.Is(err, io.EOF) {
			return m.Header, parts
		}
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(quotedprintable.NewReader(p))
		if err != nil {
			t.Fatal(err)
		}
		kind, _, err := mime.ParseMediaType(p.Header.Get("Content-Type"))
		if err != nil {
			t.Fatal(err)
		}
		parts[kind] = string(body)
	}
}

// The envelope, headers and parts equal those of Alertmanager's notifier.
func TestMailIsAlertmanagers(t *testing.T) {
	for _, entry := range []string{
		"{to: 'a@example.com, B <b@example.com>', send_resolved: true}",
		"{to: 'a@example.com', text: 'ünï {{ .CommonLabels.alertname }}', html: '', send_resolved: true}",
		"{to: 'a@example.com', headers: {subject: 'Grüße {{ .Status }}', X-Team: '{{ .RouteLabels.team }}', Message-ID: '<mine@example.com>'}, send_resolved: true}",
		"{to: 'a@example.com', threading: {enabled: true, thread_by_date: daily}, send_resolved: true}",
		"{to: 'a@example.com', threading: {enabled: true, thread_by_date: none}, text: both, send_resolved: true}",
	} {
		s := newMailServer(t)
		text := mailConfig(s, entry)
		if r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), message()); r.Err != nil {
			t.Fatal(r.Err)
		}
		ours := s.takeOnly(t)
		theirConfig, err := amconfig.Load(text)
		if err != nil {
			t.Fatal(err)
		}
		sendUpstream(t, theirConfig.Receivers[0].EmailConfigs[0])
		compareMails(t, entry, ours, s.takeOnly(t))
	}
}

// A degraded email has a note in its subject and title, unless a template file redefines the
// subject. Templates can also test for it themselves.
func TestDegradedMailIsMarked(t *testing.T) {
	const quorumNote = "(sent without a quorum)"
	s := newMailServer(t)
	text := mailConfig(s, "{to: 'a@example.com', headers: {X-Alone: '{{ .RouteLabels.tocsin_degraded }}'}, send_resolved: true}")
	customSubject := model.ConfigFile{Name: "own.tmpl", Text: []byte(`{{ define "__subject" }}ours{{ end }}`)}
	for _, c := range []struct {
		degraded            bool
		files               []model.ConfigFile
		subject, wantHeader string
	}{
		{true, nil, quorumNote, "true"},
		{false, nil, "", ""},
		{true, []model.ConfigFile{customSubject}, "ours", "true"},
	} {
		loaded, err := config.Load(&model.ConfigVersion{YAML: []byte(text), Templates: c.files}, config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		m := message()
		m.Degraded = c.degraded
		for _, r := range loaded.Receivers {
			if r := r.Integrations[0].Send(t.Context(), m); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		headers, parts := readMail(t, s.takeOnly(t).text)
		got := strings.Join(headers["Subject"], "|")
		if !strings.HasSuffix(got, c.subject) || strings.Contains(got+fmt.Sprint(parts), quorumNote) != (c.subject == quorumNote) {
			t.Errorf("degraded %v: Subject = %q, want the suffix %q, and the quorum note only with the default subject", c.degraded, got, c.subject)
		}
		if got := strings.Join(headers["X-Alone"], "|"); got != c.wantHeader {
			t.Errorf("degraded %v: a template reads %q, want %q", c.degraded, got, c.wantHeader)
		}
	}
}

func compareMails(t *testing.T, entry string, ours, theirs receivedMail) {
	t.Helper()
	if ours.from != theirs.from || strings.Join(ours.to, " ") != strings.Join(theirs.to, " ") || ours.tls != theirs.tls || ours.user != theirs.user {
		t.Errorf("%s: the envelope is %+v, want %+v", entry, ours, theirs)
	}
	ourHeaders, ourParts := readMail(t, ours.text)
	theirHeaders, theirParts := readMail(t, theirs.text)
	for name := range theirHeaders {
		a, b := strings.Join(ourHeaders[name], "|"), strings.Join(theirHeaders[name], "|")
		switch {
		case name == "Date" || name == "Content-Type" && strings.HasPrefix(a, "multipart/alternative"):
		case name == "Message-Id" && !strings.Contains(entry, "Message-ID"):
		case a != b:
			t.Errorf("%s: header %s is %q, want %q", entry, name, a, b)
		}
	}
	if len(ourHeaders) != len(theirHeaders) {
		t.Errorf("%s: headers are %v, want %v", entry, ourHeaders, theirHeaders)
	}
	if fmt.Sprint(ourParts) != fmt.Sprint(theirParts) {
		t.Errorf("%s: parts are\n%q\nwant\n%q", entry, ourParts, theirParts)
	}
}

// upstreamMessage returns the test message (see message) as input for Alertmanager's notifiers.
func upstreamMessage(ctx context.Context) (context.Context, []*upstream.Alert) {
	m := message()
	ctx = amnotify.WithGroupKey(ctx, m.GroupKey)
	ctx = amnotify.WithReceiverName(ctx, m.Receiver)
	ctx = amnotify.WithGroupLabels(ctx, prommodel.LabelSet{"alertname": "Down"})
	ctx = amnotify.WithRouteLabels(ctx, prommodel.LabelSet{"team": "core"})
	ctx = amnotify.WithNotificationReason(ctx, amnotify.ReasonNewAlertsInGroup)
	resolved, firing := m.Alerts[1].Alert.ToUpstream(), m.Alerts[0].Alert.ToUpstream()
	firing.EndsAt = time.Time{}
	return ctx, []*upstream.Alert{resolved, firing}
}

func upstreamTemplate(t testing.TB) *template.Template {
	t.Helper()
	tmpl, err := template.FromGlobs(nil)
	if err != nil {
		t.Fatal(err)
	}
	tmpl.ExternalURL = &url.URL{}
	return tmpl
}

func sendUpstream(t *testing.T, c *email.EmailConfig) {
	t.Helper()
	ctx, alerts := upstreamMessage(t.Context())
	if err := email.New(c, upstreamTemplate(t), promslog.NewNopLogger()).Notify(ctx, alerts...).Err(); err != nil {
		t.Fatal(err)
	}
}

// A server that hangs in any phase does not block the sender past its deadline (I9).
func TestMailEndsWithItsContext(t *testing.T) {
	for _, silentAt := range []string{"greeting", "EHLO", "MAIL", "RCPT", "DATA", "."} {
		i := loadIntegrations(t, silentMailYAML(t, silentAt), config.Options{})[0]
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		start := time.Now()
		r := i.Send(ctx, message())
		cancel()
		if took := time.Since(start); took > 30*time.Second {
			t.Errorf("silent at %s: Send returned after %v", silentAt, took)
		}
		if !errors.Is(r.Err, context.DeadlineExceeded) || !r.Retryable || r.Reason != "contextDeadlineExceeded" {
			t.Errorf("server silent at %s: Send() = %+v, want a retryable DeadlineExceeded", silentAt, r)
		}
	}
}

func TestMailFailures(t *testing.T) {
	s := newMailServer(t)
	for _, tc := range []struct {
		entry, wantErr string
		retryable      bool
	}{
		{"{to: refused@example.com}", "send to refused@example.com: 550", false},
		{"{to: 'refused@example.com, busy@example.com'}", "send to busy@example.com: 451", true},
		{"{to: a@example.com, auth_password: hush-wrong}", "log in: 535", true},
		{"{to: '{{ .Status }}'}", "parse to: ", false},
		{"{to: a@example.com, from: 'a@example.com, b@example.com'}", "2 addresses", false},
		{"{to: a@example.com, tls_config: {server_name: other.example.com}}", "start TLS", true},
		{"{to: a@example.com, tls_config: {ca_file: /not/there}}", "TLS configuration", false},
	} {
		text := mailConfig(s, tc.entry)
		r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), message())
		if r.Err == nil || !strings.Contains(r.Err.Error(), tc.wantErr) || r.Retryable != tc.retryable {
			t.Errorf("%s: Send() = %+v, want an error containing %q and Retryable = %t", tc.entry, r, tc.wantErr, tc.retryable)
		}
		if r.Err != nil && strings.Contains(r.Err.Error(), "hush") {
			t.Errorf("%s: the error shows a secret", tc.entry)
		}
	}
	if n := s.count(); n != 0 {
		t.Errorf("%d messages arrived, want none", n)
	}
}

// Accepted recipients get the email. Rejected ones are named in the warning, and only those with a
// temporary failure are retried.
func TestRejectedRecipientDoesNotBlockOthers(t *testing.T) {
	s := newMailServer(t)
	i := loadIntegrations(t, mailConfig(s, "{to: 'a@example.com, refused@example.com, busy@example.com, b@example.com'}"), config.Options{})[0]
	r := i.Send(t.Context(), message())
	if r.Err != nil || !strings.Contains(r.Warning, "refused@example.com: 550") || !strings.Contains(r.Warning, "busy@example.com: 451") {
		t.Fatalf("Send() = %+v, want success with a warning about both rejected recipients", r)
	}
	if got := s.takeOnly(t); strings.Join(got.to, " ") != "a@example.com b@example.com" || !notify.HasPendingRecipients(r.Data) {
		t.Errorf("recipients = %q, data = %+v; want the two accepted recipients, and a pending one in the data", got.to, r.Data)
	}
	retry := message()
	retry.PendingOnly, retry.Data = true, r.Data
	if r := i.Send(t.Context(), retry); r.Err == nil || !r.Retryable || !r.Unsent || !notify.HasPendingRecipients(r.Data) {
		t.Errorf("recipient still busy: Send() = %+v, want an unsent, retryable failure that keeps it pending", r)
	}
	s.setAcceptBusy(true)
	r = i.Send(t.Context(), retry)
	if got := s.takeOnly(t); r.Err != nil || strings.Join(got.to, " ") != "busy@example.com" || notify.HasPendingRecipients(r.Data) {
		t.Errorf("Send() = %+v, recipients = %q; want delivery to the pending recipient only", r, got.to)
	}
}

// Headers are folded, and encoded where necessary.
func TestMailHeaders(t *testing.T) {
	s := newMailServer(t)
	m := message()
	labels := map[string]string{"alertname": "Down"}
	for i := range 24 {
		labels[fmt.Sprintf("label_app_kubernetes_io_part_%d", i)] = strings.Repeat("x", 20)
	}
	a := alert.FromLabels(alert.NewLabels(labels))
	m.Alerts = []notify.MessageAlert{{Alert: &a}}
	entry := "{to: 'Jörg Müller <a@example.com>, b@example.com', from: 'Überwachung <alerts@example.com>', headers: {X-Long: '" +
		strings.Repeat("wörd ", 100) + "', X-Word: '" + strings.Repeat("y", 1500) + "'}}"
	r := loadIntegrations(t, mailConfig(s, entry), config.Options{})[0].Send(t.Context(), m)
	if r.Err != nil || r.Warning != "" {
		t.Fatalf("Send() = %+v, want success without a warning", r)
	}
	got := s.takeOnly(t)
	for line := range strings.Lines(got.text) {
		if len(line) > 1000 || !strings.Contains(line, "yyy") && len(line) > 86 {
			t.Errorf("line of %d bytes was not folded: %s", len(line), line)
		}
	}
	headers, _ := readMail(t, got.text)
	from, err := headers.AddressList("From")
	if err != nil || len(from) != 1 || from[0].Name != "Überwachung" || from[0].Address != "alerts@example.com" {
		t.Errorf("error = %v, From = %v (raw: %s); want the configured sender", err, from, headers.Get("From"))
	}
	to, err := headers.AddressList("To")
	if err != nil || len(to) != 2 || to[0].Name != "Jörg Müller" || to[1].Address != "b@example.com" {
		t.Errorf("error = %v, To = %v (raw: %s); want the two configured recipients", err, to, headers.Get("To"))
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(headers.Get("Subject"))
	if err != nil || !strings.HasPrefix(subject, "[FIRING:1] Down (xx") || !strings.HasSuffix(subject, "x)") {
		t.Errorf("error = %v, Subject = %q; want the whole default subject", err, subject)
	}
	if long, err := new(mime.WordDecoder).DecodeHeader(headers.Get("X-Long")); err != nil || strings.Count(long, "wörd ") != 100 {
		t.Errorf("error = %v, X-Long = %q; want all 100 words", err, long)
	}
}

// An email whose header template fails is delivered without that header, with a warning.
func TestMailWithFailingHeaderTemplate(t *testing.T) {
	s := newMailServer(t)
	r := loadIntegrations(t, mailConfig(s, "{to: a@example.com, headers: {X: '{{ .Nothing.Here }}'}}"), config.Options{})[0].Send(t.Context(), message())
	if r.Err != nil || !strings.Contains(r.Warning, "can't evaluate field Nothing") || strings.Contains(r.Warning, "tocsin_fit") {
		t.Fatalf("Send() = %+v, want success with a warning that quotes only the template's error", r)
	}
	headers, parts := readMail(t, s.takeOnly(t).text)
	if !strings.HasPrefix(headers.Get("Subject"), "[FIRING:1]") || headers["X"] != nil || !strings.Contains(parts["text/html"], "CRITICAL Down: It burns") {
		t.Errorf("want a plain message without the header X, got:\n%v\n%s", headers, parts)
	}
}
