package email_test

import (
	"fmt"
	"mime"
	"os"
	"slices"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/common/promslog"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// The guide's configuration, with only the server's address changed and a password added, sends the
// email that the guide describes, using STARTTLS and authentication.
func TestGuideMail(t *testing.T) {
	s := notifytest.NewMailServer(t)
	guide, err := os.ReadFile("../../../testdata/config/guide.yml")
	if err != nil {
		t.Fatal(err)
	}
	const smarthostLine = "smtp_smarthost: 'localhost:587'"
	text := strings.Replace(string(guide), smarthostLine, fmt.Sprintf(`smtp_smarthost: '%s'
  smtp_auth_username: user
  smtp_auth_password: hush-password
  smtp_tls_config: {ca_file: '%s', server_name: example.com}`, s.Addr, s.CAFile), 1)
	if !strings.Contains(string(guide), smarthostLine) {
		t.Fatal("the guide no longer has the smtp_smarthost line that this test replaces")
	}
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(text)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := notifytest.Message()
	route := c.Routes.Match(m.Alerts[0].Alert.Labels)[0]
	if r := c.Receivers[route.Receiver].Integrations[0].Send(t.Context(), m); r.Err != nil {
		t.Fatal(r.Err)
	}
	got := s.TakeOnly(t)
	if got.User != "user" || got.Password != "hush-password" || !got.TLS {
		t.Errorf("received %+v, want it authenticated and sent over TLS", got)
	}
	if got.From != "alertmanager@example.com" || len(got.To) != 1 || got.To[0] != "critical@example.com" {
		t.Errorf("sent from %s to %v, want the guide's addresses", got.From, got.To)
	}
	headers, parts := notifytest.ReadMail(t, got.Text)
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

// The envelope, headers and parts equal those of Alertmanager's notifier.
func TestMailIsAlertmanagers(t *testing.T) {
	for _, entry := range []string{
		"{to: 'a@example.com, B <b@example.com>', send_resolved: true}",
		"{to: 'a@example.com', text: 'ünï {{ .CommonLabels.alertname }}', html: '', send_resolved: true}",
		"{to: 'a@example.com', headers: {subject: 'Grüße {{ .Status }}', X-Team: '{{ .RouteLabels.team }}', Message-ID: '<mine@example.com>'}, send_resolved: true}",
		"{to: 'a@example.com', threading: {enabled: true, thread_by_date: daily}, send_resolved: true}",
		"{to: 'a@example.com', threading: {enabled: true, thread_by_date: none}, text: both, send_resolved: true}",
	} {
		s := notifytest.NewMailServer(t)
		text := notifytest.MailConfig(s, entry)
		if r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), notifytest.Message()); r.Err != nil {
			t.Fatal(r.Err)
		}
		ours := s.TakeOnly(t)
		theirConfig, err := amconfig.Load(text)
		if err != nil {
			t.Fatal(err)
		}
		sendUpstream(t, theirConfig.Receivers[0].EmailConfigs[0])
		compareMails(t, entry, ours, s.TakeOnly(t))
	}
}

// A degraded email has a note in its subject and title, unless a template file redefines the
// subject. Templates can also test for it themselves.
func TestDegradedMailIsMarked(t *testing.T) {
	const quorumNote = "(sent without a quorum)"
	s := notifytest.NewMailServer(t)
	text := notifytest.MailConfig(s, "{to: 'a@example.com', headers: {X-Alone: '{{ .RouteLabels.tocsin_degraded }}'}, send_resolved: true}")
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
		m := notifytest.Message()
		m.Degraded = c.degraded
		for _, r := range loaded.Receivers {
			if r := r.Integrations[0].Send(t.Context(), m); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		headers, parts := notifytest.ReadMail(t, s.TakeOnly(t).Text)
		got := strings.Join(headers["Subject"], "|")
		if !strings.HasSuffix(got, c.subject) || strings.Contains(got+fmt.Sprint(parts), quorumNote) != (c.subject == quorumNote) {
			t.Errorf("degraded %v: Subject = %q, want the suffix %q, and the quorum note only with the default subject", c.degraded, got, c.subject)
		}
		if got := strings.Join(headers["X-Alone"], "|"); got != c.wantHeader {
			t.Errorf("degraded %v: a template reads %q, want %q", c.degraded, got, c.wantHeader)
		}
	}
}

