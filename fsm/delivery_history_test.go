package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestHistory(t *testing.T) {
	r := newReplica(t)
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	for i := range 20 {
		o := model.Overlay{
			Key: model.DeliveryKey{Group: fmt.Sprint(i % 2), Receiver: fmt.Sprint(i % 3), Integration: "w"}, Origin: "n1", Epoch: 1, Seq: uint64(i + 1),
			Delivery: model.Delivery{ID: fmt.Sprint("d", i), Outcome: model.OutcomeSent, Error: strings.Repeat("é", 256), At: 7},
		}
		r.mustApply(model.Millis(i*10), command.MergeOverlay{Overlay: o})
	}
	seqs := func(q model.HistoryQuery) (out []uint64) {
		deliveries, err := r.History(q)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range deliveries {
			out = append(out, d.Seq)
		}
		return out
	}
	for _, f := range []struct {
		name string
		q    model.HistoryQuery
		want []uint64
	}{
		{"newest first", model.HistoryQuery{Limit: 3}, []uint64{20, 19, 18}},
		{"next page", model.HistoryQuery{Limit: 2, Before: 18}, []uint64{17, 16}},
		{"by group", model.HistoryQuery{Limit: 2, Group: "0"}, []uint64{19, 17}},
		{"by group and receiver", model.HistoryQuery{Group: "1", Receiver: "2"}, []uint64{18, 12, 6}},
		{"by unknown integration", model.HistoryQuery{Integration: "x"}, nil},
		{"by unknown node", model.HistoryQuery{Node: "n2"}, nil},
		{"outcome failed", model.HistoryQuery{Outcome: model.OutcomeFailed}, nil},
		{"outcome sent, by node and integration", model.HistoryQuery{Outcome: model.OutcomeSent, Node: "n1", Integration: "w", Limit: 1}, []uint64{20}},
	} {
		if got := seqs(f.q); !slices.Equal(got, f.want) {
			t.Errorf("%s: got entries %v, want %v", f.name, got, f.want)
		}
	}
	deliveries, err := r.History(model.HistoryQuery{Limit: 1})
	if err != nil || !deliveries[0].Degraded || deliveries[0].Stamp != 190 || deliveries[0].At != 7 || deliveries[0].Node != "n1" {
		t.Errorf("newest entry = %+v, %v; want a degraded delivery by n1 with Stamp 190 and At 7", deliveries, err)
	}
	r.mustApply(1, command.GC{HistoryBefore: 50})
	if got := seqs(model.HistoryQuery{}); len(got) != 15 || got[14] != 6 {
		t.Errorf("entries after GC by age = %v, want 20 down to 6", got)
	}
	r.mustApply(1, command.GC{HistoryMax: 4})
	if got := seqs(model.HistoryQuery{}); !slices.Equal(got, []uint64{20, 19, 18, 17}) {
		t.Errorf("entries after GC by count = %v, want 20 down to 17", got)
	}
	r.mustApply(1, command.GC{HistoryBefore: 9999})
	// An overlay without an outcome, as it is saved before sending, adds no history entry.
	r.mustApply(500, command.MergeOverlay{Overlay: model.Overlay{Key: testKey, Origin: "n1", Epoch: 2, Seq: 1}})
	r.mustApply(500, command.MergeOverlay{Overlay: model.Overlay{
		Key: testKey, Origin: "n1", Epoch: 2, Seq: 2, Delivery: model.Delivery{Outcome: model.OutcomeSent},
	}})
	if got := seqs(model.HistoryQuery{}); !slices.Equal(got, []uint64{21}) {
		t.Errorf("entries after emptying the history and adding one = %v, want [21]", got)
	}
}
