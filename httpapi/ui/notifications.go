package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// notificationsBody holds the data for notifications.html.
type notificationsBody struct {
	// Summary says in a sentence or two whether the notifications are delivered.
	Summary string
	Failing []failure
	// FailedTests holds the tests that are the last word on their integration.
	FailedTests  []historyRow
	Integrations []integrationRow
	Rows         []historyRow
	// Outcome and Receiver filter the history.
	Outcome, Receiver string
	// HasNodes is set if the cluster has, or had, several nodes.
	HasNodes bool
	// Older is the URL of the next page of the history, or empty.
	Older string
	// IsCut is set if the page is full of entries that are not replicated yet. Older pages have no such entries.
	IsCut bool
}

type integrationRow struct {
	Name, Receiver string
	None           bool
	Sent, Failed   int
	Last           time.Time
	// Bars holds the SVG paths for the chart of the last day: hours without attempts, with deliveries, and with failures.
	Bars struct{ Idle, OK, Failed string }
	// Test is the URL of the form that tests the integration. Without MayTest, it is empty or asks to sign in.
	Test    string
	MayTest bool
}

type historyRow struct {
	At time.Time
	// ID is the group's, and empty for a test.
	Name, Receiver, ID, Title string
	Message, Result, Took     string
	Node                      string
	Bad                       bool
	// Retries is the number of failed retries that the row stands for, or 0.
	Retries int
	// firstAt is the time of the first attempt, or 0 for a test.
	firstAt model.Millis
}

// Key identifies the row across updates. A row of retries keeps it, although its time changes.
func (r historyRow) Key() string {
	return model.GroupID(r.Receiver, fmt.Sprint(r.Name, r.ID, cmp.Or(r.firstAt, model.MillisOf(r.At))))
}

// historyRows is the length of a page of the history.
const historyRows = 50

func (u *UI) getNotifications(c echo.Context) error { return u.showNotifications(c, 0, nil) }

func (u *UI) showNotifications(c echo.Context, status int, t *toast) error {
	vb := u.newBuilder(c.Request().Context())
	cluster := u.svc.Status()
	peers := cluster.Senders()
	b := notificationsBody{Outcome: c.QueryParam("outcome"), Receiver: c.QueryParam("receiver"), HasNodes: len(peers) > 1}
	q := model.HistoryQuery{NoPings: true, Limit: historyRows, Receiver: b.Receiver, IsPolled: true}
	q.Before, _ = strconv.ParseUint(c.QueryParam("before"), 10, 64)
	if b.Outcome == "failed" {
		q.Outcome = model.OutcomeFailed
	}
	rows, err := u.svc.Ledger.Deliveries(q)
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	day, err := u.svc.Tally()
	if err != nil {
		return err
	}
	b.Failing, b.Integrations = vb.failing(day, peers), vb.integrationRows(c.Request().Context(), day)
	b.Summary = vb.deliverySummary(&cluster, b.Failing, day)
	b.FailedTests = vb.failedTests(day, peers)
	if len(b.FailedTests) > 0 {
		b.Summary = strings.TrimPrefix(b.Summary, allDelivered) + " A test has failed."
	}
	for i := range rows {
		b.Rows = append(b.Rows, vb.historyRow(&rows[i], peers))
	}
	// What happened without a quorum is recorded late.
	slices.SortStableFunc(b.Rows, func(x, y historyRow) int { return y.At.Compare(x.At) })
	// A test belongs on the page whose deliveries span its time.
	var from, until model.Millis
	if n, err := strconv.ParseInt(c.QueryParam("until"), 10, 64); err == nil {
		until = model.Millis(n)
	}
	if len(rows) == historyRows && rows[len(rows)-1].Seq != 1 {
		last := &rows[len(rows)-1]
		from = last.At
		b.IsCut = last.Seq == 0
		b.Older = buildURL("notifications", "outcome", b.Outcome, "receiver", q.Receiver,
			"before", strconv.FormatUint(cmp.Or(last.Seq, math.MaxUint64), 10), "until", strconv.FormatInt(int64(from), 10)) + "#h"
	}
	for _, test := range day.Tests {
		isSelected := (q.Receiver == "" || q.Receiver == test.Receiver) && (q.Outcome == 0 || !test.Passed)
		if isSelected && test.At >= from && (q.Before == 0 || test.At < until) {
			b.insertRow(vb.testRow(test, peers))
		}
	}
	return u.show(c, "notifications", frame{
		Status: status,
		Title:  "Notifications",
		Tab:    "Notifications",
		Live:   q.Before == 0,
		Toast:  t,
		Body:   b,
	})
}