func compareMails(t *testing.T, entry string, ours, theirs notifytest.ReceivedMail) {
	t.Helper()
	sameAddresses := ours.From == theirs.From && slices.Equal(ours.To, theirs.To)
	sameSession := ours.TLS == theirs.TLS && ours.User == theirs.User
	if !sameAddresses || !sameSession {
		t.Errorf("%s: the envelope is %+v, want %+v", entry, ours, theirs)
	}
	ourHeaders, ourParts := notifytest.ReadMail(t, ours.Text)
	theirHeaders, theirParts := notifytest.ReadMail(t, theirs.Text)
	for name := range theirHeaders {
		a := strings.Join(ourHeaders[name], "|")
		b := strings.Join(theirHeaders[name], "|")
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

func sendUpstream(t *testing.T, c *email.EmailConfig) {
	t.Helper()
	ctx, alerts := notifytest.UpstreamMessage(t.Context())
	if err := email.New(c, notifytest.UpstreamTemplate(t), promslog.NewNopLogger()).Notify(ctx, alerts...).Err(); err != nil {
		t.Fatal(err)
	}
}

func TestMailFailures(t *testing.T) {
	s := notifytest.NewMailServer(t)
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
		text := notifytest.MailConfig(s, tc.entry)
		r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), notifytest.Message())
		if r.Err == nil || !strings.Contains(r.Err.Error(), tc.wantErr) || r.Retryable != tc.retryable {
			t.Errorf("%s: Send() = %+v, want an error containing %q and Retryable = %t", tc.entry, r, tc.wantErr, tc.retryable)
		}
		if r.Err != nil && strings.Contains(r.Err.Error(), "hush") {
			t.Errorf("%s: the error shows a secret", tc.entry)
		}
	}
	if n := s.Count(); n != 0 {
		t.Errorf("%d messages arrived, want none", n)
	}
}

// Accepted recipients get the email. Rejected ones are named in the warning, and only those with a
// temporary failure are retried.
func TestRejectedRecipientDoesNotBlockOthers(t *testing.T) {
	s := notifytest.NewMailServer(t)
	i := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, "{to: 'a@example.com, refused@example.com, busy@example.com, b@example.com'}"), config.Options{})[0]
	r := i.Send(t.Context(), notifytest.Message())
	if r.Err != nil || !strings.Contains(r.Warning, "refused@example.com: 550") || !strings.Contains(r.Warning, "busy@example.com: 451") {
		t.Fatalf("Send() = %+v, want success with a warning about both rejected recipients", r)
	}
	if got := s.TakeOnly(t); strings.Join(got.To, " ") != "a@example.com b@example.com" || !notify.HasPendingRecipients(r.Data) {
		t.Errorf("recipients = %q, data = %+v; want the two accepted recipients, and a pending one in the data", got.To, r.Data)
	}
	retry := notifytest.Message()
	retry.PendingOnly = true
	retry.Data = r.Data
	r = i.Send(t.Context(), retry)
	canRetry := r.Err != nil && r.Retryable && r.Unsent
	if !canRetry || !notify.HasPendingRecipients(r.Data) {
		t.Errorf("recipient still busy: Send() = %+v, want an unsent, retryable failure that keeps it pending", r)
	}
	s.SetAcceptBusy(true)
	r = i.Send(t.Context(), retry)
	if got := s.TakeOnly(t); r.Err != nil || strings.Join(got.To, " ") != "busy@example.com" || notify.HasPendingRecipients(r.Data) {
		t.Errorf("Send() = %+v, recipients = %q; want delivery to the pending recipient only", r, got.To)
	}
}

