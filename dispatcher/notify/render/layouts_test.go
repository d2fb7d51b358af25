package render_test

import (
	"context"
	"flag"
	"fmt"
	"mime"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/diff"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const withLayouts = "messages: tocsin\ntime_zone: Europe/Berlin\n"

// night is the time at which the sample notifications are sent.
var night = time.Date(2026, 3, 6, 2, 12, 0, 0, time.UTC)

// sampleAlert returns a firing alert that began the given number of minutes before night. Names
// that start with @ are annotations.
func sampleAlert(minutes int, pairs ...string) notify.MessageAlert {
	labels := map[string]string{}
	annotations := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		if name, ok := strings.CutPrefix(pairs[i], "@"); ok {
			annotations[name] = pairs[i+1]
		} else {
			labels[name] = pairs[i+1]
		}
	}
	a := alert.FromLabels(alert.NewLabels(labels))
	a.Annotations = alert.NewAnnotations(annotations)
	a.StartsAt = night.Add(-time.Duration(minutes) * time.Minute).UnixNano()
	a.EndsAt = night.UnixNano()
	return notify.MessageAlert{Alert: &a}
}

func sampleMessage(receiver string, b notify.Background, alerts ...notify.MessageAlert) *notify.Message {
	b.GroupID = "3f9c1a7be02d4c55"
	return &notify.Message{
		GroupKey: "{}:{}", Receiver: receiver, Reason: model.ReasonFirst, Now: night, Alerts: alerts,
		Background: func() notify.Background { return b },
	}
}

// samples returns a message of each kind.
func samples() map[string]*notify.Message {
	var rack, rackResolved, pods []notify.MessageAlert
	for i := range 12 {
		a := sampleAlert(16, "alertname", "NodeDown", "severity", "critical", "instance", fmt.Sprintf("node-%02d.prod.example.com:9100", i),
			"rack", "r0", "cluster", "prod-eu1", "job", "node-exporter", "@summary", "Node is unreachable.",
			"@description", fmt.Sprintf("node-%02d is down.", i), "@runbook_url", "https://runbooks.example.com/NodeDown")
		rack = append(rack, a)
		rackResolved = append(rackResolved, notify.MessageAlert{Alert: a.Alert, Resolved: true})
	}
	for i := range 300 {
		pods = append(pods, sampleAlert(8, "alertname", "KubePodCrashLooping", "severity", "warning", "pod", fmt.Sprintf("api-%03x", i),
			"namespace", "payments", "container", "api", "cluster", "prod-eu1", "job", "kube-state-metrics", "@summary", "Pod is crash looping."))
	}
	acked := func(minutes time.Duration) notify.Background {
		at := night.Add(-11 * time.Minute)
		acks := []*model.Ack{{ID: "a", By: "ann", Comment: "switch in r0 is rebooting", At: model.MillisOf(at), Until: model.MillisOf(at.Add(minutes * time.Minute))}}
		return notify.Background{Acks: func(*alert.Alert) []*model.Ack { return acks }}
	}
	note := &model.Note{By: "bob", Text: "Deleting WAL files older than a day is safe.", At: model.MillisOf(night.AddDate(0, 0, -9))}
	var none notify.Background
	all := map[string]*notify.Message{
		"one-alert": sampleMessage("platform", notify.Background{Note: note}, sampleAlert(2,
			"alertname", "NodeFilesystemAlmostOutOfSpace", "severity", "critical", "instance", "node-21.prod.example.com:9100",
			"mountpoint", "/var/lib/postgresql", "cluster", "prod-eu1", "job", "node-exporter", "pod", "node-exporter-x7k2p", "namespace", "monitoring",
			"@summary", "Filesystem has less than 3% space left.", "@description", "/var/lib/postgresql on node-21 has 2.4% left.",
			"@runbook_url", "https://runbooks.example.com/disk?a=1&b=(2)")),
		"12-alerts":  sampleMessage("oncall", none, rack...),
		"escalated":  sampleMessage("leads", none, rack...),
		"ack-ended":  sampleMessage("oncall", acked(10), rack[:2]...),
		"resolved":   sampleMessage("oncall", acked(480), rackResolved...),
		"300-alerts": sampleMessage("platform", none, pods...),
		"fallback": sampleMessage("spare", none, sampleAlert(6, "alertname", "RedisDown", "severity", "page", "instance", "10.2.0.7:9121",
			"cluster", "prod-eu1", "@summary", "Redis does not respond.")),
		"storm": sampleMessage("team-chat", none, sampleAlert(1, "alertname", route.StormAlertName, "severity", "warning", "receiver", "team-chat",
			"@"+notify.StormWaitingAnnotation, "178", "@"+notify.StormLimitAnnotation, "2 per 10m", "@description", "They are sent later, the oldest first.")),
		"no-labels": sampleMessage("platform", none, sampleAlert(9*24*60, "alertname", "Bare")),
		"mixed-without-quorum": sampleMessage("platform", none,
			sampleAlert(30, "alertname", "SlowQueries", "severity", "warning", "instance", "pg-1:9187", "cluster", "staging", "@summary", "Queries are slow."),
			sampleAlert(3, "alertname", "PostgresDown", "severity", "error", "instance", "pg-2:9187", "cluster", "prod-eu1", "@summary", "PostgreSQL is down.")),
		"hostile": sampleMessage("platform", none, sampleAlert(1, "alertname", "Nasty<!here>", "severity", "Critical", "pod", "<script>*`"+strings.Repeat("x", 300),
			"@summary", "Größe <!channel> @here & <b>\"x\"</b> [a](http://example.com)\n"+strings.Repeat("long ", 200),
			"@description", "a\u202eb\nAcknowledge: {{ .Status }}", "@runbook_url", "javascript:alert(1)")),
	}
	all["escalated"].Escalation = &model.Escalation{From: "oncall", After: 900}
	all["fallback"].Escalation = &model.Escalation{Fallback: true, From: "pager", After: 300}
	all["ack-ended"].Reason = model.ReasonAckEnded
	all["mixed-without-quorum"].Degraded = true
	return all
}

