package ui_test

import (
	"fmt"
	"html"
	"log/slog"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/report"
	"tocsin/httpapi/report/reporttest"
	"tocsin/httpapi/ui"
)

// historyHandler serves the History view of the given source to a viewer.
func historyHandler(t *testing.T, read func(history.Query) *history.History) http.Handler {
	t.Helper()
	n := newNode()
	svc := &backend.Services{Alerts: n.store, Status: func() model.Status { return n.status }, Versions: n, Heartbeats: fakeHeartbeats{node: newNode()}}
	u, err := ui.New(svc, n, "", slog.New(slog.DiscardHandler), func() time.Time { return reporttest.Now })
	if err != nil {
		t.Fatal(err)
	}
	u.SetSummarize(func(q history.Query, now time.Time) (*report.Summary, error) {
		next := func(string) string { return "escalates to leads in 4 min" }
		return report.Summarize(read(q), report.Options{Since: q.From, Until: q.Until, Now: now, Unfolded: q.Group != "", Next: next}), nil
	})
	e := echo.New()
	e.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			c.SetRequest(c.Request().WithContext(accesstest.WithRole(c.Request().Context(), access.Viewer)))
			return next(c)
		}
	})
	u.Register(access.NewRouter(e))
	return e
}

func nightHandler(t *testing.T, furtherGroups int) http.Handler {
	return historyHandler(t, func(q history.Query) *history.History { return reporttest.Night(q, furtherGroups) })
}

// historyPage requests the view from Berlin. If TOCSIN_PICTURES is set, it saves the HTML there.
func historyPage(t *testing.T, h http.Handler, query string) page {
	t.Helper()
	p := parsePage(t, get(h, "/history?"+query, "Cookie", "tocsin_zone=Europe/Berlin"))
	if dir := os.Getenv("TOCSIN_PICTURES"); dir != "" {
		os.WriteFile(filepath.Join(dir, t.Name()+"-"+url.PathEscape(query)+".html"), []byte(p.body), 0o600)
	}
	expectSafeHTML(t, p.body)
	return p
}

func TestHistory(t *testing.T) {
	p := historyPage(t, nightHandler(t, 16), "")
	p.expectText("head", "Last 24 hours 28 groups since Thu 08:40, Berlin time")
	p.expectText("#figures", "incidents 7 5 acknowledged, 2 not", "at night 4", "to acknowledge 4min median; slowest 17 min", "escalated 1 for lack of an answer", "with failures 2 or more")
	p.expectText("#firing", "08:29 11 min Critical: The service is burning too much error budget. search-api · search · prod-eu1 Not acknowledged escalates to leads in 4 min")
	p.expectText("#past", "12 hosts · rack r0 · prod-eu1 cem acknowledged after 17 min PagerDuty failed, escalated to leads")
	p.expectText("#other", "13 times", "20 pods · 10 namespaces", "10 at once", "No one was notified inhibited by NodeDown", "≥ 2 h 45 min")
	p.expectText("#events", "Fri 02:41 No quorum for at least 12 min", "Fri 07:50 ann applied version 42")
	p.expectText("#noisiest", "CPUThrottlingHigh 13 notifications")
	// Each count includes the legend. The two failures of NodeDown share a mark.
	for class, want := range map[string]int{"m-failed": 3, "m-escalated": 2, "m-acked": 6, "m-silenced": 3, "dark-hours": 1} {
		if got := len(p.all(class)); got != want {
			t.Errorf("got %d elements of class %s, want %d", got, class, want)
		}
	}
}

func TestHistoryQueries(t *testing.T) {
	h := nightHandler(t, 16)
	for query, want := range map[string]string{
		"hours=12":                           "Last 12 hours",
		"hours=120":                          "Last 5 days",
		"hours=-1&until=junk":                "Last 24 hours 28 groups",
		"hours=3&until=2027-01-15T03:00:00Z": "3 hours until Fri 04:00",
		"q=NODE-07":                          "1 group since",
		"q=unreachable+rack%3Dr0":            "1 group since",
	} {
		historyPage(t, h, query).expectText("head", want)
	}
	historyPage(t, h, "hours=1").expectText("head", "Last hour", "1 h 12 h")
	historyPage(t, h, "hours=1").expectText("tall", "Notifications per minute", "most at 08:29")
	historyPage(t, h, "q=nowhere").expectText("#empty", "No alerts match", "Show the last 5 days")
	historyPage(t, h, "q=a%3D~%22(%22").expectText("notice", "Invalid matcher")
	historyPage(t, h, "group=unknown&hours=24").expectText("#empty", "This group has no history")
	parsePage(t, get(h, "/history", "Cookie", "tocsin_zone=Asia/Kolkata")).expectText("axis", "Fri 15", "03:00")
	parsePage(t, get(h, "/history", "Cookie", "tocsin_zone=../etc")).expectText("head", "Last 24 hours")
	if w := get(h, "/history?format=text"); !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") || !strings.HasPrefix(w.Body.String(), "# On call") {
		t.Errorf("format=text: got %v %s, want the report as plain text", w.Header(), w.Body)
	}
}

