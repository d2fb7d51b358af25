package report_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/diff"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
	"tocsin/httpapi/report/reporttest"
)

var update = flag.Bool("update", false, "rewrite the golden files")

var (
	now     = reporttest.Now
	lastDay = history.Query{From: now.Add(-24 * time.Hour), Until: now}
)

func summarize(h *history.History) *report.Summary {
	return report.Summarize(h, report.Options{Since: lastDay.From, Until: now, Now: now, Next: func(string) string { return "escalates to leads in 4 min" }})
}

func critical(minutes int, labels ...string) reporttest.Run {
	return reporttest.NewRun(alert.Critical, "DiskFull", "Disk is full.", reporttest.At(3, 0), minutes, append(labels, "instance=db1")[:max(1, len(labels))]...)
}

func TestMarkdown(t *testing.T) {
	const file = "testdata/night.md"
	got := report.Markdown(&summarize(reporttest.Night(lastDay, 16)).Report, now)
	if *update {
		os.WriteFile(file, []byte(got), 0o600)
	}
	if want, err := os.ReadFile(file); err != nil || got != string(want) {
		t.Errorf("%s differs (go test -update rewrites it): %v\n%s", file, err, diff.Diff(file, want, "got", []byte(got)))
	}
}

func TestIncompletePeriod(t *testing.T) {
	for missing, want := range map[time.Duration]bool{-time.Hour: false, time.Second: false, time.Hour: true} {
		got := report.Markdown(&summarize(&history.History{CompleteFrom: lastDay.From.Add(missing)}).Report, now)
		if strings.Contains(got, "This period may be incomplete") != want {
			t.Errorf("with %v missing, the report is:\n%s", missing, got)
		}
	}
}

func TestMarkdownEscapes(t *testing.T) {
	r := critical(10).Deliver(0, history.Notified, "oncall/email").Ack(1, "<!channel>", "a\n# b")
	r.Title = "[click](https://evil.example)"
	got := report.Markdown(&summarize(reporttest.HistoryOf(lastDay, r)).Report, now)
	for _, want := range []string{`\[click]`, `\<!channel>`, "“a # b”"} {
		if !strings.Contains(got, want) {
			t.Errorf("the report lacks %s:\n%s", want, got)
		}
	}
}

func TestOutcomes(t *testing.T) {
	const pager = "oncall/pagerduty"
	inhibited := critical(0).Deliver(0, history.Notified, pager)
	inhibited.Muted = []history.Mute{{Kind: history.ByInhibition, From: reporttest.At(4, 0), By: "NodeDown"}}
	unsilenced := critical(0).Deliver(0, history.Notified, pager).Silence(5, "bob", "")
	unsilenced.Muted[0].Until = reporttest.At(4, 0)
	joined := critical(0).Deliver(0, history.Notified, pager).Ack(2, "ann", "")
	joined.Unacked, joined.PartlyAcked = []history.Period{{From: reporttest.At(4, 0)}}, true
	failedResolved := critical(10).Deliver(0, history.Notified, pager).Deliver(10, history.Failed, pager)
	failedResolved.Events[1].Delivery.Firing, failedResolved.Events[1].Delivery.Resolved = 0, 1
	for _, c := range []struct {
		name      string
		run       reporttest.Run
		want      string
		attention bool
	}{
		{"never reached", critical(10).Deliver(0, history.Failed, pager).Deliver(10, history.NotifiedResolved, pager), "No one was reached; PagerDuty failed", true},
		{"only the resolved notification failed", failedResolved, "Not acknowledged; sent to oncall", false},
		{
			"ack ended", critical(0).Deliver(0, history.Notified, pager).Ack(2, "ann", "").Add(60, history.Event{Kind: history.AckEnded}),
			"No longer acknowledged; acknowledged by ann at 03:02, escalates to leads in 4 min", true,
		},
		{"ack counts from the first attempt", critical(30).Deliver(5, history.Failed, pager).Deliver(9, history.Notified, pager).Ack(12, "ann", ""), "ann acknowledged after 7 min; PagerDuty failed and later succeeded", false},
		{"an alert joined", joined, "Only partly acknowledged; acknowledged by ann at 03:02, escalates to leads in 4 min", true},
		{"silence ended", unsilenced, "Not acknowledged; escalates to leads in 4 min", true},
		{"inhibited later", inhibited, "Not acknowledged; inhibited by NodeDown", false},
		{"silenced from the start", critical(10).Silence(0, "bob", ""), "No one was notified; silenced by bob", false},
		{"forwarded", critical(10).Deliver(0, history.Forwarded, "noc/tocsin"), "Forwarded to noc; ", false},
		{"no events", critical(10), "No notification on record; ", false},
	} {
		s := summarize(reporttest.HistoryOf(lastDay, c.run))
		if e := s.Describe(s.Runs); e.Outcome+"; "+e.Detail != c.want || e.NeedsAttention != c.attention {
			t.Errorf("%s: got %q and %q, attention %v; want %q, %v", c.name, e.Outcome, e.Detail, e.NeedsAttention, c.want, c.attention)
		}
	}
}

