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
	r.ok(1, command.PutNode{Node: model.Node{ID: "n1"}})
	for i := range 20 {
		o := model.Overlay{
			Key: model.DeliveryKey{Group: fmt.Sprint(i % 2), Receiver: fmt.Sprint(i % 3), Integration: "w"}, Origin: "n1", Epoch: 1, Seq: uint64(i + 1),
			Delivery: model.Delivery{ID: fmt.Sprint("d", i), Outcome: model.OutcomeSent, Error: strings.Repeat("é", 256), At: 7},
		}
		r.ok(model.Millis(i*10), command.MergeOverlay{Overlay: o})
	}
	seqs := func(q model.HistoryQuery) (out []uint64) {
		rows, err := r.History(q)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range rows {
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
		{"the next page", model.HistoryQuery{Limit: 2, Before: 18}, []uint64{17, 16}},
		{"of a group", model.HistoryQuery{Limit: 2, Group: "0"}, []uint64{19, 17}},
		{"of a group and a receiver", model.HistoryQuery{Group: "1", Receiver: "2"}, []uint64{18, 12, 6}},
		{"of an integration that is not there", model.HistoryQuery{Integration: "x"}, nil},
		{"of a node", model.HistoryQuery{Node: "n2"}, nil},
		{"that failed", model.HistoryQuery{Outcome: model.OutcomeFailed}, nil},
		{"that was sent", model.HistoryQuery{Outcome: model.OutcomeSent, Node: "n1", Integration: "w", Limit: 1}, []uint64{20}},
	} {
		if got := seqs(f.q); !slices.Equal(got, f.want) {
			t.Errorf("rows %s are %v, want %v", f.name, got, f.want)
		}
	}
	rows, err := r.History(model.HistoryQuery{Limit: 1})
	if err != nil || !rows[0].Degraded || rows[0].Stamp != 190 || rows[0].At != 7 || rows[0].Node != "n1" {
		t.Errorf("the last row is %+v, %v", rows, err)
	}
	r.ok(1, command.GC{HistoryBefore: 50})
	if got := seqs(model.HistoryQuery{}); len(got) != 15 || got[14] != 6 {
		t.Errorf("after dropping the old: %v", got)
	}
	r.ok(1, command.GC{HistoryMax: 4})
	if got := seqs(model.HistoryQuery{}); !slices.Equal(got, []uint64{20, 19, 18, 17}) {
		t.Errorf("after dropping all but four: %v", got)
	}
	r.ok(1, command.GC{HistoryBefore: 9999})
	// An overlay that was saved before its send adds no history entry.
	r.ok(500, command.MergeOverlay{Overlay: model.Overlay{Key: theKey, Origin: "n1", Epoch: 2, Seq: 1}})
	r.ok(500, command.MergeOverlay{Overlay: model.Overlay{
		Key: theKey, Origin: "n1", Epoch: 2, Seq: 2, Delivery: model.Delivery{Outcome: model.OutcomeSent},
	}})
	if got := seqs(model.HistoryQuery{}); !slices.Equal(got, []uint64{21}) {
		t.Errorf("a number was used twice: %v", got)
	}
}
