package ingest

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

const (
	// smallBodyBytes is the size up to which a request never waits, so that an alert from a quiet
	// source overtakes a flood from another.
	smallBodyBytes = 16 << 10
	// A request that has waited for shedDelay or longer treats the node as overloaded.
	shedDelay = 100 * time.Millisecond
	// waitTimeout ends the wait, so that one expensive request cannot hold up all others. It is
	// less than alert.LateThreshold.
	waitTimeout = 500 * time.Millisecond
)

// throttle lets large requests use all CPUs but one, which is left for notifications. The number of
// waiting requests is limited by the server's budget for request bodies.
type throttle struct {
	slots        chan struct{}
	waited, shed prometheus.Counter
}

func newThrottle(f promauto.Factory) throttle {
	return throttle{
		slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
		waited: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_posts_wait_seconds_total", Help: "Total time that POSTs of alerts waited for their turn.",
		}),
		shed: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_refreshes_shed_total", Help: "Total number of refreshes skipped under overload, for alerts that were not about to expire.",
		}),
	}
}

// acquire waits until a body of the given size may be processed. The caller must call release.
func (t *throttle) acquire(size int) (release func(), overloaded bool) {
	release = func() {}
	if size <= smallBodyBytes {
		return release, false
	}
	began := time.Now()
	select {
	case t.slots <- struct{}{}:
		release = func() { <-t.slots }
	case <-time.After(waitTimeout):
	}
	waited := time.Since(began)
	t.waited.Add(waited.Seconds())
	return release, waited >= shedDelay
}
