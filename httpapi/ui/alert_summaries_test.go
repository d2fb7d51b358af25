package ui_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestRowsSayWhere(t *testing.T) {
	n := newNode()
	n.add("Full severity=critical instance=db1.example.com:9100 mountpoint=/var tier=prod", "Little space is left.", time.Minute)
	n.add("Full severity=critical instance=db1.example.com:9100 mountpoint=/var tier=test", "Little space is left.", time.Hour)
	for _, view := range []string{"/", "/wall", "/ack?q=Full", "/silence-new?q=Full"} {
		n.page(t, view).expectText("<main>", "Little space is left. db1 · /var · tier=prod", "db1 · /var · tier=test")
	}
	n.page(t, "/").expectText("<select>", "by alertname", "by tier", "by instance", "by mountpoint")
}

func TestFoldNamesAllReceivers(t *testing.T) {
	n := newNode()
	n.outlook["mail"] = n.outlook["team"]
	for i := range 60 {
		n.add(fmt.Sprintf("Crash severity=warning pod=p%d", i), "It crashes.", time.Duration(i+1)*time.Hour)
	}
	n.groups[59].Receiver = "mail"
	n.page(t, "/").expectText("who", "team, mail notified 3 min ago")
	limit := &config.Limit{Messages: 1, Per: time.Minute}
	n.running.Policies = map[string]config.Policy{"mail": {Limit: limit}}
	n.outlook["mail"] = []dispatcher.Outlook{{Integration: "email/1", Limit: limit}}
	n.page(t, "/").expectText("who", "team, mail 1 of 60 groups waiting")
}

func TestHeartbeatLine(t *testing.T) {
	n := newNode()
	n.add("Watchdog severity=none", "Always firing.", time.Hour).Alert.UpdatedAt = now.Add(-35 * time.Second).UnixNano()
	p := n.page(t, "/")
	p.expectText("duty", "Prometheus heard 35 s ago")
	p.expectText("quiet", "Nothing is firing")
	n.page(t, "/?q=watchdog").expectText("row", "Always firing.")

	n.heartbeats.Heartbeats = []model.Heartbeat{
		{Name: "backup", After: 90000, Last: model.At(now.Add(-9 * time.Hour))},
		{Name: "prometheus", Labels: map[string]string{"cluster": "eu"}, After: 300, Last: model.At(now.Add(-time.Second))},
		{Name: "prometheus", Labels: map[string]string{"cluster": "us"}, After: 300, Last: model.At(now.Add(-6 * time.Minute))},
	}
	n.page(t, "/").expectText("duty", "Prometheus heard 6 min ago")
	n.heartbeats.Heartbeats[2].Lost = true
	n.add("Down severity=critical", "Nobody can pay", time.Hour) // it also feeds a heartbeat
	p = n.page(t, "/wall")
	p.expectText("bad", "Prometheus us not heard for 6 min")
	p.expectText("row", "Nobody can pay")
}

func TestManyCriticalRows(t *testing.T) {
	n := newNode()
	for i := range 6 {
		n.add(fmt.Sprintf("Down%d severity=critical", i), "Down.", time.Hour)
		if got, want := len(n.page(t, "/").all("many")) > 0, i == 5; got != want {
			t.Errorf("with %d rows, the class many is set: %t, want %t", i+1, got, want)
		}
	}
}