// layoutTarget is an integration with a function that returns its last notification as text.
type layoutTarget struct {
	name        string
	integration *notify.Integration
	last        func() string
}

func loadWith(t *testing.T, v *model.ConfigVersion, o config.Options) *notify.Integration {
	t.Helper()
	o.ExternalURL = &url.URL{Scheme: "https", Host: "tocsin.example.com"}
	c, err := config.Load(v, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range c.Receivers {
		return r.Integrations[0]
	}
	return nil
}

// httpTarget returns a target for a fake service. In entry, URL stands for the fake's address.
func httpTarget(t *testing.T, v model.ConfigVersion, name, entry string, fields ...string) layoutTarget {
	t.Helper()
	kind, _, _ := strings.Cut(name, " ")
	s := notifytest.NewFakeService(t, kind)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, s.Listener.Addr().String())
	}
	v.YAML = fmt.Appendf(nil, "route: {receiver: r}\nreceivers: [{name: r, %s_configs: [{send_resolved: true, %s}]}]", kind, strings.ReplaceAll(entry, "URL", s.URL))
	return layoutTarget{name, loadWith(t, &v, config.Options{Dial: dial}), func() string {
		var lines []string
		for _, f := range fields {
			lines = append(lines, s.Last(t).StringAt(f)+s.Last(t).Form.Get(f))
		}
		return strings.Join(lines, "\n")
	}}
}

// mailTarget returns a target whose text is the subject, the text part and the HTML part.
func mailTarget(t *testing.T, v model.ConfigVersion, settings string) layoutTarget {
	t.Helper()
	s := notifytest.NewMailServer(t)
	v.YAML = []byte(notifytest.MailConfig(s, "{to: a@example.com, send_resolved: true, "+settings+"}"))
	return layoutTarget{"email", loadWith(t, &v, config.Options{}), func() string {
		headers, parts := notifytest.ReadMail(t, s.TakeOnly(t).Text)
		subject, _ := new(mime.WordDecoder).DecodeHeader(headers.Get("Subject"))
		return strings.ReplaceAll("Subject: "+subject+"\n\n"+parts["text/plain"]+parts["text/html"], "\r", "")
	}}
}