func TestIncidentsWithOtherSeverities(t *testing.T) {
	notified := func(severity string) reporttest.Run {
		return reporttest.NewRun(alert.ParseSeverity(severity), "Down", "", reporttest.At(3, 0), 30, "severity="+severity).Deliver(0, history.Notified, "ops/slack")
	}
	onCall := notified("kritisch")
	onCall.Events[0].Delivery.Rotation = "ops"
	for name, c := range map[string]struct {
		run       reporttest.Run
		incidents int
		severity  string
	}{
		"rotation":   {onCall, 1, "other"},
		"escalation": {notified("warning").Deliver(15, history.Escalated, "leads/slack"), 1, "warning"},
		"fallback":   {notified("info").Deliver(5, history.FellBack, "mail/email"), 0, "info"},
		"chat only":  {notified("kritisch"), 0, "other"},
	} {
		s := summarize(reporttest.HistoryOf(lastDay, c.run))
		if got, severity := s.Report.Incidents.Total, s.Describe(s.Runs).Severity; got != c.incidents || severity != c.severity {
			t.Errorf("%s: %d incidents with the severity %s, want %d and %s", name, got, severity, c.incidents, c.severity)
		}
	}
}

func TestNightDependsOnZone(t *testing.T) {
	h := reporttest.HistoryOf(lastDay, critical(10).Deliver(0, history.Notified, "oncall/email"))
	for offset, want := range map[int]int{1: 1, 4: 1, 5: 0, -4: 1, -5: 0} {
		local := now.In(time.FixedZone("", offset*3600))
		if got := report.Summarize(h, report.Options{Since: lastDay.From, Until: now, Now: local}).Report.Incidents.AtNight; got != want {
			t.Errorf("02:00 UTC at offset %d h: %d at night, want %d", offset, got, want)
		}
	}
}

// A fold must not hide an unacknowledged incident among acknowledged ones.
func TestFoldKeepsUnacknowledgedApart(t *testing.T) {
	var runs []reporttest.Run
	for i := range 5 {
		r := critical(0, fmt.Sprint("instance=db", i)).Deliver(0, history.Notified, "oncall/email")
		if i != 3 {
			r.Ack(2, "ann", "")
		}
		runs = append(runs, r)
	}
	got := summarize(reporttest.HistoryOf(lastDay, runs...)).Report.Firing.Entries
	if len(got) != 2 || !got[0].NeedsAttention || got[0].Where[0] != "db3" || got[1].Outcome != "ann acknowledged all" {
		t.Errorf("got %+v, want db3, and then a fold of the others", got)
	}
}

// Pods are counted only if the labels of all of them are known.
func TestFoldWhere(t *testing.T) {
	a, b := critical(10, "pod=a1 namespace=a", "pod=a2 namespace=a"), critical(10, "pod=b1 namespace=b")
	for _, want := range [][]string{{"3 pods", "2 namespaces", "prod-eu1"}, {"2 namespaces", "prod-eu1"}} {
		if got := summarize(reporttest.HistoryOf(lastDay, a, b)).Report.Other.Entries[0].Where; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		a.Alerts = nil
	}
}

