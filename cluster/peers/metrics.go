package peers

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/clock"
)

// Metrics are those of the other nodes, for a registry.
func (ps *Peers) Metrics() []prometheus.Collector {
	gauge := func(name, help string, f func() int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(f()) })
	}
	return []prometheus.Collector{
		gauge("tocsin_raft_voters", "Voters of the cluster.", func() int { return len(ps.opts.Raft.Voters()) }),
		gauge("tocsin_raft_voters_reachable", "Voters that answer the leader; while there is none, those that are seen.", func() int {
			alive, _ := ps.countVoters()
			return ps.countFollowers(alive, ps.ListPeers())
		}),
		gauge("tocsin_cluster_rivals", "Reachable nodes that have this cluster's ID but belong to a second cluster.", func() int {
			return len(ps.splitClusterNodes())
		}),
		gauge("tocsin_cluster_left_behind", "1 if the cluster was recovered without this node, which takes no part in it any more.", func() int {
			if ps.IsLeftBehind() {
				return 1
			}
			return 0
		}),
		newLagMetrics(ps), newClockMetrics(ps.opts.Clock),
	}
}

// clockMetrics reports the clocks' skew, at each scrape.
type clockMetrics struct {
	clock                *clock.Clock
	peer, own, corrected *prometheus.Desc
}

func newClockMetrics(c *clock.Clock) *clockMetrics {
	return &clockMetrics{
		clock:     c,
		peer:      prometheus.NewDesc("tocsin_clock_skew_seconds", "By how much another node's wall clock is ahead of this machine's.", []string{"peer"}, nil),
		own:       prometheus.NewDesc("tocsin_clock_own_skew_seconds", "By how much this machine's wall clock is ahead of the median of the nodes' clocks; 0 where fewer than three are compared.", nil, nil),
		corrected: prometheus.NewDesc("tocsin_clock_corrected", "1 if this node goes by the other nodes' clocks because its own is wrong.", nil, nil),
	}
}

// Describe is for the registry.
func (m *clockMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.peer
	ch <- m.own
	ch <- m.corrected
}

// Collect is for the registry.
func (m *clockMetrics) Collect(ch chan<- prometheus.Metric) {
	s, corrected := m.clock.Standing(), 0.0
	if s.Corrected {
		corrected = 1
	}
	for id, p := range s.Peers {
		ch <- prometheus.MustNewConstMetric(m.peer, prometheus.GaugeValue, p.Offset.Seconds(), string(id))
	}
	ch <- prometheus.MustNewConstMetric(m.own, prometheus.GaugeValue, s.Skew.Seconds())
	ch <- prometheus.MustNewConstMetric(m.corrected, prometheus.GaugeValue, corrected)
}

// lagMetrics reports how far behind this node's state those of the other members
// are, at each scrape.
type lagMetrics struct {
	ps   *Peers
	desc *prometheus.Desc
}

func newLagMetrics(ps *Peers) *lagMetrics {
	return &lagMetrics{ps, prometheus.NewDesc("tocsin_raft_peer_lag_entries",
		"How many log entries another member's state lacks that this node's has, when it was last asked.", []string{"peer"}, nil)}
}

// Describe is for the registry.
func (m *lagMetrics) Describe(ch chan<- *prometheus.Desc) { ch <- m.desc }

// Collect gives one series a member of which something is known, by name, or by
// ID where two have the same name.
func (m *lagMetrics) Collect(ch chan<- prometheus.Metric) {
	own, used := m.ps.opts.Machine.View().Index(), make(map[string]bool)
	for _, p := range m.ps.ListPeers() {
		if p.Self || !p.IsMember() || p.Applied == 0 {
			continue
		}
		name := cmp.Or(p.Name, string(p.ID))
		if used[name] {
			name = string(p.ID)
		}
		used[name] = true
		ch <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, float64(own-min(own, p.Applied)), name)
	}
}
