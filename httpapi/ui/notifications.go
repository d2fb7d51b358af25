package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// notificationsBody holds the data for notifications.html.
type notificationsBody struct {
	Failing      []failure
	Integrations []integrationRow
	Rows         []historyRow
	// Outcome and Receiver filter the history.
	Outcome, Receiver string
	// HasNodes is set if the cluster has several nodes.
	HasNodes bool
	// Uncounted is set while notifications that were sent without a quorum are missing from the counts.
	Uncounted bool
	// Older is the URL of the next page of the history, or empty.
	Older string
}

// failure describes an integration whose notifications are failing.
type failure struct {
	Name string
	// Node and Error describe the last failed attempt. Node is empty if the cluster has only one.
	Node, Error string
	Groups      []failedGroup
	// More counts the groups that are not listed, and MoreURL leads to them.
	More    int
	MoreURL string
	Next    time.Time
}

// failedGroup is a group whose notification is waiting for a retry. Reached lists the group's other
// integrations that did receive it.
type failedGroup struct{ ID, Title, Reached string }

type integrationRow struct {
	Name, Receiver string
	None           bool
	Sent, Failed   int
	Last           time.Time
	Hours          []hourBar
	// Test is the URL of the form that tests the integration. MayTest is set if the caller may use it.
	Test    string
	MayTest bool
}

// hourBar is one bar in the chart of the last day. Class is "ok", "no" or empty.
type hourBar struct {
	X     int
	Class string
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
}

// Limits of the notifications view.
const (
	historyRows = 50
	maxGroups   = 5
)

func (u *UI) getNotifications(c echo.Context) error { return u.showNotifications(c, 0, nil) }

func (u *UI) showNotifications(c echo.Context, status int, t *toast) error {
	vb := u.newBuilder(c.Request().Context())
	cluster := u.svc.Status()
	peers := cluster.Peers
	b := notificationsBody{Outcome: c.QueryParam("outcome"), Receiver: c.QueryParam("receiver"), HasNodes: len(peers) > 1, Uncounted: cluster.Node.PendingOverlays > 0}
	q := model.HistoryQuery{NoPings: true, Limit: historyRows, Receiver: b.Receiver}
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
	for i := range rows {
		b.Rows = append(b.Rows, vb.historyRow(&rows[i], peers))
	}
	// A test belongs on the page whose deliveries span its time.
	var from, until model.Millis
	if n, err := strconv.ParseInt(c.QueryParam("until"), 10, 64); err == nil {
		until = model.Millis(n)
	}
	if len(rows) == historyRows && rows[len(rows)-1].Seq > 1 {
		last := &rows[len(rows)-1]
		from = last.At
		b.Older = buildURL("notifications", "outcome", b.Outcome, "receiver", q.Receiver,
			"before", strconv.FormatUint(last.Seq, 10), "until", strconv.FormatInt(int64(from), 10)) + "#h"
	}
	for _, test := range day.Tests {
		isSelected := (q.Receiver == "" || q.Receiver == test.Receiver) && (q.Outcome == 0 || !test.Passed)
		if isSelected && test.At >= from && (q.Before == 0 || test.At < until) {
			b.insertRow(vb.testRow(test, peers))
		}
	}
	return u.show(c, "notifications", frame{Status: status, Title: "Notifications", Tab: "Notifications", Live: true, Toast: t, Body: b})
}

// insertRow adds r to the history, before the first older row.
func (b *notificationsBody) insertRow(r historyRow) {
	i := slices.IndexFunc(b.Rows, func(other historyRow) bool { return !other.At.After(r.At) })
	if i < 0 {
		i = len(b.Rows)
	}
	b.Rows = slices.Insert(b.Rows, i, r)
}