// insertRow adds r to the history, before the first older row.
func (b *notificationsBody) insertRow(r historyRow) {
	i := slices.IndexFunc(b.Rows, func(other historyRow) bool { return !other.At.After(r.At) })
	if i < 0 {
		i = len(b.Rows)
	}
	b.Rows = slices.Insert(b.Rows, i, r)
}

// integrationRows returns the table of integrations, the ones with the most failures first.
func (vb *viewBuilder) integrationRows(ctx context.Context, day tally.Day) (rows []integrationRow) {
	running := vb.running().Integrations
	for _, receiver := range slices.Sorted(maps.Keys(running)) {
		if len(running[receiver]) == 0 {
			rows = append(rows, integrationRow{None: true, Receiver: clip(receiver)})
		}
		mayTest := vb.mayTest && vb.canWrite && vb.writer.MayTest(receiver)
		for _, id := range running[receiver] {
			results := day.Integrations[tally.Key{Receiver: receiver, Integration: id}]
			r := integrationRow{
				Name: vb.integrationName(receiver, id), Receiver: clip(receiver), Sent: results.Sent, Failed: results.Failed,
				Last: model.AtMillis(results.LastSent).Time, Test: testURL(receiver, vb.running().PublicName(receiver, id)), MayTest: mayTest,
			}
			if !mayTest && access.SignedIn(access.Actor(ctx)) != "" {
				r.Test = ""
			}
			for i, n := range results.Hours {
				switch x := "M" + strconv.Itoa(6*i); {
				case n.Failed > 0:
					r.Bars.Failed += x + " 0h4.5v16h-4.5z"
				case n.Sent > 0:
					r.Bars.OK += x + " 5h4.5v11h-4.5z"
				default:
					r.Bars.Idle += x + " 5h4.5v11h-4.5z"
				}
			}
			rows = append(rows, r)
		}
	}
	slices.SortStableFunc(rows, func(x, y integrationRow) int { return cmp.Compare(y.Failed, x.Failed) })
	return rows
}

func (vb *viewBuilder) integrationName(receiver, id string) string {
	return why.IntegrationNameAmong(vb.running().Integrations[receiver], id)
}

func (vb *viewBuilder) testRow(test model.ReceiverTest, peers []model.Peer) historyRow {
	r := historyRow{
		At: test.At.Time(), Name: vb.integrationName(test.Receiver, test.Integration), Receiver: clip(test.Receiver),
		Title: "Test notification", Result: "delivered", Node: clip(model.SenderName(peers, test.Node)), Bad: !test.Passed,
	}
	switch {
	case !test.Passed:
		r.Result = strings.TrimSuffix("failed: "+clip(test.Error), ": ")
	case vb.ui.svc.IsShadow:
		r.Result = "would have notified"
	}
	return r
}

func (vb *viewBuilder) historyRow(d *model.Delivery, peers []model.Peer) historyRow {
	r := historyRow{
		At: d.At.Time(), Name: vb.integrationName(d.Key.Receiver, d.Key.Integration), Receiver: clip(d.Key.Receiver),
		ID: model.GroupID(d.Key.Routed()), Title: groupTitle(d.Key.Group), Message: why.MessageText(d),
		Result: "delivered", Took: fmt.Sprintf("%d ms", d.Took), Bad: d.Outcome != model.OutcomeSent,
		Node: clip(model.SenderName(peers, d.Node)), firstAt: d.FirstAt(),
	}
	if d.Note == model.ShadowNote {
		r.Result = "would have notified"
	} else if d.Degraded && d.Note != "" {
		r.Result += ". " + clip(d.Note)
	}
	switch d.Outcome {
	case model.OutcomeFailed:
		r.Result = clip(d.Error)
		if d.IsRetries() && d.Tries > 1 {
			r.Retries = int(d.Tries)
		}
	case model.OutcomeExpired:
		r.Result = "unknown: the sending node stopped"
	}
	return r
}
