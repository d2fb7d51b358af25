package gossip

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
)

// metrics holds the gossip metrics. Those named alertmanager_* have the same meaning as in
// Alertmanager.
type metrics struct {
	joined, left, updated, conflicts prometheus.Counter
	pruned                           prometheus.Counter
	reconnects, reconnectsFailed     prometheus.Counter
	refreshes, refreshesFailed       prometheus.Counter
	messages                         map[string]*prometheus.CounterVec
	pings                            *prometheus.HistogramVec
	alive                            *prometheus.CounterVec
	all                              []prometheus.Collector
}

// Values of Alertmanager's msg_type label.
const (
	typeFull   = "full_state"
	typeUpdate = "update"
)

func newMetrics(g *Gossip) *metrics {
	m := &metrics{messages: make(map[string]*prometheus.CounterVec)}
	m.joined = m.counter("alertmanager_cluster_peers_joined_total", "Number of nodes that joined gossip.")
	m.left = m.counter("alertmanager_cluster_peers_left_total", "Number of nodes that died or left gossip.")
	m.updated = m.counter("alertmanager_cluster_peers_update_total", "Number of node metadata updates.")
	m.conflicts = m.counter("alertmanager_cluster_peer_name_conflicts_total", "Number of times two nodes used the same ID.")
	m.pruned = m.counter("alertmanager_cluster_messages_pruned_total", "Number of broadcasts dropped because the queue was full.")
	m.reconnects = m.counter("alertmanager_cluster_reconnections_total", "Number of successful reconnections to lost nodes.")
	m.reconnectsFailed = m.counter("alertmanager_cluster_reconnections_failed_total", "Number of failed reconnections to lost nodes.")
	m.refreshes = m.counter("alertmanager_cluster_refresh_join_total", "Number of successful joins of configured peers.")
	m.refreshesFailed = m.counter("alertmanager_cluster_refresh_join_failed_total", "Number of failed joins of configured peers.")
	for _, name := range []string{"received", "received_size", "sent", "sent_size"} {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_cluster_messages_" + name + "_total",
			Help: "Number or total bytes of gossip messages, by type.",
		}, []string{"msg_type"})
		v.WithLabelValues(typeFull)
		v.WithLabelValues(typeUpdate)
		m.messages[name] = v
		m.all = append(m.all, v)
	}
	m.pings = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "alertmanager_cluster_pings_seconds",
		Help:    "Round-trip time of gossip pings.",
		Buckets: []float64{.005, .01, .025, .05, .1, .25, .5},
	}, []string{"peer"})
	m.alive = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "alertmanager_cluster_alive_messages_total",
		Help: "Number of alive messages from nodes of this cluster.",
	}, []string{"peer"})
	m.all = append(m.all, m.pings, m.alive)
	m.gauge("alertmanager_cluster_members", "Number of live nodes, including this one.", func() float64 { return float64(g.count(true)) })
	m.gauge("alertmanager_cluster_failed_peers", "Number of lost nodes.", func() float64 { return float64(g.count(false)) })
	m.gauge("alertmanager_cluster_health_score",
		"Gossip health score of this node; 0 is healthy.", func() float64 { return float64(g.healthScore()) })
	m.gauge("alertmanager_cluster_messages_queued", "Number of queued broadcasts.", func() float64 { return float64(g.queue.len()) })
	m.gauge("alertmanager_peer_position",
		"Position of this node among the live nodes, ordered by name.", func() float64 { return float64(g.position()) })
	m.all = append(m.all, &peerInfo{g})
	return m
}

func (m *metrics) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	m.all = append(m.all, c)
	return c
}

func (m *metrics) gauge(name, help string, f func() float64) {
	m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f))
}

func (m *metrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	for _, c := range m.all {
		if err := r.Register(c); err != nil {
			return err
		}
	}
	return nil
}

func (m *metrics) unregister(r prometheus.Registerer) {
	if r == nil {
		return
	}
	for _, c := range m.all {
		r.Unregister(c)
	}
}

func (m *metrics) received(kind string, n int) { m.count("received", kind, n) }

