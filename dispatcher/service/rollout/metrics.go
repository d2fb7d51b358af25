package rollout

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// metrics has Alertmanager's configuration metrics and Tocsin's additions.
type metrics struct {
	hash         *hashMetric
	success      prometheus.Gauge
	successTime  prometheus.Gauge
	receivers    prometheus.Gauge
	integrations prometheus.Gauge
	rev          prometheus.Gauge
	fileDiffers  prometheus.Gauge
	teams        *prometheus.GaugeVec
	broken       *prometheus.GaugeVec
	wasDifferent atomic.Bool
}

func newMetrics(r prometheus.Registerer) *metrics {
	f := promauto.With(r)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	return &metrics{
		hash:    newHashMetric(r),
		success: gauge("alertmanager_config_last_reload_successful", "Whether the last configuration reload attempt was successful."),
		successTime: gauge("alertmanager_config_last_reload_success_timestamp_seconds",
			"Timestamp of the last successful configuration reload."),
		receivers:    gauge("alertmanager_receivers", "Number of configured receivers."),
		rev:          gauge("tocsin_config_rev", "Version of the configuration that this node runs."),
		fileDiffers:  gauge("tocsin_config_file_differs", "Whether this node's configuration file has a change that has not been applied."),
		integrations: gauge("alertmanager_integrations", "Number of configured integrations."),
		teams: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tocsin_team_config_ok", Help: "Whether a team's configuration file is loaded (1) or skipped (0).",
		}, []string{"team"}),
		broken: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tocsin_receiver_broken",
			Help: "Set to 1 for each receiver that misses notifications or gets plain ones because of its configuration.",
		}, []string{"receiver", "effect"}),
	}
}

// recordRunning records that this node runs c. The hash is exported only after the given delay; see hashMetric.
func (m *metrics) recordRunning(c *config.Config, delay time.Duration) {
	m.hash.set(c.Hash, delay)
	m.rev.Set(float64(c.Rev))
	m.receivers.Set(float64(len(c.Receivers)))
	integrations := 0
	for _, r := range c.Receivers {
		integrations += len(r.Integrations)
	}
	m.integrations.Set(float64(integrations))
	m.teams.Reset()
	for name, t := range c.Extensions.Teams {
		gauge := m.teams.WithLabelValues(name) // a new series starts at 0
		if t.Problem == "" {
			gauge.Set(1)
		}
	}
}

// recordDefects replaces the series of the broken receivers.
func (m *metrics) recordDefects(defects []config.Defect) {
	m.broken.Reset()
	for _, d := range defects {
		effect := "plain"
		if d.Silences() {
			effect = "silent"
		}
		if d.Receiver != "" {
			m.broken.WithLabelValues(d.Receiver, effect).Set(1)
		}
	}
}

func (m *metrics) recordReload(ok bool) {
	if !ok {
		m.success.Set(0)
		return
	}
	m.success.Set(1)
	m.successTime.SetToCurrentTime()
}

// recordDrift records whether the local files differ from the active version, and reports whether that is new.
func (m *metrics) recordDrift(differs bool) bool {
	if !differs {
		m.fileDiffers.Set(0)
		m.wasDifferent.Store(false)
		return false
	}
	m.fileDiffers.Set(1)
	return !m.wasDifferent.Swap(true)
}

// hashExportDelay is how long a cluster node omits the hash after a change. It exceeds common scrape intervals.
const hashExportDelay = 90 * time.Second

// hashMetric exports alertmanager_config_hash.
//
// The widely used alerting rule for this metric fires as soon as two instances report different hashes. All nodes
// switch within milliseconds, but Prometheus scrapes them one at a time, so it would see old and new hashes side by
// side after every change. A node therefore exports no hash after a change, until every old sample has gone stale. A
// node that is stuck on an old version keeps exporting its hash, and is detected once the others export theirs again.
type hashMetric struct {
	desc *prometheus.Desc

	mu       sync.Mutex
	hash     float64   // guarded by mu
	known    bool      // guarded by mu
	exportAt time.Time // when the hash is first exported; guarded by mu
}

func newHashMetric(r prometheus.Registerer) *hashMetric {
	m := &hashMetric{desc: prometheus.NewDesc("alertmanager_config_hash",
		"Hash of the currently loaded alertmanager configuration. Absent for 90 seconds after a change in a cluster.", nil, nil)}
	if r != nil {
		r.MustRegister(m)
	}
	return m
}

// set exports hash after delay. Setting the current hash again has no effect.
func (m *hashMetric) set(hash float64, delay time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known && m.hash == hash {
		return
	}
	m.hash = hash
	m.known = true
	m.exportAt = time.Now().Add(delay)
}

// Describe implements prometheus.Collector.
func (m *hashMetric) Describe(ch chan<- *prometheus.Desc) { ch <- m.desc }

// Collect implements prometheus.Collector.
func (m *hashMetric) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known && !time.Now().Before(m.exportAt) {
		ch <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, m.hash)
	}
}

// hashDelay returns how long to omit the hash of v, which this node has just loaded. previous is
// the configuration that ran before, or nil if the node has just started.
func (m *Manager) hashDelay(previous *config.Config, v *model.ConfigVersion) time.Duration {
	if m.opts.Peers.Quorum().Voters <= 1 || v.Rev == 1 {
		return 0 // there is no other node, or no older hash, to differ from
	}
	if previous != nil {
		return hashExportDelay
	}
	age := m.opts.Cluster.Now().Sub(v.Stamp.Time())
	return max(0, min(hashExportDelay, hashExportDelay-age))
}