func slackTarget(t *testing.T, v model.ConfigVersion, settings string) layoutTarget {
	t.Helper()
	const a = "attachments.0."
	return httpTarget(t, v, "slack", "api_url: 'URL', "+settings, a+"fallback", a+"color", a+"title_link", a+"title", a+"text", a+"fields.0.value", a+"fields.1.value")
}

func layoutTargets(t *testing.T) []layoutTarget {
	t.Helper()
	const (
		telegram = "api_url: 'URL', bot_token: '1:hush', chat_id: 1"
		sns      = "api_url: 'URL', sigv4: {region: eu-west-1, access_key: hush-a, secret_key: hush-b}, "
	)
	v := model.ConfigVersion{Tocsin: []byte(withLayouts)}
	return []layoutTarget{
		mailTarget(t, v, ""),
		slackTarget(t, v, ""),
		httpTarget(t, v, "telegram", telegram, "text"),
		httpTarget(t, v, "telegram MarkdownV2", telegram+", parse_mode: MarkdownV2", "text"),
		httpTarget(t, v, "msteamsv2", "webhook_url: 'URL'", "attachments.0.content.body.0.text", "attachments.0.content.body.1.text"),
		httpTarget(t, v, "pushover", "token: hush-t, user_key: hush-u, http_config: {tls_config: {insecure_skip_verify: true}}", "title", "message", "url"),
		httpTarget(t, v, "sns topic", sns+"topic_arn: 'arn:aws:sns:eu-west-1:1:t'", "Subject"),
		httpTarget(t, v, "sns phone", sns+"phone_number: '+15550100'", "Message"),
	}
}

// send sends m, and returns the notification. It fails the test if the service rejected anything.
func (target layoutTarget) send(t *testing.T, m *notify.Message) string {
	t.Helper()
	if r := target.integration.Send(t.Context(), m); r.Err != nil || r.Warning != "" {
		t.Fatalf("%s: error %v, warning %q", target.name, r.Err, r.Warning)
	}
	return target.last()
}

func checkGolden(t *testing.T, name, got string) {
	t.Helper()
	file := filepath.Join("testdata", "layouts", name)
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != got {
		t.Errorf("%s differs (%v); -update rewrites it:\n%s", file, err, diff.Diff(file, want, "got", []byte(got)))
	}
}

func TestLayouts(t *testing.T) {
	targets := layoutTargets(t)
	for name, m := range samples() {
		var all []string
		for _, target := range targets {
			got := target.send(t, m)
			bad := regexp.MustCompile(`<no value>|ZgotmplZ|%!|<script|javascript:|\x{202e}`).FindString(got)
			escapesTags := target.name == "slack" || target.name == "telegram"
			isHarmless := bad == "<script" && !escapesTags
			if bad != "" && !isHarmless {
				t.Errorf("%s, %s: the notification contains %q:\n%s", name, target.name, bad, got)
			}
			text, html, _ := strings.Cut(got, "<!DOCTYPE")
			if strings.Contains(html, "<script") {
				t.Errorf("%s: the HTML is not escaped:\n%s", name, html)
			}
			hasGoldenHTML := name == "one-alert" || name == "escalated" || name == "hostile"
			if html != "" && hasGoldenHTML {
				checkGolden(t, name+".html", "<!DOCTYPE"+html)
			}
			if target.name == "sns phone" && len([]rune(got)) > 160 {
				t.Errorf("%s: the SMS has %d characters, want at most 160", name, len([]rune(got)))
			}
			all = append(all, "==== "+target.name+"\n"+strings.TrimSpace(text)+"\n")
		}
		checkGolden(t, name+".txt", strings.Join(all, "\n"))
	}
}