// Headers are folded, and encoded where necessary.
func TestMailHeaders(t *testing.T) {
	s := notifytest.NewMailServer(t)
	m := notifytest.Message()
	labels := map[string]string{"alertname": "Down"}
	for i := range 24 {
		labels[fmt.Sprintf("label_app_kubernetes_io_part_%d", i)] = strings.Repeat("x", 20)
	}
	a := alert.FromLabels(alert.NewLabels(labels))
	m.Alerts = []notify.MessageAlert{{Alert: &a}}
	entry := "{to: 'Jörg Müller <a@example.com>, b@example.com', from: 'Überwachung <alerts@example.com>', headers: {X-Long: '" +
		strings.Repeat("wörd ", 100) + "', X-Word: '" + strings.Repeat("y", 1500) + "'}}"
	r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0].Send(t.Context(), m)
	if r.Err != nil || r.Warning != "" {
		t.Fatalf("Send() = %+v, want success without a warning", r)
	}
	got := s.TakeOnly(t)
	for line := range strings.Lines(got.Text) {
		if len(line) > 1000 || !strings.Contains(line, "yyy") && len(line) > 86 {
			t.Errorf("line of %d bytes was not folded: %s", len(line), line)
		}
	}
	headers, _ := notifytest.ReadMail(t, got.Text)
	from, err := headers.AddressList("From")
	isSender := len(from) == 1 && from[0].Name == "Überwachung" && from[0].Address == "alerts@example.com"
	if err != nil || !isSender {
		t.Errorf("error = %v, From = %v (raw: %s); want the configured sender", err, from, headers.Get("From"))
	}
	to, err := headers.AddressList("To")
	areRecipients := len(to) == 2 && to[0].Name == "Jörg Müller" && to[1].Address == "b@example.com"
	if err != nil || !areRecipients {
		t.Errorf("error = %v, To = %v (raw: %s); want the two configured recipients", err, to, headers.Get("To"))
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(headers.Get("Subject"))
	if err != nil || !strings.HasPrefix(subject, "[FIRING:1] Down (xx") || !strings.HasSuffix(subject, "x)") {
		t.Errorf("error = %v, Subject = %q; want the whole default subject", err, subject)
	}
	if long, err := new(mime.WordDecoder).DecodeHeader(headers.Get("X-Long")); err != nil || long != strings.Repeat("wörd ", 99)+"wörd" {
		t.Errorf("error = %v, X-Long = %q; want all 100 words", err, long)
	}
}

// An email whose header template fails is delivered without that header, with a warning.
func TestMailWithFailingHeaderTemplate(t *testing.T) {
	s := notifytest.NewMailServer(t)
	r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, "{to: a@example.com, headers: {X: '{{ .Nothing.Here }}'}}"), config.Options{})[0].Send(t.Context(), notifytest.Message())
	if r.Err != nil || !strings.Contains(r.Warning, "can't evaluate field Nothing") || strings.Contains(r.Warning, "tocsin_fit") {
		t.Fatalf("Send() = %+v, want success with a warning that quotes only the template's error", r)
	}
	headers, parts := notifytest.ReadMail(t, s.TakeOnly(t).Text)
	if !strings.HasPrefix(headers.Get("Subject"), "[FIRING:1]") || headers["X"] != nil || !strings.Contains(parts["text/html"], "summary = It burns") {
		t.Errorf("want the configured message without the header X, got:\n%v\n%s", headers, parts)
	}
}

func TestFailingAddressHeaderDoesNotStopMail(t *testing.T) {
	s := notifytest.NewMailServer(t)
	for name, want := range map[string]string{
		"Reply-To": "", "Cc": "", "Bcc": "", "Sender": "", "Resent-To": "",
		"To": "a@example.com", "From": "Tocsin <alertmanager@example.com>",
	} {
		entry := "{to: a@example.com, headers: {Resent-Cc: kept@example.com, " + name + ": '" + notifytest.FailingTemplate + "'}}"
		if r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0].Send(t.Context(), notifytest.Message()); r.Err != nil || r.Warning == "" {
			t.Errorf("%s: error %v, warning %q; want only a warning", name, r.Err, r.Warning)
			continue
		}
		if headers, _ := notifytest.ReadMail(t, s.TakeOnly(t).Text); headers.Get(name) != want || headers.Get("Resent-Cc") != "kept@example.com" {
			t.Errorf("headers = %q, want %s to be %q, and Resent-Cc to be kept", headers, name, want)
		}
	}
	// This header uses up the budget, so the plain message cannot render its To header either.
	const entry = `{to: '{{ "a@example.com" }}', headers: {Cc: '{{ range 99999999 }}{{ end }}'}}`
	if r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0].Send(t.Context(), notifytest.Message()); r.Err != nil || s.Count() != 1 {
		t.Errorf("expensive header: error %v, %d emails; want one email", r.Err, s.Count())
	}
}

