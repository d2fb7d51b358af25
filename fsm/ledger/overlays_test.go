package ledger_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Nodes that gossip take turns to send, each with a ledger that may lag. Every node, and the ledger after a merge in any
// order, must know exactly what the receiver knows.
func TestNodesThatGossipLeaveNoDoubt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		current := model.Entry{Key: testKey, Rev: 7, Must: alerts("a")}
		lagging := model.Entry{Key: testKey, Rev: 2, Resolved: alerts("a")}
		want, base := current, current
		var overlays []model.Overlay
		for seq := range rapid.Uint64Range(1, 6).Draw(t, "messages") {
			sender := rapid.SampledFrom([]model.NodeID{"n1", "n2", "n3"}).Draw(t, "sender")
			if sender == "n1" && len(overlays) > 0 {
				base = lagging
			}
			firing, resolved := drawMessage(t)
			want = ledger.Delivered(want, firing, resolved)
			o := overlayOf(sender, base.Rev, &want)
			o.Seq, base = seq+1, current
			if i := slices.IndexFunc(overlays, func(own model.Overlay) bool { return own.Origin == sender }); i >= 0 {
				o.BaseRev = max(o.BaseRev, overlays[i].BaseRev)
				overlays = slices.Delete(overlays, i, i+1)
			}
			for _, peers := range overlays {
				o.Includes = append(o.Includes, peers.Mark())
			}
			overlays = append(overlays, o)
		}
		overlays = rapid.Permutation(overlays).Draw(t, "order")
		merged := current
		for _, o := range rapid.Permutation(ledger.ToMerge(overlays, overlays[:1])).Draw(t, "order of merges") {
			merged, _ = ledger.Merge(merged, o, 0)
		}
		for name, got := range map[string]model.Entry{
			"a current node": ledger.WithOverlays(current, overlays), "a lagging node": ledger.WithOverlays(lagging, overlays), "the ledger": merged,
		} {
			if !got.Must.Equal(want.Must) || !got.Maybe.Equal(want.Maybe) {
				t.Fatalf("%s has must %q and maybe %q, want %q and %q", name, letters(got.Must), letters(got.Maybe), letters(want.Must), letters(want.Maybe))
			}
		}
		if len(merged.Merged) != len(overlays) {
			t.Fatalf("%d overlays are merged, want all %d", len(merged.Merged), len(overlays))
		}
	})
}

// A peer's later base says nothing about an overlay that is not merged yet.
func TestPeerWithLaterBaseSupersedesNoOverlay(t *testing.T) {
	lagging := model.Entry{Rev: 2}
	own, peers := overlayOf("n1", 2, &model.Entry{Must: alerts("a")}), overlayOf("n2", 6, &model.Entry{Resolved: alerts("a")})
	for _, overlays := range [][]model.Overlay{{own, peers}, {peers, own}} {
		if e := ledger.WithOverlays(lagging, overlays); len(e.Must) > 0 || !e.Maybe.Equal(alerts("a")) {
			t.Errorf("%s first: must %q and maybe %q, want a in doubt", overlays[0].Origin, letters(e.Must), letters(e.Maybe))
		}
	}
}

func TestOtherBranchesAreNotMergedEarly(t *testing.T) {
	own, peers := overlayOf("n1", 2, &model.Entry{Must: alerts("a")}), overlayOf("n2", 2, &model.Entry{Must: alerts("b")})
	if got := ledger.ToMerge([]model.Overlay{own, peers}, []model.Overlay{own}); len(got) != 1 || got[0].Origin != "n1" {
		t.Errorf("ToMerge() = %+v, want only the overlay of n1", got)
	}
}
