package gossip_test

import (
	"strings"
	"testing"

	"tocsin/cluster/gossip"
)

// TestLineThatDoesNotFit: a node with long names gossips without its generation rather than
// not at all.
func TestLineThatDoesNotFit(t *testing.T) {
	for name, want := range map[string]string{"am1": strings.Repeat("l", 49), strings.Repeat("n", 470): ""} {
		b, err := gossip.Meta{ID: "a", Name: name, Incarnation: strings.Repeat("l", 49)}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if m, err := gossip.DecodeMeta(b); err != nil || m.Name != name || m.Incarnation != want {
			t.Errorf("a name of %d bytes comes back as one of %d, with the generation %q, %v", len(name), len(m.Name), m.Incarnation, err)
		}
	}
}