// Pods that replaced each other are not added up, because the record has only some of them.
func TestFoldWhereWithChangingPods(t *testing.T) {
	a, b := critical(10, "pod=a1 namespace=a", "pod=a2 namespace=a", "pod=a3 namespace=a"), critical(10, "pod=b1 namespace=b")
	a.Count = 2
	for _, want := range [][]string{{"2 namespaces", "prod-eu1"}, {"3 pods", "2 namespaces", "prod-eu1"}} {
		if got := summarize(reporttest.HistoryOf(lastDay, a, b)).Report.Other.Entries[0].Where; !slices.Equal(got, want) {
			t.Errorf("with %d alerts firing: got %q, want %q", len(a.Firing), got, want)
		}
		a.Firing = a.Alerts[:2]
	}
}

// The record rarely has all labels of an OpenTelemetry alert, because there are so many.
func TestFoldWhereNamesServices(t *testing.T) {
	const rest = " instance=3f2b8c1e-7d4a-4e9b-a6c5-0d1e2f3a4b5c pod=collector-x namespace=monitoring"
	a, b := critical(10, "job=cart"+rest), critical(10, "job=mail"+rest)
	for _, a.Partial = range []bool{false, true} {
		want := []string{"cart, mail", "prod-eu1"}
		if got := summarize(reporttest.HistoryOf(lastDay, a, b)).Report.Other.Entries[0].Where; !slices.Equal(got, want) {
			t.Errorf("partial %t: got %q, want %q", a.Partial, got, want)
		}
	}
}

func TestInhibitionThatEndedJustBeforeItsRun(t *testing.T) {
	r := critical(10)
	r.Muted = []history.Mute{{Kind: history.ByInhibition, From: r.Start, Until: r.End.Add(-time.Second), By: "NodeDown"}}
	if got, want := summarize(reporttest.HistoryOf(lastDay, r)).Report.Other.Entries[0].Detail, "inhibited by NodeDown"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestQuorumLossThatIsNotOver(t *testing.T) {
	s := report.Summarize(&history.History{}, report.Options{Since: lastDay.From, Until: now, Now: now, NoQuorumSince: now.Add(-5 * time.Minute)})
	if got, want := report.Markdown(&s.Report, now), "This node has had no quorum for 5 min so far."; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q", got, want)
	}
}

func TestSectionsAreLimited(t *testing.T) {
	var runs []reporttest.Run
	for i := range 50 {
		runs = append(runs, reporttest.NewRun(alert.Critical, fmt.Sprint("Rule", i), "", reporttest.At(1, i), 5, "job=x").Deliver(0, history.Notified, "oncall/email"))
	}
	r := summarize(reporttest.HistoryOf(lastDay, runs...)).Report
	if len(r.Past.Entries) != 40 || r.Past.Unlisted != 10 || r.Past.Entries[39].Rule != "Rule49" || r.Incidents != (apitypes.ReportIncidents{Total: 50, AtNight: 50}) {
		t.Errorf("got %d entries, %d unlisted runs and %+v; want the latest 40, and figures for all 50", len(r.Past.Entries), r.Past.Unlisted, r.Incidents)
	}
}

// The partner notifies when this cluster cannot, and the history lacks those notifications.
func TestReportWithPartner(t *testing.T) {
	r := reporttest.NewRun(alert.Critical, "Down", "", reporttest.At(1, 0), 5, "job=x").Deliver(0, history.Failed, "oncall/email")
	s := report.Summarize(reporttest.HistoryOf(lastDay, r), report.Options{Since: lastDay.From, Until: now, Now: now, Partner: "us"})
	got := report.Markdown(&s.Report, now)
	for _, want := range []string{"Partner us has its own history.", "This cluster reached no one."} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant %q", got, want)
		}
	}
}