// With the longest values, every service still accepts the first request. Values that grow when they
// are escaped may turn it into a plain message.
func TestLayoutsFitEveryService(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	targets := layoutTargets(t)
	for filler, keepsLayout := range map[string]bool{"x": true, `"<`: false, "🔥": false} {
		long := strings.Repeat(filler, 1000)
		b := notify.Background{
			Note: &model.Note{By: long, Text: long},
			Acks: func(*alert.Alert) []*model.Ack { return []*model.Ack{{By: long, Comment: long}} },
		}
		m := sampleMessage("team/r", b)
		for i := range 300 {
			m.Alerts = append(m.Alerts, sampleAlert(1, "alertname", long[:200], "severity", "critical", "pod", fmt.Sprint(i, long[:200]), "other", fmt.Sprint(i, long[:200]),
				"namespace", long[:200], "cluster", long[:200], "@summary", long, "@description", long, "@runbook_url", "https://example.com/"+long[:400]))
		}
		m.Escalation = &model.Escalation{From: "oncall", After: 900}
		m.Degraded = true
		for _, target := range targets {
			if got := target.send(t, m); keepsLayout && (!strings.Contains(strings.ToLower(got), "critical, escalated") || strings.Contains(got, "[FIRING")) {
				t.Errorf("%s: the notification lost its layout:\n%.2000s (filler: %q)", target.name, got, filler)
			}
		}
	}
}

func TestUnknownSeverityIsNotMarkedAsInfo(t *testing.T) {
	target := slackTarget(t, model.ConfigVersion{Tocsin: []byte(withLayouts)}, "link_names: true")
	info := sampleAlert(1, "alertname", "A", "severity", "info")
	mixed := sampleMessage("r", notify.Background{},
		sampleAlert(1, "alertname", "A", "severity", "warning"), sampleAlert(2, "alertname", "B", "severity", "kritisch"))
	if got := target.send(t, mixed); !strings.Contains(got, "Kritisch") {
		t.Errorf("a warning hides the unknown severity:\n%s", got)
	}
	for severity, want := range map[string]string{"P1": "🛑 P1:", "kritisch": "🔔 Kritisch:", "Info": "ℹ️ Info:", "warning": "⚠️ Warning:"} {
		if got := target.send(t, sampleMessage("r", notify.Background{}, info, sampleAlert(2, "alertname", "B", "severity", severity))); !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s", want, got)
		}
	}
}

func TestAnnouncementDoesNotReadAsAnAlert(t *testing.T) {
	target := slackTarget(t, model.ConfigVersion{Tocsin: []byte(withLayouts)}, "link_names: true")
	m := sampleMessage("ann", notify.Background{}, sampleAlert(0, "alertname", notify.AnnouncementName,
		"rotation", "ops", "since", "2027-01-04T09:00:00+01:00", "@summary", "You are on call for ops."))
	if got := target.send(t, m); !strings.Contains(got, "Alert: You are on call") {
		t.Errorf("a posted alert passes for an announcement:\n%s", got)
	}
	m.Background = nil
	if got := target.send(t, m); !strings.Contains(got, "Handover: You are on call") || strings.Contains(got, "since=") {
		t.Errorf("got\n%s\nwant a handover without raw labels", got)
	}
}

func TestRunbookLinks(t *testing.T) {
	target := httpTarget(t, model.ConfigVersion{}, "slack", "api_url: 'URL', text: '{{ .RouteLabels.tocsin_runbook_url }}'", "attachments.0.text")
	for link, want := range map[string]string{
		"http://wiki/a#b":                       "http://wiki/a#b",
		"https://wiki/a|b><!channel> (ü)":       "https://wiki/a%7Cb%3E%3C!channel%3E%20%28%C3%BC%29",
		"https://wiki.example.com@evil.example": "",
		"data:text/html,x":                      "",
		"//wiki/a":                              "",
		"https://wiki/a\nb":                     "",
		"ask ann":                               "",
	} {
		if got := target.send(t, sampleMessage("r", notify.Background{}, sampleAlert(1, "alertname", "A", "@runbook_url", link))); got != want {
			t.Errorf("runbook %q became %q, want %q", link, got, want)
		}
	}
}

