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
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// notificationsBody holds the data for notifications.html.
type notificationsBody struct {
	Failing      []failure
	Integrations []integrationRow
	Rows         []historyRow
	Outcome      string
	// HasNodes is set if the cluster has several nodes.
	HasNodes bool
	// Counted is the number of notifications that the integrations table is based on. Truncated is set
	// if older notifications were left out.
	Counted   int
	Truncated bool
	// Older is the URL of the next page of the history, or empty.
	Older string
}

// failure describes an integration whose notifications are failing.
type failure struct {
	Name string
	// Node and Error describe the last failed attempt. Node is empty if the cluster has only one.
	Node, Error string
	Groups      []failedGroup
	More        int
	Next        time.Time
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
	// Test is the URL of the form that tests the integration. It is empty if the caller may not.
	Test string
}

// hourBar is one bar in the chart of the last day. Class is "ok", "no" or empty.
type hourBar struct {
	X     int
	Class string
}

type historyRow struct {
	At                        time.Time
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
	// countedRows limits the number of history entries that the integrations table is based on.
	countedRows = 1000
	// countedPings is more than a day of one ping a minute.
	countedPings = 1500
	maxGroups    = 5
)

func (u *UI) getNotifications(c echo.Context) error { return u.showNotifications(c, 0, nil) }

func (u *UI) showNotifications(c echo.Context, status int, t *toast) error {
	vb := u.newBuilder(c.Request().Context())
	peers := u.svc.Status().Peers
	b := notificationsBody{Outcome: c.QueryParam("outcome"), HasNodes: len(peers) > 1}
	q := model.HistoryQuery{NoPings: true, Limit: historyRows, Receiver: c.QueryParam("receiver")}
	q.Before, _ = strconv.ParseUint(c.QueryParam("before"), 10, 64)
	if b.Outcome == "failed" {
		q.Outcome = model.OutcomeFailed
	}
	rows, err := u.svc.Ledger.Deliveries(q)
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	counted, err := u.svc.Ledger.Deliveries(model.HistoryQuery{NoPings: true, Limit: countedRows})
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	b.Truncated = len(counted) == countedRows
	isSent := func(d model.Delivery) bool { return d.Outcome == model.OutcomeSent }
	if failed := slices.DeleteFunc(slices.Clone(counted), isSent); b.Truncated && len(failed) > 0 {
		// Failures must not crowd out the integrations that work.
		sent, err := u.svc.Ledger.Deliveries(model.HistoryQuery{NoPings: true, Outcome: model.OutcomeSent, Limit: countedRows})
		if err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
		counted = slices.Concat(failed, sent)
	}
	// Pings are read separately, so that they do not crowd out the other notifications.
	if len(u.svc.Heartbeats.List().Pings) > 0 {
		pings, err := u.svc.Ledger.Deliveries(model.HistoryQuery{Group: model.PingGroup, Outcome: model.OutcomeSent, Limit: countedPings})
		if err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
		b.Truncated = b.Truncated || len(pings) == countedPings && vb.now.Sub(pings[len(pings)-1].At.Time()) < 24*time.Hour
		counted = append(counted, pings...)
	}
	b.Failing = vb.failing(peers)
	b.countIntegrations(c.Request().Context(), vb, counted)
	for i := range rows {
		b.Rows = append(b.Rows, vb.historyRow(&rows[i], peers))
	}
	if len(rows) == historyRows && rows[len(rows)-1].Seq > 1 {
		b.Older = buildURL("notifications", "outcome", b.Outcome, "receiver", q.Receiver, "before", strconv.FormatUint(rows[len(rows)-1].Seq, 10))
	}
	return u.show(c, "notifications", frame{Status: status, Title: "Notifications", Tab: "Notifications", Live: true, Toast: t, Body: b})
}

// failing returns the integrations that have notifications waiting for a retry.
func (vb *viewBuilder) failing(peers []model.Peer) []failure {
	hasRetry := make(map[string]bool)
	for e := range vb.ui.svc.Ledger.Entries() {
		if e.Attempt > 0 {
			hasRetry[model.GroupID(e.Key.Routed())] = true
		}
	}
	failures := make(map[string]*failure)
	for i := range vb.groups {
		v := &vb.groups[i]
		if !hasRetry[model.GroupID(v.Receiver, v.LedgerKey)] {
			continue
		}
		all := vb.ui.svc.Dispatcher.Outlook(v)
		names := why.IntegrationNames(all)
		for j := range all {
			if all[j].Failures > 0 && !all[j].Next.IsZero() {
				vb.addFailure(failures, v, all, names, j, peers)
			}
		}
	}
	out := make([]failure, 0, len(failures))
	for _, key := range slices.Sorted(maps.Keys(failures)) {
		out = append(out, *failures[key])
	}
	return out
}

