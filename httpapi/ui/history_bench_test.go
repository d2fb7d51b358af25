package ui_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ui"
)

// busyDay returns 15,000 runs that were notified and resolved in 20 hours. Every 50th was acknowledged.
func busyDay(changes *statelog.Log) (deliveries []model.Delivery, acks []*model.Ack) {
	for i := range 15_000 {
		start := now.Add(-22*time.Hour + time.Duration(i)*4800*time.Millisecond)
		end := start.Add(4 * time.Second)
		group := alert.NewLabels(map[string]string{"alertname": fmt.Sprint("Past", i%40), "cluster": fmt.Sprint("eu-", i%1000)})
		a := alert.FromLabels(group.With("severity", "critical", "instance", fmt.Sprint("host-", i%3000)))
		a.StartsAt = alert.Nanos(start)
		key := model.DeliveryKey{Receiver: "team", Integration: "webhook/1", Group: `{}/{severity="critical"}:` + group.String()}
		subject := dispatcher.NewSubject(group, []*alert.Alert{&a}, nil)
		deliveries = append(deliveries,
			model.Delivery{Seq: uint64(2*i + 1), Key: key, Outcome: model.OutcomeSent, At: model.MillisOf(start) + 1000, Firing: 1, Subject: subject},
			model.Delivery{Seq: uint64(2*i + 2), Key: key, Outcome: model.OutcomeSent, At: model.MillisOf(end), Resolved: 1, Ended: model.MillisOf(end)})
		changes.Add(statelog.Change{Kind: statelog.Received, At: start, StartsAt: start, Hash: a.Hash, Labels: a.Labels})
		changes.AddEnd(statelog.Resolved, end, &a)
		if at := model.MillisOf(start); i%50 == 0 {
			acks = append(acks, &model.Ack{By: "ann", At: at + 2000, Until: at + 3_600_000, Newest: at, Alerts: model.AlertSet{a.Hash}})
		}
	}
	slices.Reverse(deliveries)
	slices.Reverse(acks)
	return deliveries, acks
}

// BenchmarkHistory draws the History with 20,000 firing alerts and 30,000 past deliveries.
func BenchmarkHistory(b *testing.B) {
	n, clock := newLoadedNode(20_000, 800), func() time.Time { return now }
	changes, logger := statelog.New(clock, nil), slog.New(slog.DiscardHandler)
	deliveries, acks := busyDay(changes)
	past := history.NewReader(history.Options{
		Groups: n.Groups, Acks: func() []*model.Ack { return acks }, Changes: changes, Now: clock,
		Deliveries: func(q model.HistoryQuery) ([]model.Delivery, error) {
			rest := deliveries[sort.Search(len(deliveries), func(i int) bool { return q.Before == 0 || deliveries[i].Seq < q.Before }):]
			return rest[:min(len(rest), q.Limit)], nil
		},
	})
	status := func() model.Status { return n.status }
	u, err := ui.New(&backend.Services{
		Alerts: n.store, History: past, Dispatcher: n, Versions: n, Status: status, Heartbeats: fakeHeartbeats{node: n}, Silences: silences.New(n, nil, 0, clock),
		Why: why.New(why.Options{Dispatcher: n, Acks: func(*alert.Alert, time.Time) []*model.Ack { return nil }, Status: status, Logger: logger, Now: clock}),
	}, n, "", logger, clock)
	if err != nil {
		b.Fatal(err)
	}
	e := echo.New()
	u.Register(access.NewRouter(e))
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e.ServeHTTP(w, r.WithContext(accesstest.WithRole(r.Context(), access.Viewer)))
	})
	get(h, "/history") // fills the reader's cache
	b.ReportAllocs()
	for b.Loop() {
		if w := get(h, "/history?hours=24"); w.Code != http.StatusOK {
			b.Fatalf("GET /history = %d %s", w.Code, w.Body)
		}
	}
}
