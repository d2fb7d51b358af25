package ui

import (
	"context"
	"fmt"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// pageSize is the number of entries per page. The first page is extended to hold every critical
// entry, up to maxFirstPage.
const (
	pageSize     = 40
	maxFirstPage = 200
)

// alertsBody holds the data for alerts.html.
type alertsBody struct {
	Query  *alertQuery
	Counts counts
	Chips  []countChip
	// Firing counts all firing alerts, regardless of the query.
	Firing int
	// By lists the labels that the user can choose to split the list into sections.
	By       []choice
	Sections []section
	// Held lists the suppressed alerts.
	Held []row
	// MoreHeld counts the suppressed entries that are not shown.
	MoreHeld int
	Silences int
	NoConfig bool
	// Silence is the URL of the form that silences the selected alerts, and SilenceCount is the
	// number of those alerts. Silence is empty if the query selects everything, or if the caller
	// may not write.
	Silence      string
	SilenceCount int
	// This page shows the entries numbered From to To, out of Total. Next is the number of the next
	// page, or 0.
	From, To, Total, Next int
}

// section holds the rows of one severity, or of one value of a label.
type section struct {
	ID, Label string
	Rows      []row
}

func (vb *viewBuilder) alerts(ctx context.Context, a *alertQuery) alertsBody {
	chosen := a.search(ctx, vb.groups)
	b := alertsBody{Query: a, Counts: countAlerts(chosen), Silences: vb.activeSilences(), NoConfig: vb.ui.svc.Versions.Active() == nil}
	b.Counts.Unattended = vb.hasUnattended(chosen)
	b.SilenceCount = b.Counts.severity(a.Severity)
	if vb.canWrite && a.IsFiltered() && a.State == "" && b.SilenceCount > 0 {
		b.Silence = a.silenceURL()
	}
	b.Chips = countChips(a, b.Counts)
	b.Firing = countAlerts(vb.groups).Firing()
	var groups []why.Group
	for _, v := range a.filterByState(chosen) {
		groups = append(groups, why.NewGroup(&v))
	}
	entries := foldGroups(groups, a.By)
	vb.foldLines = linesPerFold(entries)
	firstHeld := len(entries)
	for i, e := range entries {
		if e[0].Held && a.State == "" {
			firstHeld = i
			break
		}
	}
	b.By = labelsToGroupBy(vb.groups, a.By)
	sortBySection(entries[:firstHeld], a.By)
	b.addPage(vb, entries[:firstHeld], a.Page)
	held := entries[firstHeld:]
	if b.From <= 1 {
		for _, e := range held[:min(len(held), pageSize)] {
			b.Held = append(b.Held, vb.row(e))
		}
		b.MoreHeld = len(held) - len(b.Held)
	}
	return b
}

// addPage adds the entries of the given page to b, in sections.
func (b *alertsBody) addPage(vb *viewBuilder, entries []entry, page int) {
	firstPageSize := pageSize
	for i := range min(len(entries), maxFirstPage) {
		if entries[i][0].Severity == alert.Critical {
			firstPageSize = max(firstPageSize, i+1)
		}
	}
	from, to := 0, firstPageSize
	if page > 1 {
		from, to = firstPageSize+(page-2)*pageSize, firstPageSize+(page-1)*pageSize
	}
	from, to = min(from, len(entries)), min(to, len(entries))
	b.From, b.To, b.Total = from+1, to, len(entries)
	if to < len(entries) {
		b.Next = max(page, 1) + 1
	}
	for _, e := range entries[from:to] {
		if s := newSection(e, b.Query.By); len(b.Sections) == 0 || b.Sections[len(b.Sections)-1].ID != s.ID {
			b.Sections = append(b.Sections, s)
		}
		s := &b.Sections[len(b.Sections)-1]
		s.Rows = append(s.Rows, vb.row(e))
	}
}

func (vb *viewBuilder) row(e entry) row {
	if len(e) > 1 {
		return vb.foldRow(e)
	}
	return vb.groupRow(e[0])
}

func (vb *viewBuilder) activeSilences() int {
	n, now := 0, model.MillisOf(vb.now)
	for s := range vb.ui.svc.Silences.Silences() {
		if s.State(now) == model.SilenceActive {
			n++
		}
	}
	return n
}

func (u *UI) getAlerts(c echo.Context) error {
	ctx, a := c.Request().Context(), parseAlertQuery(c.QueryParams())
	if toast := u.ackToast(c); toast != nil || a.Text != "" {
		f := u.newBuilder(ctx).alertsFrame(ctx, a)
		f.Toast = toast
		return u.show(c, "alerts", f)
	}
	return u.showCached(c, "alerts", a)
}

// showCached responds with a cached page. Callers with the same query and role share the page.
func (u *UI) showCached(c echo.Context, name string, a *alertQuery) error {
	ctx := c.Request().Context()
	actor := access.Actor(ctx)
	key := fmt.Sprint(name, a.PageURL(a.Page), access.May(ctx, access.Operator), access.CanSignOut(ctx), access.SignedIn(actor) == "")
	status := u.svc.Status()
	page, err := u.cache.page(key, fmt.Sprint(clusterHealth(&status), otherNodes(&status)), u.currentSnapshot, func(snap *snapshot) ([]byte, error) {
		ctx := context.WithoutCancel(ctx) // other callers may be waiting for this page
		f := u.builderFor(ctx, snap).alertsFrame(ctx, a)
		f.User = userPlaceholder
		if f.Wall = name == "wall"; f.Wall {
			f.Pane, f.Body = false, wallBody(f.Body.(alertsBody))
		}
		return u.render(ctx, name, f)
	})
	if err != nil {
		return err
	}
	return u.writePage(c, 0, page.withUser(describeUser(actor)))
}

// alertsFrame returns the alerts view.
func (vb *viewBuilder) alertsFrame(ctx context.Context, a *alertQuery) frame {
	b := vb.alerts(ctx, a)
	f := frame{Title: "Nothing is firing", Tab: "Alerts", Live: true, Pane: true, Critical: b.Counts.Unattended, Body: b}
	if len(b.Sections) > 0 {
		f.Title = b.Sections[0].Rows[0].Title
	}
	if n := b.Counts.Critical; n > 0 {
		f.Title = "(" + strconv.Itoa(n) + ") " + f.Title
	}
	return f
}
