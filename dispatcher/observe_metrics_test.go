package dispatcher_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestMetrics(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h")+inhibitRules, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a sev=warning job=x", "src sev=critical job=x")
		tc.silences.put("s", "quiet", time.Now(), time.Now().Add(time.Hour))
		n.fire("quiet job=z")
		expect := func(text string, names ...string) {
			t.Helper()
			if err := testutil.GatherAndCompare(n.reg, strings.NewReader(text), names...); err != nil {
				t.Error(err)
			}
		}
		states := "# HELP alertmanager_alerts How many alerts by state.\n# TYPE alertmanager_alerts gauge\n"
		expect(states+`
alertmanager_alerts{state="active"} 0
alertmanager_alerts{state="suppressed"} 0
alertmanager_alerts{state="unprocessed"} 3
`, "alertmanager_alerts")
		tc.sleepUntil(5 * sec)
		expect(states+`
alertmanager_alerts{state="active"} 1
alertmanager_alerts{state="suppressed"} 2
alertmanager_alerts{state="unprocessed"} 0
`, "alertmanager_alerts")
		expect(`# HELP alertmanager_notifications_suppressed_total The total number of notifications suppressed for being silenced, inhibited, outside of active time intervals or within muted time intervals.
# TYPE alertmanager_notifications_suppressed_total counter
alertmanager_notifications_suppressed_total{reason="active_time_interval"} 0
alertmanager_notifications_suppressed_total{reason="inhibition"} 1
alertmanager_notifications_suppressed_total{reason="mute_time_interval"} 0
alertmanager_notifications_suppressed_total{reason="silence"} 1
`, "alertmanager_notifications_suppressed_total")
		expect(`# HELP alertmanager_inhibition_rules How many inhibition rules are configured.
# TYPE alertmanager_inhibition_rules gauge
alertmanager_inhibition_rules 1
# HELP alertmanager_dispatcher_aggregation_groups Number of active aggregation groups
# TYPE alertmanager_dispatcher_aggregation_groups gauge
alertmanager_dispatcher_aggregation_groups 2
`, "alertmanager_inhibition_rules", "alertmanager_dispatcher_aggregation_groups")
	})
}