// failing returns the integrations that have notifications waiting for a retry.
func (vb *viewBuilder) failing(day tally.Day, peers []model.Peer) []failure {
	hasRetry := make(map[string]bool)
	for e := range vb.ui.svc.Ledger.Entries() {
		if e.Attempt > 0 {
			hasRetry[model.GroupID(e.Key.Routed())] = true
		}
	}
	failures := make(map[tally.Key]*failure)
	for i := range vb.groups {
		v := &vb.groups[i]
		if !hasRetry[model.GroupID(v.Receiver, v.LedgerKey)] {
			continue
		}
		all := vb.ui.svc.Dispatcher.Outlook(v)
		names := why.IntegrationNames(all)
		for j := range all {
			if all[j].Failures > 0 && !all[j].Next.IsZero() {
				vb.addFailure(failures, v, all, names, j)
			}
		}
	}
	out := make([]failure, 0, len(failures))
	byName := func(a, b tally.Key) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(vb.integrationName(a.Receiver, a.Integration), vb.integrationName(b.Receiver, b.Integration)))
	}
	for _, key := range slices.SortedFunc(maps.Keys(failures), byName) {
		f, last := failures[key], day.Integrations[key].Failure
		f.Node, f.Error = clip(model.SenderName(peers, last.Node)), clip(last.Error)
		out = append(out, *f)
	}
	return out
}

// addFailure records that the i-th integration of a group is failing.
func (vb *viewBuilder) addFailure(failures map[tally.Key]*failure, v *dispatcher.GroupView, all []dispatcher.Outlook, names []string, i int) {
	o := &all[i]
	receiver, name := v.Receiver, names[i]+" of "+v.Receiver
	if o.Rotation != "" {
		receiver, name = o.Key.Receiver, names[i]
	}
	key := tally.Key{Receiver: receiver, Integration: o.Integration}
	f := failures[key]
	if f == nil {
		f = &failure{Name: clip(name), Next: o.Next, MoreURL: buildURL("./", "receiver", receiver)}
		failures[key] = f
	}
	if o.Next.Before(f.Next) {
		f.Next = o.Next
	}
	if len(f.Groups) == maxGroups {
		f.More++
		return
	}
	var notified []string
	for j := range all {
		if all[j].Notified {
			notified = append(notified, names[j])
		}
	}
	g := why.NewGroup(v)
	f.Groups = append(f.Groups, failedGroup{g.ID(), describeAlerts(plainAlerts(shownAlerts([]*why.Group{&g}))), strings.Join(notified, ", ")})
}

// Waiting returns the number of notifications that are waiting for a retry.
func (f *failure) Waiting() int { return len(f.Groups) + f.More }

// integrationRows returns the table of integrations, the ones with the most failures first.
func (vb *viewBuilder) integrationRows(ctx context.Context, day tally.Day) (rows []integrationRow) {
	running := vb.running().Integrations
	for _, receiver := range slices.Sorted(maps.Keys(running)) {
		if len(running[receiver]) == 0 {
			rows = append(rows, integrationRow{None: true, Receiver: clip(receiver)})
		}
		mayTest := access.MayCall(ctx, receiverTestPolicy) && vb.mayTest(receiver)
		for _, id := range running[receiver] {
			results := day.Integrations[tally.Key{Receiver: receiver, Integration: id}]
			r := integrationRow{
				Name: vb.integrationName(receiver, id), Receiver: clip(receiver), Sent: results.Sent, Failed: results.Failed,
				Last: model.AtMillis(results.LastSent).Time, Test: testURL(receiver, vb.running().PublicName(receiver, id)), MayTest: mayTest,
			}
			for i, n := range results.Hours {
				r.Hours = append(r.Hours, hourBar{X: 6 * i, Class: hourClass(n)})
			}
			rows = append(rows, r)
		}
	}
	slices.SortStableFunc(rows, func(x, y integrationRow) int { return cmp.Compare(y.Failed, x.Failed) })
	return rows
}

func hourClass(n tally.Counts) string {
	switch {
	case n.Failed > 0:
		return "no"
	case n.Sent > 0:
		return "ok"
	default:
		return ""
	}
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
		r.Result = "failed"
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
		Node: clip(model.SenderName(peers, d.Node)),
	}
	if d.Note == model.ShadowNote {
		r.Result = "would have notified"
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