func TestFailingIntegrationBanner(t *testing.T) {
	n := newNode()
	n.status.Node.Warnings = []string{"see `tocsin deliveries`"}
	n.status.Node.Failing = []model.FailingIntegration{{Receiver: "team", Integration: "pagerduty/3c", Since: model.At(now.Add(-time.Hour)), Warning: n.status.Node.Warnings[0]}}
	// Without retries, a test may have passed that this node does not know of.
	n.page(t, "/silences").expectText("warn", "The last notification to PagerDuty of team failed. See")
	n.entries = []*model.Entry{{Key: model.DeliveryKey{Receiver: "team", Integration: "pagerduty/3c"}, Attempt: 1}}
	n.page(t, "/silences").expectText("warn", "Notifications to PagerDuty of team have been failing since 01:03 UTC. Firing")
	n.status.Node.Failing[0].Node = "b"
	n.page(t, "/silences").expectText("warn", "since 01:03 UTC. The last attempt was on b. Firing")

	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	group := n.groups[0].LedgerKey
	n.running.Policies = map[string]config.Policy{"team": {Fallback: &config.Fallback{To: "sms"}}}
	n.entries = []*model.Entry{
		{Key: model.DeliveryKey{Receiver: "team", Integration: "pagerduty/3c", Group: group}, Attempt: 3},
		{Key: model.DeliveryKey{Receiver: "sms", Group: group + ` via "team"`}, Must: model.AlertSet{1}},
	}
	p := n.page(t, "/silences")
	p.expectText("crit", "1 group went to sms instead. Firing alerts are retried.")
	if banner := text(p.all("#banner")[0]); strings.Contains(banner, "tocsin deliveries") || strings.Contains(banner, "3c") {
		t.Errorf("banner = %q, want no command and no hash", banner)
	}

	n.running.Policies = map[string]config.Policy{"ops": {Fallback: &config.Fallback{To: "second"}}}
	n.running.OnCall = map[string]string{"ops": "team", "second": "sms"}
	n.page(t, "/silences").expectText("crit", "1 group went to sms instead. Firing alerts are retried.")
}

func TestFutureStartIsNotAnAge(t *testing.T) {
	n := newNode()
	n.add("Early severity=warning", "The sender's clock is ahead.", -5*time.Minute)
	n.page(t, "/").expectText("age", "in 5 min")
	n.page(t, "/wall").expectText("age", "in 5 min")
	n.page(t, "/?group="+model.GroupID("team", n.groups[0].LedgerKey)).expectText("since", "starts")
}

func TestUnknownSeverityIsNotShownAsInfo(t *testing.T) {
	n := newNode()
	n.add("Down severity=kritisch", "Nobody can pay.", time.Hour)
	for _, target := range []string{"/", "/wall", "/history", "/silence-new?q=Down"} {
		if body := n.page(t, target).body; !strings.Contains(body, `href="#unknown"`) {
			t.Errorf("%s lacks the neutral sign", target)
		}
	}
	n.page(t, "/").expectText("sec", "Other Kritisch: Nobody can pay.")
	n.add("Slow severity=info", "It is slow.", time.Hour)
	n.page(t, "/").expectText("counts", "1 other 1 info")
	n.page(t, "/?q=slow").expectText("sec", "Info Info: It is slow.")
}

func TestRowsShowAndFollowTheirOwnSeverity(t *testing.T) {
	n := newNode()
	words := []string{"P1", "P2", "P3", "Kritisch", "P4"}
	for i, word := range words {
		n.add("Rule"+word+" severity="+word, "It is broken.", time.Duration(len(words)-i)*time.Hour)
	}
	rest := n.page(t, "/").body
	for _, word := range words {
		var found bool
		_, rest, found = strings.Cut(rest, "<span>"+word+": </span>")
		if !found {
			t.Fatalf("%s is hidden or out of order", word)
		}
	}
}

func TestQuietViewSaysWhenTheLastNotifiedGroupEnded(t *testing.T) {
	n := newNode()
	const line = "The last notified group ended"
	if strings.Contains(n.page(t, "/").body, line) {
		t.Error("the view names a group without any history")
	}
	key := model.DeliveryKey{Group: `{}:{alertname="Down"}`, Receiver: "team", Integration: "webhook/0"}
	first := model.Delivery{Seq: 1, Key: key, At: millis(-5 * time.Hour), Outcome: model.OutcomeSent, Firing: 1}
	n.history = []model.Delivery{first}
	n.page(t, "/").expectText("quiet", line+" at most 5 h ago.")
	n.history = []model.Delivery{{Seq: 2, Key: key, At: millis(-4 * time.Hour), Ended: millis(-4 * time.Hour), Outcome: model.OutcomeSent, Resolved: 1}, first}
	n.page(t, "/").expectText("quiet", line+" 4 h ago.")
}
