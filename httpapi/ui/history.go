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

// Entries are what the cluster knows of each receiver.
type Entries func() iter.Seq[*model.Entry]

// groupText is a group's labels for people, from its key in the ledger.
func groupText(ledgerKey string) string {
	of := route.ParseKeyLabels(ledgerKey)
	if of == nil {
		return clip(ledgerKey)
	}
	words := []string{of["alertname"]}
	for _, n := range slices.Sorted(maps.Keys(of)) {
		if n != "alertname" {
			words = append(words, of[n])
		}
	}
	return clip(cmp.Or(strings.TrimSpace(strings.Join(words, " ")), "all alerts of the route"))
}

// past is a group that has nothing firing any more.
type past struct {
	ID, Title, Receiver string
	At                  time.Time
	key                 model.DeliveryKey
}

// maxPast bounds the resolved groups that are shown.
const maxPast = 40

// resolved are the groups whose last notification, in the last 24 hours, said that all was
// over, newest first.
func (l *list) resolved() []past {
	since := model.MillisOf(l.now.Add(-24 * time.Hour))
	var newest []past
	at := make(map[string]int)
	for e := range l.page.opts.Entries() {
		if e.Open() || len(e.Resolved) == 0 || e.Stamp < since {
			continue
		}
		id := why.GroupID(e.Key.Routed())
		if i, known := at[id]; known {
			newest[i].At = later(newest[i].At, e.Stamp.Time())
			continue
		}
		at[id] = len(newest)
		newest = append(newest, past{ID: id, At: e.Stamp.Time(), key: e.Key})
	}
	return newestFirst(newest)
}

// newestFirst sorts groups, and gives texts to those that are shown.
func newestFirst(all []past) []past {
	slices.SortFunc(all, func(a, b past) int { return b.At.Compare(a.At) })
	all = all[:min(len(all), maxPast)]
	for i := range all {
		all[i].Title, all[i].Receiver = groupText(all[i].key.Group), clip(all[i].key.Receiver)
	}
	return all
}

// endOf is when a silence is to expire: after the time that was chosen, or at what was
// typed. The script adds how far the browser's clock is ahead of UTC, in minutes.
func endOf(q url.Values, now time.Time) (time.Time, error) {
	minutes, err := strconv.Atoi(q.Get("zone"))
	if err != nil || minutes < -14*60 || minutes > 14*60 {
		minutes = 0
	}
	return parseUntil(lengthText(q), now.In(time.FixedZone("", minutes*60)))
}

// lengthText is the time that was chosen or typed.
func lengthText(q url.Values) string {
	if text := q.Get("for"); text != "other" && text != "" {
		return text
	}
	return q.Get("until")
}

// parseUntil reads "2h", "3d", "09:00" or "Fri 18:00", the next one after now.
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
		return time.Time{}, fmt.Errorf("%w: write how long as 2h or 3d, or until when as 18:00 or Fri 18:00", errForm)
	}
	for i := range 8 {
		end := time.Date(now.Year(), now.Month(), now.Day()+i, at.Hour(), at.Minute(), 0, 0, now.Location())
		if end.After(now) && (day == "" || len(day) >= 2 && strings.HasPrefix(strings.ToLower(end.Weekday().String()), strings.ToLower(day))) {
			return end, nil
		}
	}
	return time.Time{}, fmt.Errorf("%w: %q is not a day of the week", errForm, day)
}

// parseDuration reads durations as the configuration has them, such as 1h30m or 2d.
func parseDuration(text string) (time.Duration, error) {
	d, err := prommodel.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errForm, err)
	}
	return time.Duration(d), nil
}

// reportBody is what happened on a shift.
type reportBody struct {
	apitypes.Report
	// Hours is how long the shift was, Choices the others.
	Hours   int
	Choices []int
	Noisy   []noisy
	Broken  []broken
}

// noisy is a group that notified often.
type noisy struct {
	ID, Title, Receiver string
	Times               int
	Last                time.Time
}

// broken is an integration that did not take all notifications.
type broken struct {
	Name, Receiver, Error string
	Times                 int
	Last                  time.Time
	Works                 bool
}

// maxShift is the longest time that a page reports, in hours.
const maxShift = 7 * 24

func (p *Pages) getReport(c echo.Context) error {
	b := reportBody{Hours: 12, Choices: []int{8, 12, 24, maxShift}}
	if n, err := strconv.Atoi(c.QueryParam("hours")); err == nil && n > 0 && n <= maxShift {
		b.Hours = n
	}
	from := admin.ReportSources{Deliveries: p.opts.History, Silences: p.opts.Silences.Silences()}
	if access.MayCall(c.Request().Context(), access.ReadAudit) {
		from.Audit = p.opts.Audit
	}
	now := p.opts.Now()
	var err error
	if b.Report, err = admin.NewReport(from, now.Add(-time.Duration(b.Hours)*time.Hour), now); err != nil {
		return err
	}
	for _, g := range b.Noisiest {
		b.Noisy = append(b.Noisy, noisy{why.GroupID(g.Receiver, g.Group), groupText(g.Group), clip(g.Receiver), g.Times, g.Last.Time})
	}
	for _, f := range b.Failed {
		b.Broken = append(b.Broken, broken{why.IntegrationName(f.Integration), clip(f.Receiver), clip(f.Error), f.Times, f.Last.Time, f.Works})
	}
	return p.show(c, "report", frame{Title: "Report", Tab: "Notifications", Body: b})
}
