package consensus

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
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
			Name: "tocsin_raft_proposals_total", Help: "Attempts to change the replicated state, by what became of them.",
		}, []string{"outcome"}),
		expired: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_claims_expired_total", Help: "Claims that this node, as leader, ended because their holder was not heard of.",
		}),
		lookups: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "alertmanager_nflog_queries_total", Help: "Number of notification log queries were received.",
		}),
	}
	for o := applied; o <= hopeless; o++ {
		m.outcomes.WithLabelValues(o.String())
	}
	return m
}

// Metrics are those of Raft, for a registry.
func (r *Raft) Metrics() []prometheus.Collector {
	gauge := func(name, help string, f func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f)
	}
	all := []prometheus.Collector{
		r.metrics.outcomes, r.metrics.expired, r.metrics.lookups,
		prometheus.NewCounter(prometheus.CounterOpts{
			Name: "alertmanager_nflog_query_errors_total", Help: "Number notification log received queries that failed: none can, the log is in memory.",
		}),
		gauge("tocsin_raft_leader", "1 if this node leads.", func() float64 { return flag(r.Leads()) }),
		gauge("tocsin_raft_quorum", "1 if a leader is within reach.", func() float64 { return flag(r.HasQuorum()) }),
		gauge("tocsin_raft_storage_failed", "1 if this node's disk failed or hangs.", func() float64 {
			_, err := r.Disk()
			return flag(err != nil)
		}),
		gauge("tocsin_raft_applied_index", "Log index that this node's state has.", func() float64 {
			return float64(r.opts.Machine.View().Index())
		}),
		gauge("tocsin_raft_term", "Term of Raft.", func() float64 { return float64(r.Status().Term) }),
		gauge("tocsin_raft_commit_index", "Log index that is committed.", func() float64 { return float64(r.Status().CommitIndex) }),
		gauge("tocsin_raft_last_index", "Log index of the newest entry.", func() float64 { return float64(r.Status().LastIndex) }),
		gauge("tocsin_raft_last_contact_seconds", "Time since this node heard from its leader; 0 on the leader.", r.lastContact),
		gauge("tocsin_claims_live", "Claims that live.", func() float64 { return float64(r.opts.Machine.View().ClaimCount()) }),
	}
	return append(all, append(r.toRaft.metrics("raft"), r.toLeader.metrics("leader")...)...)
}

func (r *Raft) lastContact() float64 {
	e := r.engine.Load()
	if e == nil || e.raft.State() == raft.Leader || e.raft.LastContact().IsZero() {
		return 0
	}
	return time.Since(e.raft.LastContact()).Seconds()
}

func (b *batcher) metrics(to string) []prometheus.Collector {
	labels := prometheus.Labels{"to": to}
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "tocsin_raft_proposals_queued", Help: "Proposals in the queue.", ConstLabels: labels,
		}, func() float64 { waiting, _ := b.depth(); return float64(waiting) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "tocsin_raft_proposals_dropped_total", Help: "Proposals refused because the queue was full.", ConstLabels: labels,
		}, func() float64 { _, dropped := b.depth(); return float64(dropped) }),
	}
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// NewLogger turns Raft's log into ours, one level lower than Raft has it: it
// reports every lost packet. With quiet everything is for debugging: the
// connections' own log, where a closed one counts as an error.
func NewLogger(to *slog.Logger, quiet bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Debug, Output: io.Discard})
	l.RegisterSink(&raftSink{to: to, quiet: quiet, said: make(map[string]*saying)})
	return l
}

// raftSink takes Raft's records. While a peer is away, or there is no quorum, Raft
// says so many times a second; what was said within the last minute about the
// same is for debugging, and counted.
type raftSink struct {
	to    *slog.Logger
	quiet bool

	mu   sync.Mutex // guards said
	said map[string]*saying
}

// saying is something that was said: when, and how often it was kept back since.
type saying struct {
	at   time.Time
	kept int
}

// Bounds of raftSink.
const (
	sayAgain = time.Minute
	maxSaid  = 256
)

// isNews reports whether it was not logged lately, and records that it is now. kept
// is how often it was not said since the last time.
func (s *raftSink) isNews(what string) (kept int, news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.said[what]
	if old != nil && time.Since(old.at) < sayAgain {
		old.kept++
		return 0, false
	}
	if old != nil {
		kept = old.kept
	}
	if len(s.said) >= maxSaid {
		clear(s.said)
	}
	s.said[what] = &saying{at: time.Now()}
	return kept, true
}

// subject is what a record says, and about which node: its text and its first attribute,
// which is the peer if there is one. Others, such as counts and terms, change.
func subject(msg string, args []any) string {
	if len(args) < 2 {
		return msg
	}
	switch args[0] {
	case "peer", "target", "server-id", "id", "from":
		return fmt.Sprint(msg, args[1])
	}
	return msg
}

// Accept takes one record.
func (s *raftSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	at := slog.LevelDebug
	switch {
	case s.quiet:
	case level == hclog.Error:
		at = slog.LevelWarn
	case level == hclog.Warn:
		at = slog.LevelInfo
	}
	if at > slog.LevelDebug {
		kept, news := s.isNews(subject(msg, args))
		switch {
		case !news:
			at = slog.LevelDebug
		case kept > 0:
			args = append(slices.Clone(args), "and_before", kept)
		}
	}
	ctx := context.Background()
	if !s.to.Enabled(ctx, at) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = f[len(f)-1]
		}
	}
	s.to.With("from", "raft").Log(ctx, at, msg, args...)
}
