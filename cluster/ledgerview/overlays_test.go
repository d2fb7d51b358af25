package ledgerview_test

import (
	"slices"
	"testing"

	"tocsin/cluster/ledgerview"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

type ownOverlays struct {
	ledgerview.OverlayStore
	all []model.Overlay
}

func (o ownOverlays) Overlays(model.DeliveryKey) []model.Overlay { return o.all }

type partnerOverlay model.Overlay

func (p partnerOverlay) Overlay(model.DeliveryKey) (model.Overlay, bool) {
	return model.Overlay(p), true
}

func TestWithExternal(t *testing.T) {
	key := model.DeliveryKey{Receiver: "team"}
	own := ownOverlays{all: []model.Overlay{{Origin: "b", Stamp: 10}}}
	for name, c := range map[string]struct {
		inheritedAt model.Millis
		want        []model.NodeID
	}{
		"inherited notification is the latest": {20, []model.NodeID{"a", "b", "c"}},
		"inherited notification is superseded": {5, []model.NodeID{"b", "c"}},
	} {
		inherited := &model.Inherited{Sent: map[model.DeliveryKey]model.Overlay{key: {Origin: "a", Stamp: c.inheritedAt}}}
		store := ledgerview.WithExternal(own, partnerOverlay{Origin: "c"}, func() *model.Inherited { return inherited }, fsmtest.NewLog(t).Machine.View)
		var got []model.NodeID
		for _, o := range store.Overlays(key) {
			got = append(got, o.Origin)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: origins = %v, want %v", name, got, c.want)
		}
	}
}