func TestHistoryOfGroup(t *testing.T) {
	h := nightHandler(t, 0)
	link, err := url.Parse(attr(historyPage(t, h, "q=rack%3Dr0").all("what")[0], "href"))
	if err != nil {
		t.Fatal(err)
	}
	historyPage(t, h, link.RawQuery+"&hours=12").expectText("#stories", "Fri 02:14 to Fri 04:12", "Failed to notify PagerDuty of oncall (4 times) 503",
		"02:19 Fell back to SNS of sms", "02:29 Escalated to Pushover of leads", "02:31 cem acknowledged switch of r0 is dead", "04:12 Resolved")
}

func TestHistoryFoldsManyGroups(t *testing.T) {
	h := nightHandler(t, 290)
	if lanes := len(historyPage(t, h, "hours=12").all("meta")); lanes > 15 {
		t.Errorf("300 groups take %d lanes, want at most 15", lanes)
	}
	if size := get(h, "/history", "Accept-Encoding", "gzip").Body.Len(); size > 60_000 {
		t.Errorf("the view has %d bytes compressed, want at most 60,000", size)
	}
	if lanes := len(historyPage(t, h, "q=alertname%3DKubeDeploymentReplicasMismatch").all("sub")); lanes != 97 {
		t.Errorf("a search for the rule lists %d runs, want all 97", lanes)
	}
}

func TestOlderIncidentsCanBeReached(t *testing.T) {
	var runs []reporttest.Run
	for i := range 100 {
		runs = append(runs, reporttest.NewRun(alert.Critical, fmt.Sprint("Rule", i), "", reporttest.At(3, -20*i), 5, "job=x").Deliver(0, history.Notified, "oncall/email"))
	}
	h := historyHandler(t, func(q history.Query) *history.History { return reporttest.HistoryOf(q, runs...) })
	for query, link := range map[string]string{"hours=120": `>Next page`, "hours=12": ` aria-label="Earlier period"`} {
		titles := make(map[string]bool)
		for next := query; ; {
			p := historyPage(t, h, next)
			for _, lane := range p.all("what") {
				titles[text(lane)] = true
			}
			m := regexp.MustCompile(`href="history\?([^"#]*)[^"]*"` + link).FindStringSubmatch(p.body)
			if m == nil || len(p.all("#past")) == 0 {
				break
			}
			next = html.UnescapeString(m[1])
		}
		if len(titles) != len(runs) {
			t.Errorf("%s: the links lead to %d incidents, want %d", query, len(titles), len(runs))
		}
	}
	historyPage(t, h, "hours=120&page=1").expectText("#timeline", "Next page: 20 older", "Back to the previous page")
	historyPage(t, h, "hours=120&page=99").expectText("#timeline", "Back to the previous page")
}

// At 1280 px, the axis has about 500 px, and a label up to 45 px. The last one ends at its position.
func TestAxisLabelsDoNotOverlap(t *testing.T) {
	h := nightHandler(t, 0)
	for _, hours := range []int{1, 2, 6, 12, 24, 72, 120, 288} {
		for minutes := 0; minutes < 180; minutes += 37 {
			query := fmt.Sprintf("hours=%d&until=%s", hours, reporttest.At(8, -minutes).UTC().Format(time.RFC3339))
			centers := []float64{96}
			for _, m := range regexp.MustCompile(`x="([\d.]+)%" y="18" text-anchor="middle"`).FindAllStringSubmatch(historyPage(t, h, query).body, -1) {
				x, _ := strconv.ParseFloat(m[1], 64)
				if slices.ContainsFunc(centers, func(other float64) bool { return math.Abs(x-other) < 10 }) {
					t.Errorf("%s: the label at %v is too close to one of %v", query, x, centers)
				}
				centers = append(centers, x)
			}
			if len(centers) < 3 {
				t.Errorf("%s: got labels at %v, want at least three", query, centers)
			}
		}
	}
}

func TestHistoryEscapes(t *testing.T) {
	const hostile = `"><script>alert(1)</script>`
	r := reporttest.NewRun(alert.Critical, hostile, hostile, reporttest.At(3, 0), 10, "job="+hostile).Deliver(0, history.Notified, hostile).Ack(1, hostile, hostile)
	h := historyHandler(t, func(q history.Query) *history.History { return reporttest.HistoryOf(q, r) })
	for _, query := range []string{"", "hours=12&group=" + r.ID} {
		if strings.Contains(historyPage(t, h, query).body, "<script>alert") {
			t.Errorf("%q: the view contains unescaped text", query)
		}
	}
}

