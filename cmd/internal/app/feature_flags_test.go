package app_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/app"
)

func TestReceiverSeriesFollowTheConfiguration(t *testing.T) {
	features, err := featurecontrol.NewFlags(slog.New(slog.DiscardHandler), featurecontrol.FeatureReceiverNameInMetrics)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		tc := newTestClusterWith(t, 1, func(n *testNode) { n.opts.Features, n.opts.Registerer, n.opts.Gatherer = features, registry, registry })
		n := tc.nodes[0]
		metricsContain := func(text string) bool {
			return strings.Contains(n.do(http.MethodGet, "/metrics", "").Body.String(), text)
		}
		reload := func(yaml string) {
			writeFile(t, n.opts.Settings.ConfigFile, yaml)
			if err := n.Reload(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		const series = `alertmanager_notifications_total{integration="webhook",receiver_name="team"} `
		waitFor(t, time.Minute, "the series reads 0", func() bool { return metricsContain(series + "0") })
		tc.post(`{"alertname":"A"}`, time.Now().Add(time.Hour))
		waitFor(t, time.Minute, "the series reads 1", func() bool { return metricsContain(series + "1") })
		reload(testConfig + "  - name: unused\n")
		if !metricsContain(series + "1") {
			t.Error("a reload has reset the series")
		}
		reload(strings.ReplaceAll(testConfig, "team", "other"))
		if metricsContain(`receiver_name="team"`) {
			t.Error("the series of a removed receiver remain")
		}
	})
}

// This test is not parallel, because the matcher syntax is global.
func TestMatcherWarningIsLoggedOnce(t *testing.T) {
	var log logBuffer
	if _, err := app.UseFeatures("", slog.New(slog.NewTextHandler(&log, nil))); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := compat.Matchers("summary=disk is full", "config"); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.Count(log.String(), "level=WARN"); got != 1 {
		t.Errorf("%d warnings, want 1:\n%s", got, log.String())
	}
}