func (m *metrics) sent(kind string, n int) { m.count("sent", kind, n) }

func (m *metrics) count(direction, kind string, n int) {
	m.messages[direction].WithLabelValues(kind).Inc()
	m.messages[direction+"_size"].WithLabelValues(kind).Add(float64(n))
}

// deleteSeries deletes the series labeled with peer.
func (m *metrics) deleteSeries(peer string) {
	m.pings.DeleteLabelValues(peer)
	m.alive.DeleteLabelValues(peer)
}

func (m *metrics) countJoin(reconnect bool, err error) {
	switch {
	case reconnect && err == nil:
		m.reconnects.Inc()
	case reconnect:
		m.reconnectsFailed.Inc()
	case err == nil:
		m.refreshes.Inc()
	default:
		m.refreshesFailed.Inc()
	}
}

// position returns this node's index among the live nodes ordered by name, as in Alertmanager.
func (g *Gossip) position() int {
	type named struct {
		name string
		id   model.NodeID
	}
	var alive []named
	var self named
	for _, m := range g.Members() {
		if m.Alive {
			alive = append(alive, named{m.Meta.Name, m.Meta.ID})
		}
		if m.Self {
			self = named{m.Meta.Name, m.Meta.ID}
		}
	}
	slices.SortFunc(alive, func(a, b named) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.id, b.id)) })
	return max(0, slices.Index(alive, self))
}

// peerInfo collects alertmanager_cluster_peer_info.
type peerInfo struct{ g *Gossip }

func (p *peerInfo) desc() *prometheus.Desc {
	return prometheus.NewDesc("alertmanager_cluster_peer_info", "A live gossip member.", []string{"peer"}, nil)
}

// Describe implements prometheus.Collector.
func (p *peerInfo) Describe(ch chan<- *prometheus.Desc) { ch <- p.desc() }

// Collect emits one series per live node. The label is the node's name, or its ID if another node
// has the same name.
func (p *peerInfo) Collect(ch chan<- prometheus.Metric) {
	used := make(map[string]bool)
	for _, m := range p.g.Members() {
		if !m.Alive {
			continue
		}
		name := cmp.Or(m.Meta.Name, string(m.Meta.ID))
		if used[name] {
			name = string(m.Meta.ID)
		}
		used[name] = true
		ch <- prometheus.MustNewConstMetric(p.desc(), prometheus.GaugeValue, 1, name)
	}
}

// Per-peer series exist only for the names of current members.
//
// A scrape holds a vector's lock while it waits for gauges that need g.mu. Using a vector with g.mu
// held could therefore deadlock. Instead, series are created and deleted under g.seriesMu, which
// scrapes never take, and the name is looked up under that lock too. A name is removed from
// g.members before its series is deleted. So a concurrent creation either comes before the
// deletion, or no longer finds the name.

// countAlive counts an alive message if its sender is a known member. Other senders are skipped,
// because their series would never be deleted. markAlive counts a new member's first message.
func (g *Gossip) countAlive(id model.NodeID) {
	g.withLabel(id, func(name string) { g.metrics.alive.WithLabelValues(name).Inc() })
}

// withLabel calls f with the member's metric label, if the member exists.
func (g *Gossip) withLabel(id model.NodeID, f func(name string)) {
	g.seriesMu.Lock()
	defer g.seriesMu.Unlock()
	if name := g.labelOf(id); name != "" {
		f(name)
	}
}

// labelOf returns a member's metric label, or "" if id is not a member.
func (g *Gossip) labelOf(id model.NodeID) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.members[id]; m != nil {
		return m.Meta.label()
	}
	return ""
}

// dropSeries deletes the series for name, unless a member still uses it.
func (g *Gossip) dropSeries(name string) {
	g.seriesMu.Lock()
	defer g.seriesMu.Unlock()
	if !g.isLabelInUse(name) {
		g.metrics.deleteSeries(name)
	}
}

// isLabelInUse reports whether any member has name as its metric label.
func (g *Gossip) isLabelInUse(name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		if m.Meta.label() == name {
			return true
		}
	}
	return false
}
