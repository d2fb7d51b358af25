package ui

import (
	"context"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

// zoneCookie holds the name of the browser's time zone. app.js sets it.
const zoneCookie = "tocsin_zone"

const defaultHistoryHours = 24

// initialHours returns the length of the period that History opens on. On a whole day, the
// history of a cluster that is less than an hour old, such as the demo, would be a sliver.
func (u *UI) initialHours(now time.Time) int {
	if first, found, _ := u.svc.Versions.Version(1); found && now.Sub(first.Stamp.Time()) < time.Hour {
		return 1
	}
	return defaultHistoryHours
}

// historyQuery holds the query parameters of the History view.
type historyQuery struct {
	*alertQuery
	Group, Receiver string
	// Hours is the length of the period. It is 0 if the period should fit the runs of Group.
	Hours int
	// Until is the end of the period in RFC 3339 format, or empty for the current time.
	Until string
	// Page selects the entries of each section, and counts from 0. No link keeps it.
	Page int
	// Run is the history.Run.Mark of the latest run whose events are listed, or 0 for the last one. No link keeps it.
	Run model.Millis
}

// parseHistoryQuery ignores invalid parameters.
func parseHistoryQuery(ctx context.Context, params url.Values, defaultHours int, now time.Time) (*historyQuery, history.Query) {
	q := &historyQuery{alertQuery: parseAlertQuery(url.Values{"q": {params.Get("q")}}), Group: params.Get("group")}
	q.Receiver = params.Get("receiver")
	q.Page, _ = strconv.Atoi(params.Get("page"))
	q.Run = parseMillis(params.Get("run"))
	selected := history.Query{Until: now, Group: q.Group, Receiver: q.Receiver}
	if until, err := time.Parse(time.RFC3339, params.Get("until")); err == nil && until.Before(now) && until.Unix() > 0 {
		q.Until = until.UTC().Format(time.RFC3339)
		selected.Until = until
	}
	if hours, err := strconv.Atoi(params.Get("hours")); err == nil && hours > 0 && hours <= report.MaxHours {
		q.Hours = hours
	} else if q.Group == "" {
		q.Hours = defaultHours
	}
	if q.Hours > 0 {
		selected.From = selected.Until.Add(-time.Duration(q.Hours) * time.Hour)
	}
	if q.Text != "" {
		selected.Match = func(r *history.Run) bool { return ctx.Err() == nil && q.matchesRun(r) }
	}
	return q, selected
}

// matchesRun reports whether one of the run's known alerts has the matchers' labels and all words.
// A word may also be in a note, or in the reason for an acknowledgement.
func (q *historyQuery) matchesRun(r *history.Run) bool {
	described := strings.ToLower(r.Name + " " + r.Title + " " + r.Where.String())
	for _, n := range r.Notes {
		described += " " + strings.ToLower(n.By+" "+n.Text)
	}
	for _, a := range r.Acks() {
		described += " " + strings.ToLower(a.By+" "+a.Comment)
	}
	return r.Matches(func(ls alert.Labels) bool {
		return q.matchesLabels(ls) && !slices.ContainsFunc(q.words, func(word string) bool {
			for _, v := range ls.All() {
				if strings.Contains(strings.ToLower(v), word) {
					return false
				}
			}
			return !strings.Contains(described, word)
		})
	})
}

// URL returns the URL of the same query with one parameter replaced. An empty value removes the
// parameter.
func (q *historyQuery) URL(name, value string) string {
	params := url.Values{"q": {q.Text}, "group": {q.Group}, "receiver": {q.Receiver}, "until": {q.Until}, "hours": {strconv.Itoa(q.Hours)}}
	params.Set(name, value)
	maps.DeleteFunc(params, func(n string, v []string) bool { return v[0] == "" || n == "hours" && v[0] == "0" })
	return strings.TrimSuffix("history?"+params.Encode(), "?")
}

// ruleURL returns the URL of the period, restricted to one rule.
func (q *historyQuery) ruleURL(rule string) string {
	if text := match.EqualText("alertname", rule); rule != "" && len(text) <= maxURLBytes {
		return q.URL("q", text)
	}
	return ""
}

// historyBody holds the data for history.html.
type historyBody struct {
	Query *historyQuery
	// Heading names the period, and Scope says what the view covers.
	Heading, Scope string
	// Zone is the name of the time zone. app.js reloads the view if the browser has another one.
	Zone    string
	Periods []periodLink
	// Longer, Earlier and Later are the URLs of other periods, and NextPage and PreviousPage those of other
	// entries. All but Earlier and NextPage may be empty.
	Longer, Earlier, Later, NextPage, PreviousPage string

	Empty   bool
	Figures []figure
	// Partner says that the notifications of a partner cluster are missing. It may be empty.
	Partner string
	// Incomplete says that the history does not cover the period. It may be empty.
	Incomplete string
	// Grid, Histogram, Axis and Cluster are drawings. Bucket, Busiest and Quorum are their captions.
	Grid, Histogram, Axis, Cluster template.HTML
	Bucket, Busiest, Quorum        string
	Sections                       []laneSection
	Events                         []logLine
	MoreEvents                     int
	Noisiest                       []noisyRule
	OnCall                         []shiftLane
	// Stories holds the events of some runs, if the view shows one group. LaterRuns and EarlierRuns lead to the others.
	Stories                []runStory
	LaterRuns, EarlierRuns moreRuns
	// Notes is empty if Stories is not, because those have the notes. MoreNotes counts the older ones.
	Notes     []noteLine
	MoreNotes int
}

type periodLink struct {
	Text, URL string
	Selected  bool
}

// figure is a large number with a label, and a note below the label.
type figure struct{ Value, Unit, Label, Note string }

type logLine struct{ When, Text string }

// noteLine is a note. URL leads to its first group.
type noteLine struct{ When, By, About, Text, URL string }

// noisyRule is a bar of the ranking. Percent is relative to the noisiest rule.
type noisyRule struct {
	Name, URL              string
	Notifications, Percent int
}

func (u *UI) getHistory(c echo.Context) error {
	now := u.now().In(browserZone(c.Request()))
	q, selected := parseHistoryQuery(c.Request().Context(), c.QueryParams(), u.initialHours(now), now)
	s, err := u.summarize(selected, now)
	if err != nil {
		return err
	}
	if c.QueryParam("format") == "text" {
		c.Response().Header().Set("Cache-Control", "no-store")
		c.Response().Header().Set("X-Content-Type-Options", "nosniff")
		if q.Problem != "" {
			return c.String(http.StatusBadRequest, clip(q.Problem)+"\n")
		}
		return c.String(http.StatusOK, report.Markdown(&s.Report, now))
	}
	if q.Page > 0 {
		s.SelectPage(q.Page)
	}
	return u.show(c, "history", frame{Title: "History", Tab: "History", Body: newHistoryBody(s, q)})
}

// browserZone returns the browser's time zone, or else the node's.
func browserZone(r *http.Request) *time.Location {
	if cookie, err := r.Cookie(zoneCookie); err == nil && cookie.Value != "" {
		if zone, err := time.LoadLocation(cookie.Value); err == nil {
			return zone
		}
	}
	return time.Local
}

// zoneText names the time zone of t, as in "Berlin time" or "UTC".
func zoneText(t time.Time) string {
	name := t.Location().String()
	if i := strings.LastIndexByte(name, '/'); i > 0 && !strings.HasPrefix(name, "Etc/") {
		return strings.ReplaceAll(name[i+1:], "_", " ") + " time"
	}
	return t.Format("MST")
}

func newHistoryBody(s *report.Summary, q *historyQuery) *historyBody {
	r, p := &s.Report, newPlot(s)
	b := &historyBody{
		Query: q, Zone: s.Now.Location().String(), Empty: len(s.Runs) == 0, Figures: historyFigures(s), MoreEvents: r.MoreEvents,
		Grid: p.grid(), Axis: p.axis(), Cluster: p.clusterEvents(r.Events), Quorum: quorumText(s), Sections: laneSections(s, p, q),
		Partner: clip(report.PartnerText(r)), Incomplete: report.IncompleteText(r, s.Now.Location()), OnCall: shiftLanes(s, p),
	}
	b.Histogram, b.Busiest = p.histogram(s)
	_, b.Bucket = p.bucket()
	b.describePeriod(s)
	for _, e := range r.Events {
		b.Events = append(b.Events, logLine{report.DayClock(e.At.Time, s.Now), clip(e.Text)})
	}
	for _, rule := range r.Noisiest {
		b.Noisiest = append(b.Noisiest, noisyRule{
			clip(rule.Rule),
			q.ruleURL(rule.Rule),
			rule.Notifications,
			max(1, 100*rule.Notifications/r.Noisiest[0].Notifications),
		})
	}
	if q.Group != "" {
		b.addStories(s)
	}
	if len(b.Stories) == 0 {
		b.MoreNotes = r.MoreNotes
		for _, n := range r.Notes {
			line := noteLine{When: report.DayClock(n.At.Time, s.Now), By: clip(n.By), About: clip(n.About), Text: n.Text}
			if len(n.Groups) > 0 {
				line.URL = groupURL(n.Groups[0], runWithNote(s.Runs, n.ID))
			}
			b.Notes = append(b.Notes, line)
		}
	}
	return b
}

func (b *historyBody) describePeriod(s *report.Summary) {
	q, hours := b.Query, int(s.Until.Sub(s.Since).Hours())
	length := count(hours, "hour")
	if hours > 24 && hours%24 == 0 {
		length = count(hours/24, "day")
	}
	b.Heading = "Last " + strings.TrimPrefix(length, "1 ")
	if q.Until != "" {
		b.Heading = length + " until " + report.DayClock(s.Until, s.Now)
	}
	b.Scope = count(s.Report.Groups, "group")
	if q.Group != "" {
		b.Scope = count(len(s.Runs), "run") + " of one group"
	}
	if q.Receiver != "" {
		b.Scope += " of receiver " + clip(q.Receiver)
	}
	b.Scope += " since " + report.DayClock(s.Since, s.Now) + ", " + zoneText(s.Now)
	b.Earlier = q.URL("until", s.Since.UTC().Format(time.RFC3339))
	b.NextPage = q.URL("page", strconv.Itoa(max(0, q.Page)+1))
	if q.Until != "" { // an end in the future means now
		b.Later = q.URL("until", s.Until.Add(s.Until.Sub(s.Since)).UTC().Format(time.RFC3339))
	}
	if q.Page > 0 {
		b.PreviousPage = q.URL("page", strconv.Itoa(q.Page-1))
	}
	for _, period := range []struct {
		text  string
		hours int
	}{{"1 h", 1}, {"12 h", 12}, {"24 h", 24}, {"5 d", 5 * 24}} {
		link := periodLink{period.text, q.URL("hours", strconv.Itoa(period.hours)), period.hours == hours}
		b.Periods = append(b.Periods, link)
		if period.hours > hours {
			b.Longer = link.URL
		}
	}
}

// runWithNote returns the Mark of the run that has a note, or 0.
func runWithNote(runs []*report.Run, id string) model.Millis {
	for _, r := range runs {
		if slices.ContainsFunc(r.Notes, func(n *model.Note) bool { return n.ID == id }) {
			return r.Mark()
		}
	}
	return 0
}

func historyFigures(s *report.Summary) []figure {
	r, n := &s.Report, &s.Report.Incidents
	incidents := figure{Value: wording.Thousands(n.Total), Label: "incidents", Note: "critical and notified"}
	wait := figure{Value: "–", Label: "to acknowledge", Note: "none was answered"}
	escalated := figure{Value: wording.Thousands(n.Escalated), Label: "escalated", Note: "for lack of an answer"}
	failed := figure{Value: wording.Thousands(s.FailedRuns()), Label: "with failures", Note: "while notifying"}
	noisiest := figure{Value: "0", Label: "from the noisiest rule", Note: "no notifications"}
	if n.Total == 1 {
		incidents.Label = "incident"
	}
	if n.Total > n.Acknowledged {
		incidents.Note = fmt.Sprintf("%s acknowledged, %s not", wording.Thousands(n.Acknowledged), wording.Thousands(n.Total-n.Acknowledged))
	} else if n.Total > 0 {
		incidents.Note = "all acknowledged"
	}
	if n.Acknowledged > 0 {
		wait.Value, wait.Unit, _ = strings.Cut(wording.Roughly(time.Duration(n.MedianAckMillis)*time.Millisecond), " ")
		wait.Note = "median; slowest " + report.Length(time.Duration(n.SlowestAckMillis)*time.Millisecond)
	}
	if report.MayLackFailures(r) {
		failed.Note = "or more, without a quorum"
	}
	if len(r.Noisiest) > 0 {
		noisiest.Value = wording.Thousands(r.Noisiest[0].Notifications)
		noisiest.Note = clip(r.Noisiest[0].Rule)
	}
	night := figure{
		Value: wording.Thousands(n.AtNight),
		Label: "at night",
		Note:  fmt.Sprintf("%02d:00 to %02d:00", report.NightStart, report.NightEnd),
	}
	return []figure{incidents, night, wait, escalated, failed, noisiest}
}

// quorumText sums up the time without a quorum in the period. A loss may reach beyond both of its ends.
func quorumText(s *report.Summary) string {
	events, total := s.Report.Events, time.Duration(0)
	for _, e := range events {
		if e.Kind == apitypes.EventQuorumLoss {
			total += min(e.Until.Sub(s.Since), s.Until.Sub(s.Since)) - max(e.At.Sub(s.Since), 0)
		}
	}
	switch recovered := slices.ContainsFunc(events, func(e apitypes.ReportEvent) bool { return e.Kind == apitypes.EventRecovery }); {
	case recovered && total == 0:
		return "the cluster was recovered"
	case recovered:
		return "recovered; no quorum for at least " + report.Length(total)
	case total > 0:
		return "no quorum for at least " + report.Length(total)
	case s.Report.MoreEvents > 0:
		return "no quorum loss among the latest events"
	default:
		return "no quorum loss on record"
	}
}
