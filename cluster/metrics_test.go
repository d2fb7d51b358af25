package cluster_test

import (
	"testing"

	"tocsin/cluster"
)

func TestMetrics(t *testing.T) {
	inBubble(t, func(h *harness) {
		reg := newRegistry()
		n := h.start(1, func(o *cluster.Options) { o.Registerer = reg })
		<-n.Ready()
		n.putSilence("x")
		got := gather(t, reg)
		for name, want := range map[string]float64{
			"alertmanager_cluster_enabled": 1, "alertmanager_cluster_members": 1, "alertmanager_cluster_failed_peers": 0,
			"alertmanager_peer_position": 0, "tocsin_raft_leader": 1, "tocsin_raft_quorum": 1, "tocsin_raft_voters": 1,
			"tocsin_raft_storage_failed": 0, "tocsin_claims_live": 0, "tocsin_overlays_pending": 0,
		} {
			if v, ok := got[name]; !ok || v != want {
				h.Errorf("%s = %v (exported: %v), want %v", name, v, ok, want)
			}
		}
		n.stop()
		if remaining := gather(t, reg); len(remaining) != 0 {
			h.Errorf("metrics after the node stopped = %v, want none", remaining)
		}
	})
}
