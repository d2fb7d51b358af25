package testkit

import (
	"slices"
	"testing"
)

func TestMetricsIn(t *testing.T) {
	for expr, want := range map[string][]string{
		`sum(rate(alertmanager_notification_latency_seconds_bucket{job="tocsin_x"}[5m])) > up`: {"alertmanager_notification_latency_seconds", "up"},
		`tocsin_a_count / on (job) group_left () tocsin_a_sum`:                                 {"tocsin_a"},
		`count_values("up_x", process_start_time_seconds)`:                                     {"process_start_time_seconds"},
	} {
		if got := MetricsIn(expr); !slices.Equal(got, want) {
			t.Errorf("MetricsIn(%s) = %v, want %v", expr, got, want)
		}
	}
}
