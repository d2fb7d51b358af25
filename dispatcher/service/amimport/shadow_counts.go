package amimport

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"
	prommodel "github.com/prometheus/common/model"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Alertmanager's counters. The first also counts notifications that failed or were never sent, so only
// the difference of the other two is comparable with a shadow's count.
const (
	notificationsMetric  = "alertmanager_notifications_total"
	requestsMetric       = "alertmanager_notification_requests_total"
	failedRequestsMetric = "alertmanager_notification_requests_failed_total"
)

// trial is the body of model.ShadowRecord.
type trial struct {
	Since model.Millis `json:"since"`
	// Own counts the shadow's notifications by type of integration, up to the history entry Seq.
	Own map[string]uint64 `json:"own,omitempty"`
	Seq uint64            `json:"seq,omitempty"`
	// Instances is keyed by InstanceName.
	Instances map[string]tally `json:"instances,omitempty"`
}

// series identifies a counter of Alertmanager as "metric integration".
func series(metric, integration string) string { return metric + " " + integration }

// counters is one scrape of an instance.
type counters struct {
	// Started is the start of the process in Unix seconds, or 0 if the instance does not export it.
	Started float64 `json:"started,omitempty"`
	// Values is keyed by series, and omits zeros.
	Values map[string]uint64 `json:"values,omitempty"`
}

// counters scrapes the notification counters, summed over receivers.
func (a peerAPI) counters(ctx context.Context) (counters, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	c := counters{Values: make(map[string]uint64)}
	err := a.download(ctx, "/metrics", maxMetricsBytes, func(body io.Reader) error {
		parser := expfmt.NewTextParser(prommodel.UTF8Validation)
		families, err := parser.TextToMetricFamilies(body)
		if err != nil {
			return err
		}
		if families["tocsin_build_info"] != nil { // for example the shadow itself, at localhost:9093
			return errors.New("this is a Tocsin node, not an Alertmanager")
		}
		if families["alertmanager_config_hash"] == nil {
			return errors.New("these are not the metrics of an Alertmanager")
		}
		for _, m := range families["process_start_time_seconds"].GetMetric() {
			c.Started = m.GetGauge().GetValue()
		}
		for _, name := range []string{notificationsMetric, requestsMetric, failedRequestsMetric} {
			for _, m := range families[name].GetMetric() {
				for _, l := range m.GetLabel() {
					if value := m.GetCounter().GetValue(); l.GetName() == "integration" && value > 0 {
						c.Values[series(name, l.GetValue())] += uint64(value)
					}
				}
			}
		}
		return nil
	})
	return c, err
}

// tally accumulates the counters of one instance across its restarts.
type tally struct {
	// Last is nil until the first scrape, which sets the baseline.
	Last *counters `json:"last,omitempty"`
	// Increase is keyed by series.
	Increase map[string]uint64 `json:"increase,omitempty"`
}

// startJitter is the change of counters.Started, in seconds, that does not count as a restart. The value
// is derived from the machine's boot time, which moves when its clock is adjusted.
const startJitter = 1.5

// add adds the increase since the last scrape.
func (t *tally) add(c counters) {
	last := t.Last
	t.Last = &c
	if last == nil {
		return
	}
	if t.Increase == nil {
		t.Increase = make(map[string]uint64)
	}
	restarted := math.Abs(c.Started-last.Started) > startJitter
	for key, value := range c.Values {
		if !restarted && value >= last.Values[key] { // a reload can reset counters too
			value -= last.Values[key]
		}
		t.Increase[key] += value
	}
}

// countOwn counts the new entries of the delivery history. Unlike a counter in memory, the history
// survives a crash.
func (t *trial) countOwn(m *fsm.Machine) error {
	if t.Own == nil {
		t.Own = make(map[string]uint64)
	}
	history := model.FollowHistory(m.History)
	history.Last.Seq = t.Seq
	return history.Advance(0, func() {}, func(d *model.Delivery) {
		if d.Seq > t.Seq && d.Outcome == model.OutcomeSent {
			integration, _, _ := strings.Cut(d.Key.Integration, "/")
			if d.Key.Group == model.PingGroup {
				integration = "ping" // Alertmanager has none, so they would distort the comparison
			}
			t.Own[integration]++
		}
		t.Seq = max(t.Seq, d.Seq)
	})
}

// counts returns the counts of both systems, with Alertmanager's summed over its instances.
func (t *trial) counts() []model.ShadowCount {
	sums, integrations := make(map[string]uint64), slices.Collect(maps.Keys(t.Own))
	for _, instance := range t.Instances {
		for key, n := range instance.Increase {
			sums[key] += n
			if n > 0 {
				_, integration, _ := strings.Cut(key, " ")
				integrations = append(integrations, integration)
			}
		}
	}
	slices.Sort(integrations)
	all := []model.ShadowCount{}
	for _, name := range slices.Compact(integrations) {
		requests, failed := sums[series(requestsMetric, name)], sums[series(failedRequestsMetric, name)]
		all = append(all, model.ShadowCount{
			Integration: name, Shadow: t.Own[name],
			AlertmanagerSent: requests - min(failed, requests), AlertmanagerTotal: sums[series(notificationsMetric, name)],
		})
	}
	return all
}
