package ui_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

func TestNotifications(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", 10*time.Minute)
	n.groups[0].LedgerKey = "{}:Down severity=critical"
	n.outlook["team"] = []dispatcher.Outlook{
		{Integration: "slack/1a2b", Failures: 3, Next: now.Add(20 * time.Second)}, {Integration: "pagerduty/3c", Notified: true, Last: now},
	}
	n.running.Integrations = map[string][]string{"team": {"slack/1a2b", "pagerduty/3c"}, "quiet": nil}
	n.history = []model.Delivery{historyEntry(model.OutcomeFailed, time.Minute, "503 <b>down</b>"), historyEntry(model.OutcomeSent, 5*time.Hour, ""), historyEntry(model.OutcomeSent, 30*time.Hour, "")}
	n.history[0].Tries, n.history[0].Node = 3, "b"
	p := n.page(t, "/notifications")
	p.expectText("crit", "Notifications to Slack of team failed, last on b: 503 <b>down</b> 1 notification waiting, next attempt in 20 s. Nobody can pay reached PagerDuty")
	p.expectText("stack", "Slack team 1 3 5 h ago", "PagerDuty team 0 0 none", "none quiet")
	p.expectText("#history", "Slack team", "b 503 <b>down</b>", "delivered 64 ms")
	expectSafeHTML(t, p.body)
	if got := text(n.page(t, "/notifications?outcome=failed").all("#history")[0]); strings.Contains(got, "delivered") {
		t.Error("the filter outcome=failed lists a delivered notification")
	}
	h := n.handler(t)
	submit(t, h, "/receiver-test?receiver=team", "").expectText("#toast", "Slack accepted the test notification in 0 ms. "+
		`PagerDuty failed: 401 no such key. The test alert has only the labels {alertname="TocsinTest", severity="critical", test="true"}.`)
	if w := post(h, "/receiver-test?receiver=nobody", ""); w.Code != http.StatusConflict {
		t.Errorf("test of an unknown receiver: got %d, want 409", w.Code)
	}
	form := p.follow(h, "Test")
	form.expectText("form", "Send a test to Slack of team?", "may wake someone", "tocsin receiver test team --resolved")
	if got := text(submit(t, h, "/"+attr(form.all("form")[0], "action"), "").all("#toast")[0]); got != "Slack accepted the test notification in 0 ms." {
		t.Errorf("toast = %q, want only the result of Slack", got)
	}
	n.heartbeats.Pings = []model.Ping{{Receiver: "snitch"}}
	n.running.Integrations["snitch"] = []string{"webhook/1"}
	n.history = []model.Delivery{{Key: model.DeliveryKey{Receiver: "snitch", Integration: "webhook/1", Group: model.PingGroup}, Outcome: model.OutcomeSent, At: millis(-time.Minute), Stamp: millis(-time.Minute)}}
	n.page(t, "/notifications").expectText("stack", "Webhook snitch 1 0 60 s ago")
	n.outlook, n.history = nil, nil
	n.page(t, "/notifications").expectText("head", "All are delivered.")

	// No group fires while an end is retried, or after it was given up.
	n.groups = nil
	n.status.Node.Failing = []model.FailingIntegration{{Receiver: "team", Integration: "slack/1a2b", Since: model.At(now)}}
	n.page(t, "/notifications").expectText("head", "Some are not delivered.")
}

func TestFailedAttemptsShowTheirNode(t *testing.T) {
	n := newNode()
	n.history = []model.Delivery{historyEntry(model.OutcomeFailed, time.Minute, "403")}
	n.history[0].Node, n.history[0].Tries, n.history[0].RetriedSince = "c", 21, millis(-time.Hour)
	n.page(t, "/notifications").expectText("#history", "Node", "c 403 21 retries; node and error of the last attempt")

	n.status.Peers = n.status.Peers[:1]
	if got := text(n.page(t, "/notifications").all("#history")[0]); strings.Contains(got, "Node") || strings.Contains(got, "c 403") {
		t.Errorf("the history of a single node names a node: %s", got)
	}
}

func TestIntegrationsAreCountedForTheWholeDay(t *testing.T) {
	n := newNode()
	n.running.Integrations = map[string][]string{"team": {"slack/1a2b"}, "busy": {"webhook/1"}}
	for range 3000 {
		d := historyEntry(model.OutcomeSent, time.Minute, "")
		d.Key.Receiver, d.Key.Integration = "busy", "webhook/1"
		n.history = append(n.history, d)
	}
	n.history = append(n.history, historyEntry(model.OutcomeFailed, time.Hour, "401"), historyEntry(model.OutcomeSent, 5*time.Hour, ""))
	p := n.page(t, "/notifications")
	p.expectText("stack", "Slack team 1 1 5 h ago", "Webhook busy 3,000 0")
	if older := p.all("push"); !strings.HasSuffix(attr(older[len(older)-1], "href"), "#h") {
		t.Error("Older does not lead to the history")
	}
}

