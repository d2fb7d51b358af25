package rollout

import (
	"os"
	"strings"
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
		// whileDown runs while the node is down. afterStart runs a minute after the node has
		// restarted.
		whileDown, afterStart func(n *testNode)
		rev                   uint64
		yaml                  string
		successful            float64
		invalid               bool
	}{
		{name: "edited", whileDown: func(n *testNode) { n.write(secondYAML) }, rev: 2, yaml: secondYAML, successful: 1},
		{name: "unchanged", whileDown: func(*testNode) {}, rev: 1, yaml: firstYAML, successful: 1},
		{name: "removed", whileDown: func(n *testNode) { os.Remove(n.file) }, rev: 1, yaml: firstYAML, successful: 1},
		{name: "invalid", whileDown: func(n *testNode) { n.write("route: {receiver: none}\n") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "not YAML", whileDown: func(n *testNode) { n.write("route: {") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "edited, but a newer version arrives", whileDown: func(n *testNode) { n.write(thirdYAML); n.applyElsewhere(secondYAML) }, rev: 2, yaml: secondYAML},
		{
			name:       "quorum comes later",
			whileDown:  func(n *testNode) { n.write(secondYAML); n.log.Fail(noQuorum) },
			afterStart: func(n *testNode) { n.log.Fail(nil) },
			rev:        2, yaml: secondYAML, successful: 1,
		},
		{
			name:       "edited again before the quorum comes",
			whileDown:  func(n *testNode) { n.write(secondYAML); n.log.Fail(noQuorum) },
			afterStart: func(n *testNode) { n.write(thirdYAML); n.log.Fail(nil) },
			rev:        1, yaml: firstYAML,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.stop()
				tc.whileDown(n)
				n.start()
				time.Sleep(time.Minute + time.Second)
				synctest.Wait()
				if tc.afterStart != nil {
					tc.afterStart(n)
					time.Sleep(time.Minute)
					synctest.Wait()
				}
				n.expectActive(tc.rev, tc.yaml)
				if got := n.manager.FileStatus().Invalid; got != tc.invalid {
					t.Errorf("FileStatus().Invalid = %v, want %v", got, tc.invalid)
				}
				if got := testutil.ToFloat64(n.manager.metrics.success); got != tc.successful {
					t.Errorf("alertmanager_config_last_reload_successful is %v, want %v", got, tc.successful)
				}
			})
		})
	}
}

func TestVersionFromAStartSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.stop()
		n.write(secondYAML)
		n.start()
		if got, want := n.manager.active().Comment, "start with alertmanager.yml"; got != want {
			t.Errorf("the comment is %q, want %q", got, want)
		}
	})
}

func TestReplayedVersionsDoNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newStandaloneNode(t, firstYAML)
		n.applyElsewhere("route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url_file: /missing}]}]\n")
		synctest.Wait()
		n.applyElsewhere(secondYAML)
		time.Sleep(replayDelay) // the node never catches up
		n.expectApplied(2)
		if log := n.logs.take(); strings.Contains(log, "broken") {
			t.Errorf("the log warns of a replaced version:\n%s", log)
		}
	})
}
