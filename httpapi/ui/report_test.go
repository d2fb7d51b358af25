package ui_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestReport(t *testing.T) {
	n := newNode()
	n.page(t, "/report").expectText("head", "The last 12 hours No one was notified.")
	n.history = []model.Delivery{
		historyEntry(model.OutcomeSent, time.Hour, ""), historyEntry(model.OutcomeFailed, 2*time.Hour, "503 <b>down</b>"), historyEntry(model.OutcomeSent, 20*time.Hour, ""),
	}
	n.auditEntries = []model.AuditEntry{{Stamp: millis(-time.Hour), Who: model.Actor{Name: "token:ann"}, Action: "config.apply", Outcome: "ok", Detail: "new team"}}
	p := n.page(t, "/report")
	p.expectText("head", "1 notification for 1 group.")
	p.expectText("#noisiest", "team 1 time 60 min ago")
	p.expectText("#failed", "Slack 503 <b>down</b> team 1 2 h ago works again")
	p.expectText("#changes", "token:ann config.apply new team")
	expectSafeHTML(t, p.body)
	n.page(t, "/report?hours=24").expectText("#noisiest", "2 times")

	n.role = access.Viewer
	if body := n.page(t, "/report?hours=-1").body; strings.Contains(body, "new team") || !strings.Contains(body, "12 hours") {
		t.Error("a viewer's report with hours=-1 shows audit entries, or does not fall back to 12 hours")
	}
}
