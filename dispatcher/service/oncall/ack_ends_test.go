package oncall_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
)

// fullOnce refuses the first write.
type fullOnce struct {
	oncall.RecordWriter
	refused bool
}

func (w *fullOnce) PutRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error {
	if !w.refused {
		w.refused = true
		return model.ErrConflict
	}
	return w.RecordWriter.PutRecord(ctx, actor, r, note)
}

// I22: ends share one record, which outlasts a failed write. It leaves the other alerts acknowledged.
func TestAckEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, logger := newNode(t), slog.New(slog.DiscardHandler)
		index := ack.NewIndex(n.Store.AckView, logger)
		ends := oncall.NewAckEnds(index, &fullOnce{RecordWriter: n.Store}, logger)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { _ = ends.Run(ctx) })
		defer wg.Wait()
		defer cancel()

		var alerts []*alert.Alert
		for _, name := range []string{"Ended", "EndedToo", "EndedBefore", "Firing"} {
			a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name}))
			a.StartsAt, a.EndsAt = alert.Nanos(time.Now()), alert.Nanos(time.Now().Add(time.Hour))
			alerts = append(alerts, &a)
		}
		x, err := n.acks.Add(ctx, ann, "ann", "", alerts, 0)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			ends.Add(alerts[0].Hash, x.At+1)
			ends.Add(alerts[1].Hash, x.At+1)
			ends.Add(alerts[2].Hash, x.At-1)
			time.Sleep(time.Minute)
		}
		for i, a := range alerts {
			if got, want := len(index.Of(a, time.Now())) > 0, i >= 2; got != want {
				t.Errorf("%s: acknowledged = %t, want %t", a.Name(), got, want)
			}
		}
		if stored := n.Log.Machine.View().RecordCount(model.RecordAck); stored != 2 || len(index.All()) != 1 {
			t.Errorf("%d records are stored and %d listed, want 2 and 1", stored, len(index.All()))
		}
	})
}