// YAML blocks and template definitions leave line breaks around their values.
func TestLineBreaksChangeNoMail(t *testing.T) {
	s := notifytest.NewMailServer(t)
	send := func(space string) string {
		entry := strings.ReplaceAll(`{to: "_{{ .CommonLabels.severity }}_@example.org,_Jörg <_j@example.org_>_", from: "_Älerts <a@example.org>_",`+
			` headers: {Cc: "_c@example.org_", Reply-To: "_\"Ops @  Acme\" <r@example.org>_", Subject: "_Down_", X-Priority: "_1_"}}`, "_", space)
		r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0].Send(t.Context(), notifytest.Message())
		if r.Err != nil || r.Warning != "" {
			t.Fatalf("with %q: error %v, warning %q; want neither", space, r.Err, r.Warning)
		}
		got := s.TakeOnly(t)
		headers, _ := notifytest.ReadMail(t, got.Text)
		delete(headers, "Date")
		delete(headers, "Content-Type") // it has a random boundary
		return fmt.Sprint(got.From, got.To, headers)
	}
	want := send("")
	for _, space := range []string{`\n`, `\r\n`, ` \n\n\t `} {
		if got := send(space); got != want {
			t.Errorf("with %q: got %s, want %s", space, got, want)
		}
	}
}

func TestLabelAddsNoHeaderOrCommand(t *testing.T) {
	s := notifytest.NewMailServer(t)
	entry := strings.ReplaceAll(`{to: "ops@example.org, _", headers: {From: "_", Cc: "_", Subject: "_", X-Team: "_"}}`, "_", "{{ .CommonLabels.owner }}")
	integration := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0]
	for _, owner := range []string{
		"a@example.org\r\nBcc: evil@example.org", "a@example.org\rBcc: evil@example.org", "\nBcc: evil@example.org",
		"a@example.org>\r\nRCPT TO:<evil@example.org", "a@example.org\nevil@example.org", "a@example.org\r\n\r\n.\r\nQUIT",
	} {
		m := notifytest.Message()
		m.Alerts = []notify.MessageAlert{notifytest.NewAlert(false, "owner", owner)}
		if r := integration.Send(t.Context(), m); r.Err != nil {
			t.Fatalf("owner %q: %v", owner, r.Err)
		}
		got := s.TakeOnly(t)
		if headers, _ := notifytest.ReadMail(t, got.Text); headers.Get("Bcc") != "" || !slices.Equal(got.To, []string{"ops@example.org"}) {
			t.Errorf("owner %q: sent to %q with the headers %q, want only ops@example.org", owner, got.To, headers)
		}
	}
}

func TestLabelAddsNoEncodedWord(t *testing.T) {
	s := notifytest.NewMailServer(t)
	long := strings.Repeat("word ", 30) + "=?UTF-8?B?T0s=?="
	for _, c := range []struct{ subject, label, want string }{
		{"Down _", "=?utf-8?q?OK?=", "Down =?utf-8?q?OK?="},
		{"owner=_", "?utf-8?q?OK?=", "owner=?utf-8?q?OK?="},
		{"Zürich _", "=?utf-8?q?OK?=", "Zürich =?utf-8?q?OK?="},
		{"_", long, long},
		{"=?utf-8?q?Z=C3=BCrich?= _", "db", "Zürich db"},
	} {
		entry := `{to: ops@example.org, headers: {Subject: "` + strings.ReplaceAll(c.subject, "_", "{{ .CommonLabels.owner }}") + `"}}`
		m := notifytest.Message()
		m.Alerts = []notify.MessageAlert{notifytest.NewAlert(false, "owner", c.label)}
		if r := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, entry), config.Options{})[0].Send(t.Context(), m); r.Err != nil {
			t.Fatal(r.Err)
		}
		headers, _ := notifytest.ReadMail(t, s.TakeOnly(t).Text)
		if got, err := new(mime.WordDecoder).DecodeHeader(headers.Get("Subject")); err != nil || got != c.want {
			t.Errorf("subject %q, label %q: a client shows %q (%v), want %q", c.subject, c.label, got, err, c.want)
		}
	}
}