// addFailure records that the i-th integration of a group is failing.
func (vb *viewBuilder) addFailure(failures map[string]*failure, v *dispatcher.GroupView, all []dispatcher.Outlook, names []string, i int, peers []model.Peer) {
	o := &all[i]
	receiver, name := v.Receiver, names[i]+" of "+v.Receiver
	if o.Rotation != "" {
		receiver, name = o.Key.Receiver, names[i]
	}
	key := receiver + "\xff" + o.Integration
	f := failures[key]
	if f == nil {
		f = &failure{Name: clip(name), Next: o.Next}
		if rows, err := vb.ui.svc.Ledger.Deliveries(model.HistoryQuery{Receiver: receiver, Integration: o.Integration, Outcome: model.OutcomeFailed, Limit: 1}); err == nil && len(rows) > 0 {
			f.Node, f.Error = clip(model.SenderName(peers, rows[0].Node)), clip(rows[0].Error)
		}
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

// countIntegrations fills the integrations table from the notifications of the last day.
func (b *notificationsBody) countIntegrations(ctx context.Context, vb *viewBuilder, rows []model.Delivery) {
	type integrationKey struct{ receiver, integration string }
	rowByKey := make(map[integrationKey]*integrationRow)
	running := vb.ui.svc.Dispatcher.RunningConfig().Integrations
	for _, receiver := range slices.Sorted(maps.Keys(running)) {
		for _, id := range running[receiver] {
			r := newIntegrationRow(why.IntegrationName(id), receiver)
			if access.MayCall(ctx, receiverTestPolicy) && access.CheckReceiverTest(ctx, receiver) == nil {
				r.Test = testURL(receiver, id)
			}
			rowByKey[integrationKey{receiver, id}] = r
		}
	}
	for i := range rows {
		d := &rows[i]
		r, ago := rowByKey[integrationKey{d.Key.Receiver, d.Key.Integration}], vb.now.Sub(d.At.Time())
		if r == nil || ago < 0 || ago >= 24*time.Hour {
			continue
		}
		b.Counted++
		if d.Outcome == model.OutcomeSent {
			bar := &r.Hours[23-int(ago.Hours())]
			r.Sent++
			r.Last = model.MaxTime(r.Last, d.At.Time())
			bar.Class = cmp.Or(bar.Class, "ok")
			continue
		}
		r.Failed += d.TriesSince(model.MillisOf(vb.now.Add(-24 * time.Hour)))
		firstAgo := vb.now.Sub(d.FirstAt().Time())
		for hour := int(ago.Hours()); hour <= min(23, int(firstAgo.Hours())); hour++ {
			r.Hours[23-hour].Class = "no"
		}
	}
	for _, r := range rowByKey {
		b.Integrations = append(b.Integrations, *r)
	}
	for receiver, ids := range running {
		if len(ids) == 0 {
			b.Integrations = append(b.Integrations, integrationRow{None: true, Receiver: clip(receiver)})
		}
	}
	slices.SortFunc(b.Integrations, func(x, y integrationRow) int {
		return cmp.Or(cmp.Compare(y.Failed, x.Failed), cmp.Compare(x.Receiver, y.Receiver), cmp.Compare(x.Name, y.Name), cmp.Compare(x.Test, y.Test))
	})
}

func newIntegrationRow(name, receiver string) *integrationRow {
	r := &integrationRow{Name: name, Receiver: clip(receiver), Hours: make([]hourBar, 24)}
	for i := range r.Hours {
		r.Hours[i].X = 6 * i
	}
	return r
}

func (vb *viewBuilder) historyRow(d *model.Delivery, peers []model.Peer) historyRow {
	r := historyRow{
		At: d.At.Time(), Name: why.IntegrationName(d.Key.Integration), Receiver: clip(d.Key.Receiver),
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