// With link_names, Slack turns these texts into mentions. An underscore is markup there.
func TestAlertsCannotMentionInSlack(t *testing.T) {
	target := slackTarget(t, model.ConfigVersion{Tocsin: []byte(withLayouts)}, "link_names: true")
	const text = "@here _@channel_ *@everyone* @@ann, write to ops@example.com"
	got := target.send(t, sampleMessage("r", notify.Background{}, sampleAlert(1, "alertname", "A", "@summary", text, "@description", text)))
	if mention := regexp.MustCompile(`@(here|channel|everyone|ann)`).FindString(got); mention != "" || !strings.Contains(got, "ops@example.com") {
		t.Errorf("the notification mentions %q, or has lost the address:\n%s", mention, got)
	}
}

func TestLabelsCannotMentionInDefaultSlackMessage(t *testing.T) {
	const value = "<!channel> <@U123> @here, a > b & ops@example.com"
	m := sampleMessage("r", notify.Background{},
		sampleAlert(1, "alertname", value, "team", value, "severity", "critical"), sampleAlert(2, "alertname", value, "team", value))
	m.GroupLabels = alert.NewLabels(map[string]string{"alertname": value})
	got := slackTarget(t, model.ConfigVersion{}, "link_names: true").send(t, m)
	if mention := regexp.MustCompile(`<[!@]|@here`).FindString(got); mention != "" || !strings.Contains(got, "a > b & ops@example.com") {
		t.Errorf("the notification has %q, or has changed other text:\n%s", mention, got)
	}
	own := model.ConfigVersion{Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(`{{ define "__subject" }}<!here> {{ .CommonLabels.team }}{{ end }}`)}}}
	if got := slackTarget(t, own, "").send(t, m); !strings.Contains(got, "<!here> &lt;!channel>") {
		t.Errorf("want the template's mention, and not the label's:\n%s", got)
	}
}

func TestDefusedMentionsLeaveURLsUsable(t *testing.T) {
	target := slackTarget(t, model.ConfigVersion{Tocsin: []byte(withLayouts)}, "link_names: true")
	const text = "See https://example.com/@ann/disks?by=@bob and http://wiki/a@b, or ask @cem"
	got := target.send(t, sampleMessage("r", notify.Background{}, sampleAlert(1, "alertname", "A", "@description", text)))
	if want := "See https://example.com/%40ann/disks?by=%40bob and http://wiki/a@b, or ask @\u200bcem"; !strings.Contains(got, want) {
		t.Errorf("%q is missing from\n%s", want, got)
	}
}

// Telegram turns a name into a mention in every parse mode, except inside code.
func TestAlertsCannotMentionInTelegram(t *testing.T) {
	const text = "@ann (@bob), write to ops@example.com"
	labels := []string{"alertname", "A", "severity", "@cem", "@summary", text, "@description", text + "."}
	b := notify.Background{Note: &model.Note{By: "@ann", Text: text}}
	one := sampleAlert(1, append(labels, "instance", "@dan")...)
	for _, mode := range []string{"HTML", "Markdown", "MarkdownV2"} {
		target := httpTarget(t, model.ConfigVersion{Tocsin: []byte(withLayouts)}, "telegram", "api_url: 'URL', bot_token: '1:hush', chat_id: 1, parse_mode: "+mode, "text")
		got := target.send(t, sampleMessage("r", b, one)) + target.send(t, sampleMessage("r", b, one, sampleAlert(2, append(labels, "instance", "@eve")...)))
		got = regexp.MustCompile(`<code>.*?</code>`).ReplaceAllString(got, "")
		if mention := regexp.MustCompile(`@(ann|bob|cem|dan|eve)`).FindString(got); mention != "" || !strings.Contains(got, "ops@example") {
			t.Errorf("%s: the notification mentions %q, or has lost the address:\n%s", mode, mention, got)
		}
	}
}

