package fsm

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/command"
)

// metrics holds the Machine's metrics. Durations use prometheus.Timer, so that this package need
// not read a clock.
type metrics struct {
	reg      prometheus.Registerer
	all      []prometheus.Collector
	commands *prometheus.CounterVec
	duration prometheus.Histogram
}

func newMetrics(m *Machine, reg prometheus.Registerer) (*metrics, error) {
	x := &metrics{
		reg: reg,
		commands: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_fsm_commands_total",
			Help: "Total number of commands applied by this node, by command and result.",
		}, []string{"command", "result"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "tocsin_fsm_apply_duration_seconds",
			Help:    "Time taken to apply a batch of log entries.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 15),
		}),
	}
	x.all = []prometheus.Collector{x.commands, x.duration}
	x.all = append(x.all, gauges(m)...)
	if reg == nil {
		return x, nil
	}
	for i, c := range x.all {
		if err := reg.Register(c); err != nil {
			x.all = x.all[:i]
			x.unregister()
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	return x, nil
}

// gauges returns the metrics that are computed at scrape time.
func gauges(m *Machine) []prometheus.Collector {
	var all []prometheus.Collector
	gauge := func(name, help string, value func() float64) {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("tocsin_fsm_ledger_entries", "Number of delivery keys in the ledger.",
		func() float64 { return float64(m.View().EntryCount()) })
	gauge("tocsin_store_state_bytes", "Allocated size of the state file.",
		func() float64 {
			n, _, err := m.state.Size()
			if err != nil {
				return 0
			}
			return float64(n)
		})
	gauge("tocsin_store_state_free_bytes", "Free space within the allocated part of the state file.",
		func() float64 {
			_, n, err := m.state.Size()
			if err != nil {
				return 0
			}
			return float64(n)
		})
	return all
}

// startBatch starts timing a batch. Call the returned function once the batch is applied, to record
// its metrics.
func (x *metrics) startBatch() func([]decodedEntry, [][]command.Result) {
	timer := prometheus.NewTimer(x.duration)
	return func(batch []decodedEntry, results [][]command.Result) {
		timer.ObserveDuration()
		for i := range batch {
			for j, r := range results[i] {
				name := "unreadable"
				if j < len(batch[i].envelope.Commands) {
					name = batch[i].envelope.Commands[j].Kind().String()
				}
				x.commands.WithLabelValues(name, r.Code.String()).Inc()
			}
		}
	}
}

func (x *metrics) unregister() {
	if x.reg == nil {
		return
	}
	for _, c := range x.all {
		x.reg.Unregister(c)
	}
}
