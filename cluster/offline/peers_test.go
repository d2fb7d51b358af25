package offline_test

import (
	"bytes"
	"testing"

	"tocsin/fsm/wire"
)

// The third node may have missed the gossip, and is about to receive the overlay's alerts.
func TestSwapRelaysAKnownOverlayOnce(t *testing.T) {
	a, b := newNode(t, "a"), newNode(t, "b")
	o := a.send(t, 1, 1)
	b.Receive(wire.Encode(&o))
	b.Merge(a.Encode())
	if known, relayed := len(b.Overlays(o.Key)), len(b.peers.sent); known != 1 || relayed != 0 {
		t.Fatalf("after gossip, %d overlays are known and %d were relayed, want 1 and 0", known, relayed)
	}
	for swap := 1; swap <= 2; swap++ {
		b.HandleSwap(t.Context(), a.Encode())
		if sent := b.peers.sent; len(sent) != 1 || !bytes.Equal(sent[0], wire.Encode(&o)) {
			t.Fatalf("after swap %d, the relayed overlays are %x, want only %x", swap, sent, wire.Encode(&o))
		}
	}
}

func TestSwapReplacesOnlyAnOlderOverlay(t *testing.T) {
	a, b := newNode(t, "a"), newNode(t, "b")
	a.send(t, 1, 1)
	older := a.Encode()
	want := a.send(t, 1, 3)
	for _, bundle := range [][]byte{older, a.Encode(), older} {
		b.HandleSwap(t.Context(), bundle)
	}
	if got := b.Overlays(want.Key); len(got) != 1 || got[0].Seq != want.Seq {
		t.Errorf("Overlays() = %+v, want only number %d", got, want.Seq)
	}
	if got := len(b.peers.sent); got != 2 {
		t.Errorf("%d overlays were relayed, want 2", got)
	}
}

// Gossip reuses its buffer, and swaps pass on the bytes that were received.
func TestReceiveDoesNotRetainItsArgument(t *testing.T) {
	a, b := newNode(t, "a"), newNode(t, "b")
	o := a.send(t, 1, 1)
	packet := wire.Encode(&o)
	b.Receive(packet)
	clear(packet)
	if got, want := b.Encode(), a.Encode(); !bytes.Equal(got, want) {
		t.Errorf("Encode() = %x, want %x", got, want)
	}
}
