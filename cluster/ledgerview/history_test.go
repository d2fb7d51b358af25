package ledgerview_test

import (
	"testing"

	"tocsin/cluster/ledgerview"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func TestUnmergedDeliveriesAreOnTheFirstPageOnly(t *testing.T) {
	sent, inFlight := model.Overlay{Delivery: model.Delivery{Outcome: model.OutcomeSent}}, model.Overlay{}
	h := ledgerview.NewHistory(fsmtest.NewLog(t).Machine, func() []model.Overlay { return []model.Overlay{inFlight, sent} })
	if got, err := h.Deliveries(model.HistoryQuery{Limit: 10}); err != nil || len(got) != 1 || !got[0].Degraded {
		t.Errorf("first page: %+v, %v; want one degraded delivery", got, err)
	}
	if got, err := h.Deliveries(model.HistoryQuery{Limit: 10, Before: 5}); err != nil || len(got) != 0 {
		t.Errorf("second page: %+v, %v; want none", got, err)
	}
}
