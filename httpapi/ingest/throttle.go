package ingest

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

const (
	// smallBodyBytes is the largest body that bypasses the throttle. This lets an alert from a
	// quiet source overtake a flood from another source.
	smallBodyBytes = 16 << 10
	// shedDelay is the wait after which the node counts as overloaded. The request then skips its
	// refreshes of alerts that are not about to expire.
	shedDelay = 100 * time.Millisecond
	// waitTimeout is the wait after which a request proceeds without a slot, so that one expensive
	// request cannot hold up all others. It is less than alert.LateThreshold.
	waitTimeout = 500 * time.Millisecond
)

// throttle limits the number of large requests that are processed at once, so that one CPU stays
// free for notifications. The server's budget for request bodies limits the number of waiting
// requests.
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
			Name: "tocsin_alert_refreshes_shed_total",
			Help: "Total number of refreshes skipped under overload, for alerts that were not about to expire.",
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
