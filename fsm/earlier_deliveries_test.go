package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Each notification that a node sent without a quorum is in the history exactly once, however many
// of its overlays were merged.
func TestEarlierDeliveriesAreInTheHistory(t *testing.T) {
	r := newReplica(t)
	delivery := func(epoch, seq uint64) model.EarlierDelivery {
		return model.EarlierDelivery{Epoch: epoch, Seq: seq, Delivery: model.Delivery{ID: fmt.Sprint(epoch, ".", seq), Outcome: model.OutcomeSent}}
	}
	merge := func(last model.EarlierDelivery, earlier ...model.EarlierDelivery) {
		r.mustApply(0, command.MergeOverlay{Overlay: model.Overlay{
			Key: testKey, Origin: "n3", Epoch: last.Epoch, Seq: last.Seq, Must: alerts("a"), Delivery: last.Delivery, Earlier: earlier,
		}})
	}
	merge(delivery(1, 4), delivery(1, 2))
	merge(delivery(2, 3), delivery(1, 2), delivery(1, 4), delivery(1, 6), delivery(2, 1))
	merge(delivery(2, 2), delivery(2, 1)) // arrives late
	deliveries, err := r.History(model.HistoryQuery{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range deliveries {
		if d.Key != testKey || d.Node != "n3" || !d.Degraded {
			t.Errorf("history entry = %+v, want a degraded delivery by n3 for the test's key", d)
		}
		got = append(got, d.ID)
	}
	if want := "2.3 2.1 1.6 1.4 1.2"; strings.Join(got, " ") != want {
		t.Errorf("the history has %s, want %s", strings.Join(got, " "), want)
	}
}
