package store_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/model"
	"tocsin/store"
)

// A query must select the same entries from their encoding as from their decoded form.
func TestFindDeliveries(t *testing.T) {
	state, err := store.OpenState(filepath.Join(t.TempDir(), "state.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	const start, minute = 1_800_000_000_000, 60_000
	var all []*model.Delivery
	for i := range 300 {
		d := &model.Delivery{
			Seq: uint64(300 - i), ID: strings.Repeat("d", i), Node: model.NodeID(fmt.Sprint("n", i%3)), Outcome: model.Outcome(1 + i%4), Took: int64(-i),
			Key: model.DeliveryKey{Group: strings.Repeat("g", i%5*100), Receiver: fmt.Sprint("r", i%7), Integration: fmt.Sprint("w", i%2)},
			At:  model.Millis(start - i*minute), Stamp: model.Millis(start - i*minute), Token: model.Token{byte(i)}, Degraded: i%2 == 0,
		}
		if i%11 == 0 {
			d.RetriedSince, d.Escalation = d.At-1, &model.Escalation{From: "r1"}
			d.Subject = &model.Subject{Title: "Down", Alerts: []model.SubjectAlert{{Hash: 1 << 60}, {Hash: 7}}}
		}
		all = append(all, d)
		if err := state.Update(func(tx *store.Tx) error { return tx.PutDelivery(d) }); err != nil {
			t.Fatal(err)
		}
	}
	for _, q := range []model.HistoryQuery{
		{},
		{Complete: true, NoRetries: true},
		{Group: strings.Repeat("g", 300)},
		{Receiver: "r3", Integration: "w1"},
		{Node: "n2", Outcome: model.OutcomeFailed},
		{Since: start - 100*minute},
		{After: 20, Before: 290},
		{Keep: func(k model.DeliveryKey) bool { return k.Group == "" }},
	} {
		var got, want []uint64
		for _, d := range all {
			if q.Matches(d) && d.Seq > q.After && (q.Before == 0 || d.Seq < q.Before) {
				want = append(want, d.Seq)
			}
		}
		err := state.View(func(tx *store.Tx) error {
			for d, err := range tx.FindDeliveries(&q) {
				if err != nil {
					return err
				}
				got = append(got, d.Seq)
			}
			return nil
		})
		if err != nil || len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, %v; want %v", q, got, err, want)
		}
	}
}
