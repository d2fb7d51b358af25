package gossip_test

import (
	"strings"
	"testing"

	"tocsin/cluster/gossip"
)

// A node with a long name omits its incarnation instead of failing to gossip.
func TestOversizedMetaOmitsIncarnation(t *testing.T) {
	for name, want := range map[string]string{"am1": strings.Repeat("l", 49), strings.Repeat("n", 470): ""} {
		b, err := gossip.Meta{ID: "a", Name: name, Incarnation: strings.Repeat("l", 49)}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if m, err := gossip.DecodeMeta(b); err != nil || m.Name != name || m.Incarnation != want {
			t.Errorf("name of %d bytes: decoded a name of %d bytes, incarnation %q, error %v; want incarnation %q", len(name), len(m.Name), m.Incarnation, err, want)
		}
	}
}
