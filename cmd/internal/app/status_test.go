package app_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The status names a mistyped peer even if the node found its cluster through the other peers.
func TestStatusNamesAMistypedPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabOf(t, 3, func(n *labNode) {
			if n.ip == "10.0.0.1" {
				n.opts.Settings.Cluster.Peers = append(n.opts.Settings.Cluster.Peers, "nod2:9094")
			}
		})
		status := func(n *labNode) string { return n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String() }
		within(t, 30*time.Second, "the status names the peer", func() bool {
			return strings.Contains(status(l.nodes[0]), "--cluster.peer: nod2:9094 does not resolve")
		})
		if other := status(l.nodes[1]); strings.Contains(other, "warnings") {
			t.Errorf("a node whose peers are right is warned: %s", other)
		}
	})
}
