//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

func TestLifecycle(t *testing.T) {
	needCluster(t)
	t.Parallel()
	for name, persistent := range map[string]bool{"volumes": true, "no-volumes": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRelease(t, name)
			r.step(t, "install", func(t *testing.T) {
				r.deploy(t, 3, r.config("first"), fmt.Sprintf("persistence.enabled=%t", persistent), "networkPolicy.enabled=true")
				status := r.kubectl(t, "", "exec", "tocsin-0", "--", "tocsin", "status")
				t.Log("\n" + status)
				if !strings.Contains(status, "slack.shop.text") {
					t.Error("the status does not report the broken template")
				}
			})
			r.step(t, "alert", func(t *testing.T) {
				r.silence(t)
				r.check(t, "Installed", "first")
			})
			r.step(t, "change the configuration", func(t *testing.T) {
				r.deploy(t, 3, r.config("second"))
				r.awaitConfig(t, "receiver: second")
				r.check(t, "Rerouted", "second")
			})
			r.step(t, "rolling update", func(t *testing.T) {
				r.kubectl(t, "", "rollout", "restart", "statefulset/tocsin")
				r.awaitCluster(t)
				r.check(t, "Restarted", "first")
			})
			r.step(t, "delete two pods", func(t *testing.T) {
				if !persistent {
					r.allowRepeat(silenced) // the cluster is recovered
				}
				r.kubectl(t, "", "delete", "pod", "tocsin-1", "tocsin-2")
				r.awaitCluster(t)
				r.check(t, "Replaced", "first")
			})
			r.step(t, "back up and restore", func(t *testing.T) {
				backup := r.kubectl(t, "", "exec", "tocsin-0", "--", "tocsin", "snapshot", "save", "-")
				r.kubectl(t, backup, "exec", "-i", "tocsin-0", "--", "tocsin", "snapshot", "restore", "-", "--yes")
				r.check(t, "Restored", "first")
			})
			r.step(t, "watch for late duplicates", r.watch)
		})
	}
}

func TestScaling(t *testing.T) {
	needCluster(t)
	t.Parallel()
	r := newRelease(t, "scaling")
	r.step(t, "install one replica", func(t *testing.T) {
		r.deploy(t, 1, r.config("first"))
		r.silence(t)
		r.check(t, "Installed", "first")
	})
	r.step(t, "scale to three", func(t *testing.T) {
		r.allowRepeat(silenced) // until the first pod joins them, the new pods have only its silences
		r.deploy(t, 3, r.config("first"))
		r.check(t, "ScaledUp", "first")
	})
	r.step(t, "scale to one", func(t *testing.T) {
		r.allowRepeat(silenced) // the cluster gets a new ID
		r.deploy(t, 1, r.config("first"))
		r.check(t, "ScaledDown", "first")
	})
	r.step(t, "scale to three with the old volumes", func(t *testing.T) {
		r.repeats["ScaledDown"]++ // the old volumes have no record of this notification
		r.deploy(t, 3, r.config("first"))
		r.check(t, "ScaledUpAgain", "first")
	})
	r.step(t, "watch for late duplicates", r.watch)
}
