package rollout

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm/model"
)

func TestStartCountsAsAReload(t *testing.T) {
	noQuorum := model.NoQuorum("")
	for _, tc := range []struct {
		name string
		// stopped runs while the node is down, and started a minute after it has restarted.
		stopped, started func(n *testNode)
		rev              uint64
		yaml             string
		successful       float64
		invalid          bool
	}{
		{name: "edited", stopped: func(n *testNode) { n.write(secondYAML) }, rev: 2, yaml: secondYAML, successful: 1},
		{name: "unchanged", stopped: func(*testNode) {}, rev: 1, yaml: firstYAML, successful: 1},
		{name: "removed", stopped: func(n *testNode) { os.Remove(n.file) }, rev: 1, yaml: firstYAML, successful: 1},
		{name: "invalid", stopped: func(n *testNode) { n.write("route: {receiver: none}\n") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "not YAML", stopped: func(n *testNode) { n.write("route: {") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "overruled", stopped: func(n *testNode) { n.write(thirdYAML); n.applyElsewhere(secondYAML) }, rev: 2, yaml: secondYAML, successful: 1},
		{
			name:    "quorum comes later",
			stopped: func(n *testNode) { n.write(secondYAML); n.log.Fail(noQuorum) },
			started: func(n *testNode) { n.log.Fail(nil) },
			rev:     2, yaml: secondYAML, successful: 1,
		},
		{
			name:    "edited again before the quorum comes",
			stopped: func(n *testNode) { n.write(secondYAML); n.log.Fail(noQuorum) },
			started: func(n *testNode) { n.write(thirdYAML); n.log.Fail(nil) },
			rev:     1, yaml: firstYAML,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.stop()
				tc.stopped(n)
				n.start()
				time.Sleep(time.Minute + time.Second)
				synctest.Wait()
				if tc.started != nil {
					tc.started(n)
					time.Sleep(time.Minute)
					synctest.Wait()
				}
				n.wantActive(tc.rev, tc.yaml)
				if got := n.manager.FileStatus().Invalid; got != tc.invalid {
					t.Errorf("doctor reports an invalid file: %v, want %v", got, tc.invalid)
				}
				if got := testutil.ToFloat64(n.manager.metrics.success); got != tc.successful {
					t.Errorf("alertmanager_config_last_reload_successful is %v, want %v", got, tc.successful)
				}
			})
		})
	}
}
