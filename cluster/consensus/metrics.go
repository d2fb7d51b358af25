package consensus

import (
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	outcomes *prometheus.CounterVec
	expired  prometheus.Counter
	lookups  prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{
		outcomes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_raft_proposals_total", Help: "Number of attempts to change the replicated state, by outcome.",
		}, []string{"outcome"}),
		expired: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_claims_expired_total", Help: "Number of claims that this node, as leader, expired because they were not renewed.",
		}),
		lookups: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "alertmanager_nflog_queries_total", Help: "Number of notification log queries were received.",
		}),
	}
	for o := applied; o <= notRetryable; o++ {
		m.outcomes.WithLabelValues(o.String())
	}
	return m
}

// Metrics returns the collectors for Raft's metrics.
func (r *Raft) Metrics() []prometheus.Collector {
	gauge := func(name, help string, f func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f)
	}
	all := []prometheus.Collector{
		r.metrics.outcomes, r.metrics.expired, r.metrics.lookups,
		prometheus.NewCounter(prometheus.CounterOpts{
			Name: "alertmanager_nflog_query_errors_total",
			Help: "Number of failed notification log queries. Always 0, because the ledger is in memory.",
		}),
		gauge("tocsin_raft_leader", "1 if this node is the leader.", func() float64 { return boolToFloat(r.IsLeader()) }),
		gauge("tocsin_raft_quorum", "1 if a leader is reachable.", func() float64 { return boolToFloat(r.HasQuorum()) }),
		gauge("tocsin_raft_storage_failed", "1 if this node's disk failed or hangs, or its log needs a newer version.", func() float64 {
			_, err := r.DiskFailure()
			return boolToFloat(err != nil)
		}),
		gauge("tocsin_raft_applied_index", "Index of the last applied log entry.", func() float64 {
			return float64(r.opts.Machine.View().Index())
		}),
		gauge("tocsin_raft_term", "Current Raft term.", func() float64 { return float64(r.Status().Term) }),
		gauge("tocsin_raft_commit_index", "Index of the last committed log entry.", func() float64 { return float64(r.Status().CommitIndex) }),
		gauge("tocsin_raft_last_contact_seconds", "Time since the last contact with the leader; 0 on the leader.", r.lastContact),
		gauge("tocsin_claims_live", "Number of live claims.", func() float64 { return float64(r.opts.Machine.View().ClaimCount()) }),
	}
	return append(all, r.toRaft.droppedMetric("raft"), r.toLeader.droppedMetric("leader"))
}

func (r *Raft) lastContact() float64 {
	e := r.engine.Load()
	if e == nil || e.raft.State() == raft.Leader || e.raft.LastContact().IsZero() {
		return 0
	}
	return time.Since(e.raft.LastContact()).Seconds()
}

func (b *batcher) droppedMetric(to string) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name:        "tocsin_raft_proposals_dropped_total",
		Help:        "Proposals refused because the queue was full.",
		ConstLabels: prometheus.Labels{"to": to},
	}, func() float64 { return float64(b.refusedCount()) })
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