func TestQuorumLossIsCutToThePeriod(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "No database answers", time.Hour)
	n.status.Cluster.Quorum = model.Quorum{LostAt: model.At(now.Add(-35 * time.Hour)), Reachable: 1, Voters: 3}
	n.page(t, "/history?hours=12").expectText("#timeline", "no quorum for at least 12 h")
}

func TestHistoryShowsARecovery(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "No database answers", time.Hour)
	n.status.Cluster.Origin = &model.Origin{Cluster: "c0", Reason: model.ForkAutoRecovered, At: model.At(now.Add(-time.Hour)), By: "a"}
	p := n.page(t, "/history")
	p.expectText("#events", "The cluster recovered automatically, with a as its only member.")
	if strings.Contains(p.body, "no quorum loss on record") {
		t.Error("the view denies a quorum loss in spite of the recovery")
	}
	n.status.Cluster.Origin.At = model.At(now.Add(-48 * time.Hour))
	if strings.Contains(n.page(t, "/history").body, "recovered automatically") {
		t.Error("the view shows a recovery from before its period")
	}
}

func TestHistoryHidesCrowdedVersionsOnAPhone(t *testing.T) {
	n := newNode()
	n.add("DiskFull", "Disk is full", time.Hour)
	for i, ago := range []time.Duration{10, 27, 30} {
		n.versions = append(n.versions, &model.ConfigVersion{Rev: uint64(3 - i), Stamp: millis(-ago * time.Minute)})
	}
	labels := regexp.MustCompile(`minor"[^>]*>(v\d)<`).FindAllStringSubmatch(n.page(t, "/history?hours=1").body, -1)
	if len(labels) != 1 || labels[0][1] != "v2" {
		t.Errorf("a phone hides %q, want only v2", labels)
	}
}

func TestHistoryNamesPartner(t *testing.T) {
	n := newNode()
	n.status.Partner = &model.PartnerStatus{Name: "us"}
	n.page(t, "/history").expectText("#partner", "Partner us has its own history.")
}

func TestHistoryAxisLeavesRoomForItsEnd(t *testing.T) {
	n := newNode()
	n.add("DiskFull", "Disk is full", 48*time.Hour)
	p := parsePage(t, get(n.handler(t), "/history?hours=24&until=2026-11-20T01:45:00Z", "Cookie", "tocsin_zone=UTC"))
	if got := text(p.all("axis")[0]); strings.Contains(got, "Fri 20") || !strings.Contains(got, "01:45") {
		t.Errorf("axis = %q, want 01:45 without the label of the midnight just before it", got)
	}
}

func TestReportListsUpcomingMaintenance(t *testing.T) {
	n := newNode()
	for comment, start := range map[string]time.Duration{"begun": -time.Minute, "tonight": 20 * time.Hour, "soon": time.Hour, "next month": 30 * 24 * time.Hour} {
		n.silences = append(n.silences, &model.Silence{
			ID: comment, Comment: comment, CreatedBy: "ann", StartsAt: millis(start), EndsAt: millis(start + time.Hour),
			MatcherSets: [][]model.Matcher{{{Name: "job", Value: "db"}}},
		})
	}
	got := get(n.handler(t), "/history?format=text", "Cookie", "tocsin_zone=UTC").Body.String()
	want := "## Upcoming maintenance\n\n" +
		"- Sat 03:03 to Sat 04:03: `job=\"db\"`, by ann. “soon”\n" +
		"- Sat 22:03 to Sat 23:03: `job=\"db\"`, by ann. “tonight”\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant it to end with\n%s", got, want)
	}
}

func TestFailuresOfWarningsAreCounted(t *testing.T) {
	r := reporttest.NewRun(alert.Warning, "Slow", "", reporttest.At(3, 0), 5, "job=x").Deliver(0, history.Failed, "oncall/email")
	h := historyHandler(t, func(q history.Query) *history.History { return reporttest.HistoryOf(q, r) })
	historyPage(t, h, "").expectText("#figures", "incidents 0", "with failures 1")
}

func TestRuleThatFlappedUntilNowIsOnTheFirstPage(t *testing.T) {
	var runs []reporttest.Run
	add := func(rule string, start time.Time) {
		runs = append(runs, reporttest.NewRun(alert.Critical, rule, "", start, 5, "job=x").Deliver(0, history.Notified, "oncall/email"))
	}
	for i := range 50 {
		add(fmt.Sprint("Rule", i), reporttest.At(3, i))
	}
	for _, hour := range []int{0, 1, 8} {
		add("Flapping", reporttest.At(hour, 0))
	}
	h := historyHandler(t, func(q history.Query) *history.History { return reporttest.HistoryOf(q, runs...) })
	historyPage(t, h, "").expectText("#past", "Flapping", "Rule49", "Next page: 11 older")
}
