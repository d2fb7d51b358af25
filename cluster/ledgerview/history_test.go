package ledgerview_test

import (
	"testing"

	"tocsin/cluster/ledgerview"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func TestUnmergedDeliveriesAreOnTheFirstPageOnly(t *testing.T) {
	sent, inFlight := model.Overlay{Delivery: model.Delivery{Outcome: model.OutcomeSent}}, model.Overlay{}
	failures := func() []model.Delivery { return []model.Delivery{{Outcome: model.OutcomeFailed, At: 1}} }
	h := ledgerview.NewHistory(fsmtest.NewLog(t).Machine, func() []model.Overlay { return []model.Overlay{inFlight, sent} }, failures)
	if got, err := h.Deliveries(model.HistoryQuery{Limit: 10}); err != nil || len(got) != 2 || got[0].Outcome != model.OutcomeFailed || !got[1].Degraded {
		t.Errorf("first page: %+v, %v; want two degraded deliveries, the newer failure first", got, err)
	}
	if got, err := h.Deliveries(model.HistoryQuery{Limit: 10, Before: 5}); err != nil || len(got) != 0 {
		t.Errorf("second page: %+v, %v; want none", got, err)
	}
}
