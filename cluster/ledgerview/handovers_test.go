package ledgerview_test

import (
	"slices"
	"testing"

	"tocsin/cluster/ledgerview"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// The last node that switches back has no quorum, and the first one may have no cluster.
func TestHandoversIncludeWhatTheLedgerLacks(t *testing.T) {
	firing := model.NewAlertSet(model.ImportedHash(1))
	overlay := func(group string, stamp model.Millis, must model.AlertSet) model.Overlay {
		return model.Overlay{Key: model.DeliveryKey{Group: group}, Origin: "a", Epoch: 1, Seq: 1, Stamp: stamp, Must: must}
	}
	own := []model.Overlay{overlay("open", 2000, firing), overlay("resolved", 3000, nil)}
	inherited := model.NewInherited()
	inherited.Sent[model.DeliveryKey{Group: "imported"}] = overlay("imported", 1000, firing)
	h := ledgerview.NewHistory(fsmtest.NewLog(t).Machine, func() []model.Overlay { return own }, nil)
	want := []model.Handover{
		{Group: "imported", At: model.AtMillis(1000), Open: true},
		{Group: "open", At: model.AtMillis(2000), Open: true},
		{Group: "resolved", At: model.AtMillis(3000)},
	}
	if got := h.Handovers(inherited); !slices.Equal(got, want) {
		t.Errorf("Handovers() = %v, want %v", got, want)
	}
}
