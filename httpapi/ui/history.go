package ui

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/route"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/apitypes"
)

// History returns notifications, newest first.
type History func(model.HistoryQuery) ([]model.Delivery, error)

// Entries yields the entries of the ledger.
type Entries func() iter.Seq[*model.Entry]

// groupTitle returns a title for a group from the labels in its ledger key.
func groupTitle(ledgerKey string) string {
	labelSet := route.ParseKeyLabels(ledgerKey)
	if labelSet == nil {
		return clip(ledgerKey)
	}
	words := []string{labelSet["alertname"]}
	for _, n := range slices.Sorted(maps.Keys(labelSet)) {
		if n != "alertname" {
			words = append(words, labelSet[n])
		}
	}
	return clip(cmp.Or(strings.TrimSpace(strings.Join(words, " ")), "all alerts of the route"))
}

// resolvedGroup is a group that has no firing alerts left.
type resolvedGroup struct {
	ID, Title, Receiver string
	At                  time.Time
	key                 model.DeliveryKey
}

// maxResolved limits the resolved groups shown.
const maxResolved = 40

// resolvedGroups returns the groups whose last notification resolved all their alerts within the
// last 24 hours, newest first.
func (l *viewBuilder) resolvedGroups() []resolvedGroup {
	since := model.MillisOf(l.now.Add(-24 * time.Hour))
	var newest []resolvedGroup
	at := make(map[string]int)
	for e := range l.ui.opts.Entries() {
		if e.Open() || len(e.Resolved) == 0 || e.Stamp < since {
			continue
		}
		id := why.GroupID(e.Key.Routed())
		if i, known := at[id]; known {
			newest[i].At = later(newest[i].At, e.Stamp.Time())
			continue
		}
		at[id] = len(newest)
		newest = append(newest, resolvedGroup{ID: id, At: e.Stamp.Time(), key: e.Key})
	}
	return newestFirst(newest)
}

// newestFirst sorts and truncates groups, and fills in their texts.
func newestFirst(all []resolvedGroup) []resolvedGroup {
	slices.SortFunc(all, func(a, b resolvedGroup) int { return b.At.Compare(a.At) })
	all = all[:min(len(all), maxResolved)]
	for i := range all {
		all[i].Title, all[i].Receiver = groupTitle(all[i].key.Group), clip(all[i].key.Receiver)
	}
	return all
}

// silenceEnd returns the end of the silence in a form. The script sets the parameter "zone" to the
// browser's offset from UTC, in minutes.
func silenceEnd(q url.Values, now time.Time) (time.Time, error) {
	minutes, err := strconv.Atoi(q.Get("zone"))
	if err != nil || minutes < -14*60 || minutes > 14*60 {
		minutes = 0
	}
	return parseUntil(lengthText(q), now.In(time.FixedZone("", minutes*60)))
}

// lengthText returns the selected or typed length of a silence.
func lengthText(q url.Values) string {
	if text := q.Get("for"); text != "other" && text != "" {
		return text
	}
	return q.Get("until")
}

// parseUntil parses a duration such as "2h" or "3d", or a time such as "09:00" or "Fri 18:00". It
// returns the first such time after now.
func parseUntil(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if d, err := parseDuration(text); err == nil && d > 0 {
		return now.Add(d), nil
	}
	day, clock, found := strings.Cut(text, " ")
	if !found {
		day, clock = "", text
	}
	at, err := time.Parse("15:04", strings.TrimSpace(clock))
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: enter a duration such as 2h or 3d, or a time such as 18:00 or Fri 18:00", errForm)
	}
	for i := range 8 {
		end := time.Date(now.Year(), now.Month(), now.Day()+i, at.Hour(), at.Minute(), 0, 0, now.Location())
		if end.After(now) && (day == "" || len(day) >= 2 && strings.HasPrefix(strings.ToLower(end.Weekday().String()), strings.ToLower(day))) {
			return end, nil
		}
	}
	return time.Time{}, fmt.Errorf("%w: %q is not a day of the week", errForm, day)
}

// parseDuration parses a duration in the configuration's syntax, such as 1h30m or 2d.
func parseDuration(text string) (time.Duration, error) {
	d, err := prommodel.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errForm, err)
	}
	return time.Duration(d), nil
}

// reportBody holds the data for report.html.
type reportBody struct {
	Report apitypes.Report
	// Hours is the length of the reported period. Choices are the lengths on offer.
	Hours   int
	Choices []int
	Noisy   []noisyGroup
	Broken  []failedIntegration
}

// noisyGroup is a group with many notifications.
type noisyGroup struct {
	ID, Title, Receiver string
	Times               int
	Last                time.Time
}

// failedIntegration is an integration with failed notifications.
type failedIntegration struct {
	Name, Receiver, Error string
	Times                 int
	Last                  time.Time
	Works                 bool
}

// maxReportHours limits the reported period.
const maxReportHours = 7 * 24

func (u *UI) getReport(c echo.Context) error {
	b := reportBody{Hours: 12, Choices: []int{8, 12, 24, maxReportHours}}
	if n, err := strconv.Atoi(c.QueryParam("hours")); err == nil && n > 0 && n <= maxReportHours {
		b.Hours = n
	}
	from := admin.ReportSources{Deliveries: u.opts.History, Silences: u.opts.Silences.Silences()}
	if access.MayCall(c.Request().Context(), access.ReadAudit) {
		from.Audit = u.opts.Audit
	}
	now := u.opts.Now()
	var err error
	if b.Report, err = admin.NewReport(from, now.Add(-time.Duration(b.Hours)*time.Hour), now); err != nil {
		return err
	}
	for _, g := range b.Report.Noisiest {
		b.Noisy = append(b.Noisy, noisyGroup{why.GroupID(g.Receiver, g.Group), groupTitle(g.Group), clip(g.Receiver), g.Times, g.Last.Time})
	}
	for _, f := range b.Report.Failed {
		b.Broken = append(b.Broken, failedIntegration{why.IntegrationName(f.Integration), clip(f.Receiver), clip(f.Error), f.Times, f.Last.Time, f.Works})
	}
	return u.show(c, "report", frame{Title: "Report", Tab: "Notifications", Body: b})
}
