package ledgerview_test

import (
	"fmt"
	"slices"
	"testing"

	"tocsin/cluster/ledgerview"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func TestPollsSearchOnlyNewEntries(t *testing.T) {
	log := fsmtest.NewLog(t)
	log.Bootstrap(model.ClusterID("c"))
	h := ledgerview.NewHistory(log.Machine, func() []model.Overlay { return nil }, func() []model.Delivery { return nil })
	var count model.Millis
	add := func(receiver string, n int) {
		for range n {
			count++
			d := model.Delivery{Key: model.DeliveryKey{Group: fmt.Sprint(count), Receiver: receiver, Integration: "w"}, Node: "n1", At: count}
			log.MustApply(command.AddFailures{Deliveries: []model.Delivery{d}})
		}
	}
	check := func(step string, wantRows, maxSearched int) {
		t.Helper()
		searched := 0
		q := model.HistoryQuery{Receiver: "quiet", Integration: "w", Limit: 3, PublicName: func(_, name string) string { searched++; return name }}
		want, _ := h.Deliveries(q)
		q.IsPolled, searched = true, 0
		got, err := h.Deliveries(q)
		if err != nil || len(got) != wantRows || !slices.Equal(got, want) || searched > maxSearched {
			t.Errorf("%s: got %v, %v after searching %d entries; want %v after at most %d", step, got, err, searched, want, maxSearched)
		}
	}
	check("empty history", 0, 0)
	add("quiet", 2)
	add("busy", 50)
	check("first poll", 2, 52)
	check("nothing new", 2, 0)
	add("busy", 5)
	check("others' entries", 2, 5)
	add("quiet", 2)
	check("full page", 3, 2)
	log.MustApply(command.GC{HistoryMax: 10})
	check("old entries deleted", 2, 10)
}