func TestEveryFailingIntegrationIsNamedOrCounted(t *testing.T) {
	n := newNode()
	n.running.Integrations = map[string][]string{"team": {"webhook/a", "webhook/b", "webhook/c", "webhook/d", "webhook/e"}}
	for _, id := range n.running.Integrations["team"] {
		n.status.Node.Failing = append(n.status.Node.Failing, model.FailingIntegration{Receiver: "team", Integration: id, Since: model.At(now)})
	}
	p := n.page(t, "/notifications")
	p.expectText("#banner", "Webhook of team", "Webhook 2 of team", "Webhook 3 of team", "And 2 more integrations have failures.")
	p.expectText("stack", "Webhook 4 team", "Webhook 5 team")
	n.page(t, "/receiver-test?receiver=team&integration=webhook[1]").expectText("form", "Send a test to Webhook 2 of team?")

	var current []string
	for _, chip := range n.page(t, "/notifications?receiver=team").all("chip") {
		if attr(chip, "aria-current") != "" {
			current = append(current, text(chip))
		}
	}
	if got := strings.Join(current, ", "); got != "To team" {
		t.Errorf("highlighted filters = %q, want only that of the receiver", got)
	}
}

func TestReceiverTestLeavesARow(t *testing.T) {
	n := newNode()
	n.history = []model.Delivery{historyEntry(model.OutcomeSent, time.Minute, ""), historyEntry(model.OutcomeFailed, time.Hour, "401")}
	note := model.ReceiverTestNote("team", []model.ReceiverTest{{Receiver: "team", Integration: "slack/1a2b", Passed: true}})
	n.auditEntries = []model.AuditEntry{{Seq: 1, Stamp: millis(-2 * time.Minute), Action: note.Action, Target: "team", Detail: note.Detail, Node: "id-b"}}
	n.page(t, "/notifications").expectText("#history", "64 ms 02:01 UTC Slack team Test notification b delivered 01:03 UTC")
	for _, query := range []string{"outcome=failed", "receiver=other", "before=7&until=1"} {
		if strings.Contains(n.page(t, "/notifications?"+query).body, "Test notification") {
			t.Errorf("%s lists the test", query)
		}
	}
}

func TestFailedTestStaysReadable(t *testing.T) {
	n := newNode()
	n.running.Integrations = map[string][]string{"team": {"slack/1a2b"}}
	record := func(test model.ReceiverTest) {
		test.Receiver, test.Integration = "team", "slack/1a2b"
		note, seq := model.ReceiverTestNote("team", []model.ReceiverTest{test}), uint64(len(n.auditEntries)+1)
		n.auditEntries = append([]model.AuditEntry{{Seq: seq, Stamp: millis(-time.Minute), Action: note.Action, Target: "team", Detail: note.Detail}}, n.auditEntries...)
	}
	record(model.ReceiverTest{Error: "403 invalid_token"})
	p := n.page(t, "/notifications")
	p.expectText("head", "Notifications A test has failed.")
	p.expectText("notice", "The test of Slack of team at 02:02 UTC failed: 403 invalid_token")
	p.expectText("#history", "failed: 403 invalid_token")

	n.history = []model.Delivery{historyEntry(model.OutcomeSent, time.Second, "")}
	n.page(t, "/notifications").expectText("head", "All are delivered.")
	n.history = nil
	record(model.ReceiverTest{Passed: true})
	n.page(t, "/notifications").expectText("head", "All are delivered.")
}

func TestSignInToTestOnlyIfThatHelps(t *testing.T) {
	n := newTeamNode(t)
	n.running.Integrations = map[string][]string{"db/pager": {"slack/1"}, "web/pager": {"slack/1"}}
	buttons := []string{"Test", "Sign in to test"}
	n.expect("db", "/notifications", "bare", buttons, "Test")
	n.expect("idle", "/notifications", "bare", buttons, "")
	parsePage(t, get(n.handler, "/notifications")).expectText("stack", "Sign in to test")
}

func TestBannerAfterAPassedTest(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	n.status.Node.Failing = []model.FailingIntegration{{Receiver: "team", Integration: "slack/1a2b", Since: model.At(now), PassedTest: true}}
	n.entries = []*model.Entry{{Key: model.DeliveryKey{Receiver: "team", Integration: "slack/1a2b", Group: n.groups[0].LedgerKey}, Attempt: 3}}
	n.page(t, "/notifications").expectText("warn", "Slack of team has passed a test. Waiting notifications are retried now, unless a request still hangs.")
	n.entries = nil
	if got := text(n.page(t, "/notifications").all("#banner")[0]); got != "" {
		t.Errorf("after the retry: banner = %q, want none", got)
	}
	n.page(t, "/notifications").expectText("head", "All are delivered.")
}
