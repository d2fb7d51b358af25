package nodeauth_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tocsin/cluster/nodeauth"
)

func TestKeysAreRandom(t *testing.T) {
	a, b := nodeauth.NewKey(), nodeauth.NewKey()
	if len(a.Secret) != 32 || a.ID == b.ID || bytes.Equal(a.Secret, b.Secret) {
		t.Errorf("got the keys %v and %v, want two different keys of 32 bytes", a, b)
	}
	if strings.Contains(hex.EncodeToString(a.Secret), a.ID) {
		t.Error("the ID is a part of the secret")
	}
}

// Three nodes adopt each step of a rotation one by one. Any two of them can communicate at all times.
func TestRotationKeepsNodesCompatible(t *testing.T) {
	first := credentialsOf("red")
	nodes, straggler := []*node{newMember(t, first), newMember(t, first), newMember(t, first)}, newMember(t, first)
	ring, ok := first.Ring.Rotate()
	if !ok || !ring.IsRotating() || ring.Using != first.Ring.Using || first.Ring.IsRotating() {
		t.Fatalf("Rotate() = %+v, %t; want a new ring with the old key still in use (original ring: %+v)", ring.Report(), ok, first.Ring.Report())
	}
	if _, ok := ring.Rotate(); ok {
		t.Error("a second rotation began during the first")
	}
	steps := uint64(0)
	for range 4 {
		for _, n := range nodes {
			var reports []nodeauth.Report
			for _, n := range nodes {
				reports = append(reports, n.Credentials().Ring.Report())
			}
			if ring, ok = ring.Advance(reports...); ok {
				steps++
			}
			if err := n.Adopt(nodeauth.Credentials{Cluster: "red", Ring: ring, Rev: first.Rev + 1 + steps}); err != nil {
				t.Fatal(err)
			}
			for _, peer := range nodes {
				if err := errors.Join(handshake(t, n, peer)); err != nil || !readsGossip(n, peer) || !readsGossip(peer, n) {
					t.Fatalf("nodes with the keys %+v and %+v cannot communicate (TLS: %v)", n.Credentials().Ring.Report(), peer.Credentials().Ring.Report(), err)
				}
			}
		}
	}
	if steps != 2 || ring.IsRotating() || ring.Using == first.Ring.Using || ring.Step() != "" {
		t.Errorf("after %d steps the ring is %+v, want 2 steps and only the new key", steps, ring.Report())
	}
	if _, err := handshake(t, straggler, nodes[0]); !errors.Is(err, nodeauth.ErrUnknownKey) || readsGossip(nodes[0], straggler) {
		t.Errorf("the old key: Verify() = %v, want ErrUnknownKey, and no gossip either", err)
	}
}

// readsGossip reports whether to can decrypt the gossip of from.
func readsGossip(to, from *node) bool {
	accepted, _ := to.GossipKeys()
	used, _ := from.GossipKeys()
	return slices.ContainsFunc(accepted, func(k []byte) bool { return bytes.Equal(k, used[0]) })
}

func TestRotationWaitsForAllNodes(t *testing.T) {
	behind := nodeauth.NewRing()
	accepting, _ := behind.Rotate()
	if got, ok := accepting.Advance(accepting.Report(), behind.Report()); ok || !strings.Contains(got.Step(), "accept the new key") {
		t.Error("advanced although a node does not accept the new key")
	}
	using, ok := accepting.Advance(accepting.Report(), accepting.Report())
	if !ok || using.Using == behind.Using || len(using.Keys) != 2 {
		t.Fatalf("ring = %+v, want both keys, with the new one in use", using.Report())
	}
	if got, ok := using.Advance(using.Report(), accepting.Report()); ok || !strings.Contains(got.Step(), "use the new key") {
		t.Error("dropped the old key, which a node still uses")
	}
}

func TestParseRing(t *testing.T) {
	want, _ := nodeauth.NewRing().Rotate()
	if got, err := nodeauth.ParseRing(want.Encode()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("ParseRing() = %+v, %v; want %+v", got, err, want)
	}
	for name, b := range map[string][]byte{
		"noise":                     []byte("noise"),
		"no keys":                   []byte("{}"),
		"the key in use is missing": nodeauth.Ring{Keys: want.Keys[1:], Using: want.Using}.Encode(),
		"no secret":                 nodeauth.Ring{Keys: []nodeauth.Key{{ID: "a"}}, Using: "a"}.Encode(),
	} {
		if _, err := nodeauth.ParseRing(b); !errors.Is(err, nodeauth.ErrMalformed) {
			t.Errorf("%s: ParseRing() = %v, want ErrMalformed", name, err)
		}
	}
}
