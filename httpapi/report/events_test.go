package report_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
	"tocsin/httpapi/report"
	"tocsin/httpapi/report/reporttest"
)

var twoNodes = report.Options{Since: lastDay.From, Until: now, Now: now, Peers: []model.Peer{{ID: "a"}, {ID: "b"}}}

// Each turn of a broken node is a brief outage. They must neither crowd out other events nor hide a real outage.
func TestBriefOutagesShareAnEvent(t *testing.T) {
	outage := func(receiver string, minute int, length time.Duration, node model.NodeID, errText string) history.Outage {
		from := reporttest.At(3, minute)
		return history.Outage{
			Receiver: receiver, Integration: "webhook/1", From: from, Until: from.Add(length), Recovered: true, Error: errText,
			Nodes: model.FailedNodes{Last: node, At: model.MillisOf(from), Several: length > 0},
		}
	}
	h := &history.History{Outages: []history.Outage{
		outage("ops", 0, 0, "b", "403"), outage("ops", 1, 0, "b", "403"), outage("dev", 2, 0, "a", "500"),
		outage("ops", 5, 20*time.Second, "a", "503"), outage("ops", 20, 0, "b", "401"), outage("dev", 32, 0, "b", "500"),
	}}
	var got []string
	for _, e := range report.Summarize(h, twoNodes).Report.Events {
		got = append(got, e.Text)
	}
	want := []string{
		"Webhook of ops failed 3 times in 20 min on b (401), with successes in between.",
		"Webhook of dev failed 2 times in 30 min, last on b (500), with successes in between.",
		"Webhook of ops failed for 20 s, last on a (503).",
	}
	if !slices.Equal(got, want) {
		t.Errorf("events = %q, want %q", got, want)
	}
}

func TestFailuresOfARunShowTheirNode(t *testing.T) {
	r := critical(30).Deliver(5, history.Failed, "oncall/pagerduty").Deliver(9, history.Notified, "oncall/pagerduty")
	failure := &r.Events[0]
	failure.Delivery.Node, failure.Delivery.Error = "b", "403"
	s := report.Summarize(reporttest.HistoryOf(lastDay, r), twoNodes)
	if got, want := s.Describe(s.Runs).Detail, "PagerDuty failed on b, and later succeeded"; got != want {
		t.Errorf("detail = %q, want %q", got, want)
	}
	failure.Delivery.RetriedSince = failure.Delivery.At - 1000
	if got, want := s.EventText(failure)+"; "+s.Runs[0].EventDetail(failure), "Failed to notify PagerDuty of oncall, last on b; last error: 403"; got != want {
		t.Errorf("merged retries = %q, want %q", got, want)
	}
}

func TestIntegrationsOfOneTypeHaveTheirOwnNames(t *testing.T) {
	o := twoNodes
	o.Running.Integrations = map[string][]string{"ops": {"webhook/a", "slack/s", "webhook/b"}}
	for identity, want := range map[string]string{
		"webhook/a": "Webhook", "webhook/b": "Webhook 2", "webhook/old": "Webhook (former)", "slack/old": "Slack",
	} {
		h := reporttest.HistoryOf(lastDay, critical(30).Deliver(5, history.Failed, "ops/"+identity))
		h.Outages = []history.Outage{{Receiver: "ops", Integration: identity, From: now, Until: now, Recovered: true}}
		s := report.Summarize(h, o)
		got := []string{s.EventText(&s.Runs[0].Events[0]), s.Describe(s.Runs).Detail, s.Report.Events[0].Text}
		if want := []string{"Failed to notify " + want + " of ops", want + " failed", want + " of ops failed."}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", identity, got, want)
		}
	}
}

func TestOutageShowsTheCauseOfATimeout(t *testing.T) {
	const timeout = `Post "https://hooks.payments.eu-central.example.com:8443/xxxxx": read tcp 192.0.2.10:51234->192.0.2.77:8443: ` +
		"i/o timeout: the receiver did not respond in time: context deadline exceeded"
	from := reporttest.At(3, 0)
	h := &history.History{Outages: []history.Outage{{Receiver: "ops", Integration: "webhook/1", From: from, Until: from, Error: timeout}}}
	if got := report.Summarize(h, twoNodes).Report.Events[0].Text; !strings.Contains(got, timeout) {
		t.Errorf("the event says %q, want the whole error", got)
	}
}
