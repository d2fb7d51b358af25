package app

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm/model"
	"tocsin/store"
)

func TestStartCountsAsAReload(t *testing.T) {
	noQuorum := model.NoQuorum("")
	for _, tc := range []struct {
		name string
		// stopped runs while the node is down, started a minute after it has started.
		stopped, started func(b *bench)
		rev              uint64
		yaml             string
		successful       float64
		invalid          bool
	}{
		{name: "edited", stopped: func(b *bench) { b.write(secondYAML) }, rev: 2, yaml: secondYAML, successful: 1},
		{name: "unchanged", stopped: func(*bench) {}, rev: 1, yaml: firstYAML, successful: 1},
		{name: "removed", stopped: func(b *bench) { os.Remove(b.file) }, rev: 1, yaml: firstYAML, successful: 1},
		{name: "invalid", stopped: func(b *bench) { b.write("route: {receiver: none}\n") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "not YAML", stopped: func(b *bench) { b.write("route: {") }, rev: 1, yaml: firstYAML, invalid: true},
		{name: "overruled", stopped: func(b *bench) { b.write(thirdYAML); b.put(secondYAML) }, rev: 2, yaml: secondYAML, successful: 1},
		{
			name:    "quorum comes later",
			stopped: func(b *bench) { b.write(secondYAML); b.down = noQuorum },
			started: func(b *bench) { b.down = nil },
			rev:     2, yaml: secondYAML, successful: 1,
		},
		{
			name:    "edited again before the quorum comes",
			stopped: func(b *bench) { b.write(secondYAML); b.down = noQuorum },
			started: func(b *bench) { b.write(thirdYAML); b.down = nil },
			rev:     1, yaml: firstYAML,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, firstYAML)
				b.stop()
				tc.stopped(b)
				b.start(b.opts.Said.(*store.Local))
				time.Sleep(time.Minute + time.Second)
				synctest.Wait()
				if tc.started != nil {
					tc.started(b)
					time.Sleep(time.Minute)
					synctest.Wait()
				}
				b.wantRuns(tc.rev, tc.yaml)
				if got := b.examineFile().Invalid; got != tc.invalid {
					t.Errorf("doctor reports an invalid file: %v, want %v", got, tc.invalid)
				}
				if got := testutil.ToFloat64(b.metrics.success); got != tc.successful {
					t.Errorf("alertmanager_config_last_reload_successful is %v, want %v", got, tc.successful)
				}
			})
		})
	}
}
