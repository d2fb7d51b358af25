package exchange

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	bytes, messages               *prometheus.CounterVec // direction, kind
	alertsSent, merged, refreshed prometheus.Counter
	unreadable                    prometheus.Counter
	shed, overflows               prometheus.Counter
	fullSyncs, sweeps             prometheus.Counter
	lag                           prometheus.Histogram
	sentBy, receivedBy            [kindPull + 1]traffic
}

// traffic holds the counters for one direction and kind.
type traffic struct{ bytes, messages prometheus.Counter }

func newMetrics(x *Exchange) *metrics {
	f := promauto.With(x.opts.Registerer)
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		bytes:      counters("tocsin_exchange_bytes_total", "Bytes of alert exchange messages, excluding framing.", "direction", "kind"),
		messages:   counters("tocsin_exchange_messages_total", "Number of alert exchange requests and responses.", "direction", "kind"),
		alertsSent: counter("tocsin_exchange_alerts_sent_total", "Number of full alerts pushed to peers."),
		merged:     counter("tocsin_exchange_alerts_received_total", "Number of full alerts merged from peers."),
		refreshed:  counter("tocsin_exchange_refreshes_received_total", "Number of timestamp-only updates merged from peers."),
		unreadable: counter("tocsin_exchange_alerts_unreadable_total", "Number of alerts from peers that could not be decoded."),
		shed:       counter("tocsin_exchange_refreshes_shed_total", "Number of refreshes dropped because a peer was too slow. A full comparison recovers them."),
		overflows:  counter("tocsin_exchange_transitions_overflowed_total", "Number of new or changed alerts dropped because a peer was too slow. A full comparison recovers them."),
		fullSyncs:  counter("tocsin_exchange_full_syncs_total", "Number of full alert comparisons with a peer, for example after a join or a partition."),
		sweeps:     counter("tocsin_exchange_sweeps_total", "Number of periodic alert comparisons with a peer."),
		lag: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "tocsin_exchange_lag_seconds",
			Help:    "Time from receiving a new or changed alert until a peer has it.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}),
	}
	for kind, name := range kindNames {
		m.sentBy[kind] = traffic{m.bytes.WithLabelValues("sent", name), m.messages.WithLabelValues("sent", name)}
		m.receivedBy[kind] = traffic{m.bytes.WithLabelValues("received", name), m.messages.WithLabelValues("received", name)}
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_exchange_peers",
		Help: "Number of peers in the alert exchange.",
	}, func() float64 { return float64(len(x.allLinks())) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_exchange_peers_behind",
		Help: "Number of peers that are down, have not been compared yet, or have lacked a change for more than a second.",
	}, x.countBehind)
	return m
}

func (x *Exchange) countBehind() float64 {
	n := 0
	for _, l := range x.allLinks() {
		if l.isBehind() {
			n++
		}
	}
	return float64(n)
}

func (m *metrics) sent(kind uint8, body []byte)     { m.sentBy[kind].count(body) }
func (m *metrics) received(kind uint8, body []byte) { m.receivedBy[kind].count(body) }

func (t *traffic) count(body []byte) {
	if t.messages != nil {
		t.messages.Inc()
		t.bytes.Add(float64(len(body)))
	}
}

// countComparison counts a completed comparison.
func (m *metrics) countComparison(horizon int64) {
	if horizon == noHorizon {
		m.fullSyncs.Inc()
	} else {
		m.sweeps.Inc()
	}
}