func TestOwnTemplatesWinOverLayouts(t *testing.T) {
	m := samples()["12-alerts"]
	for _, c := range []struct {
		target                       func(*testing.T, model.ConfigVersion, string) layoutTarget
		file, settings, want, absent string
	}{
		{slackTarget, `{{ define "slack.default.title" }}mine{{ end }}`, "", "mine\n*12 hosts", "Critical:"},
		{slackTarget, `{{ define "__subject" }}mine{{ end }}`, "", "mine\n*12 hosts", "Critical:"},
		{slackTarget, "", "text: mine", "unreachable\nmine", "oncall"},
		{slackTarget, "", "fields: []", "node-09", "oncall"},
		{slackTarget, `{{ define "a" }}{{ template "b" . }}{{ end }}{{ define "b" }}{{ .RouteLabels.tocsin_group }}!{{ end }}`, `text: '{{ template "a" . }}'`, "4c55!", "oncall"},
		{mailTarget, "", "html: mine", "mine", "Acknowledge"},
		{mailTarget, "", "text: mine", "mine<!DOCTYPE", "Acknowledge:"},
		{mailTarget, `{{ define "email.default.html" }}mine{{ end }}`, "", "prod-eu1\n\nmine", "Acknowledge"},
	} {
		v := model.ConfigVersion{Tocsin: []byte(withLayouts), Templates: []model.ConfigFile{{Name: "own.tmpl", Text: []byte(c.file)}}}
		if got := c.target(t, v, c.settings).send(t, m); !strings.Contains(got, c.want) || strings.Contains(got, c.absent) {
			t.Errorf("with %s%s, want %q and no %q:\n%s", c.file, c.settings, c.want, c.absent, got)
		}
	}
}

// Without "messages: tocsin", only the title of an escalation or a fallback differs from
// Alertmanager's.
func TestDefaultTitlesAreMarked(t *testing.T) {
	target := httpTarget(t, model.ConfigVersion{}, "slack", "api_url: 'URL'", "attachments.0.title")
	for name, want := range map[string]string{
		"12-alerts": "r0 critical)",
		"escalated": "r0 critical) (escalated: no ack from oncall in 15m)",
		"fallback":  "page) (fallback: pager failing for 5m)",
	} {
		if got := target.send(t, samples()[name]); !strings.HasPrefix(got, "[FIRING:") || !strings.HasSuffix(got, want) {
			t.Errorf("%s: title = %q, want Alertmanager's with the suffix %q", name, got, want)
		}
	}
}

// Only an integration whose templates use the summary pays for it, or sees its route labels.
func TestSummaryIsComputedOnDemand(t *testing.T) {
	on := model.ConfigVersion{Tocsin: []byte(withLayouts)}
	for i, c := range []struct {
		target layoutTarget
		want   int
	}{
		{slackTarget(t, on, ""), 1},
		{slackTarget(t, model.ConfigVersion{}, ""), 0},
		{mailTarget(t, model.ConfigVersion{}, ""), 0},
		{mailTarget(t, on, "html: mine"), 1},
		{httpTarget(t, on, "webhook", "url: 'URL'"), 0},
		{httpTarget(t, on, "webhook", "url: 'URL', payload: {labels: '{{ .RouteLabels | toJson }}'}"), 0},
		{httpTarget(t, on, "pagerduty", "url: 'URL', routing_key: hush"), 0},
		{httpTarget(t, model.ConfigVersion{}, "webhook", `url: 'URL', payload: {text: '{{ template "tocsin.sms" . }}'}`), 1},
	} {
		m := samples()["12-alerts"]
		calls := 0
		m.Background = func() notify.Background { calls++; return notify.Background{} }
		c.target.send(t, m)
		if calls != c.want {
			t.Errorf("case %d (%s): %d summaries, want %d", i, c.target.name, calls, c.want)
		}
	}
}

func TestLayoutsKeepIdentities(t *testing.T) {
	text := []byte("route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'http://example.com'}]}]")
	off := loadWith(t, &model.ConfigVersion{YAML: text}, config.Options{})
	on := loadWith(t, &model.ConfigVersion{YAML: text, Tocsin: []byte(withLayouts)}, config.Options{})
	if on.Identity() != off.Identity() {
		t.Errorf("the identity changed from %s to %s", off.Identity(), on.Identity())
	}
}

func TestTitleOfAMixedGroup(t *testing.T) {
	critical := sampleAlert(5, "alertname", "Down", "severity", "critical", "host", "db1")
	warning := sampleAlert(9, "alertname", "Slow", "severity", "warning", "host", "web1")
	const text = `{{ with .RouteLabels }}[{{ .tocsin_severity }}] {{ .tocsin_state }}: {{ .tocsin_title }} at {{ .tocsin_where }}. {{ .tocsin_why }}{{ end }}`
	target := httpTarget(t, model.ConfigVersion{}, "slack", "api_url: 'URL', text: '"+text+"'", "attachments.0.text")
	knowsCritical := model.AlertSet{critical.Alert.Hash}
	knowsBoth := knowsCritical.Union(model.AlertSet{warning.Alert.Hash})
	for _, c := range []struct {
		name  string
		known model.AlertSet
		// ackLeft is the remaining time of the critical alert's acknowledgement.
		ackLeft time.Duration
		want    string
	}{
		{"both are new", nil, 0, "[critical] Critical: Down (+1 rule) at db1. Also new: Slow – web1."},
		{"the warning is new", knowsCritical, 0, "[critical] Warning: Slow (+ earlier critical) at web1. Still firing: Down – db1."},
		{"beside an acknowledged alert", knowsCritical, time.Hour, "[warning] Warning: Slow at web1. Still firing: Down – db1."},
		{"escalation of the warning", nil, time.Hour, "[warning] Warning: Slow at web1. Still firing: Down – db1."},
		{"repeat of the warning", knowsBoth, time.Hour, "[warning] Warning: Slow at web1. Still firing: Down – db1."},
		{"repeat of both", knowsBoth, 0, "[critical] Critical: Down (+1 rule) at db1. Also firing: Slow – web1."},
		{"the warning resolves", knowsBoth, 0, "[critical] Partly resolved: Slow (+ earlier critical) at web1. Still firing: Down – db1."},
		{"beside an acknowledged alert, it resolves", knowsBoth, time.Hour, "[info] Partly resolved: Slow at web1. Still firing: Down – db1."},
	} {
		acks := map[*alert.Alert][]*model.Ack{critical.Alert: {{By: "ann", Until: model.MillisOf(night.Add(c.ackLeft))}}}
		m := sampleMessage("r", notify.Background{Acks: func(a *alert.Alert) []*model.Ack { return acks[a] }}, critical, warning)
		m.Known = c.known
		if strings.HasSuffix(c.name, "resolves") {
			m.Reason = model.ReasonSomeResolved
			m.Alerts[1].Resolved = true
		}
		if got := target.send(t, m); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLiveAlertsLead(t *testing.T) {
	live := sampleAlert(2, "alertname", "Slow", "severity", "warning", "host", "web1")
	ended := sampleAlert(9, "alertname", "Down", "severity", "critical", "host", "db1")
	ended.Outdated = true
	const text = `{{ with .RouteLabels }}[{{ .tocsin_severity }}] {{ .tocsin_state }}: {{ .tocsin_title }}. {{ .tocsin_why }} {{ .tocsin_sms }}{{ end }}`
	target := httpTarget(t, model.ConfigVersion{}, "slack", "api_url: 'URL', text: '"+text+"'", "attachments.0.text")
	mixed := sampleMessage("r", notify.Background{}, ended, live)
	alone := sampleMessage("r", notify.Background{}, ended)
	besideKnown := sampleMessage("r", notify.Background{}, ended, live)
	besideKnown.Known = model.AlertSet{live.Alert.Hash}
	for m, want := range map[*notify.Message]string{
		mixed:       "[critical] Warning: Slow (+ earlier critical). Delayed, may be over: Down – db1. WARNING: Slow",
		alone:       "[critical] Critical, may be over: Down. This notification was delayed. CRITICAL, MAY BE OVER: Down",
		besideKnown: "[critical] Critical, may be over: Down. This notification was delayed. Still firing: Slow – web1.",
	} {
		if got := target.send(t, m); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want the prefix %q", got, want)
		}
	}
}
