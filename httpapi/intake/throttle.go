package intake

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

const (
	// smallBody is the size up to which a post does not wait, in bytes. So a page from a quiet
	// source passes a flood from another.
	smallBody = 16 << 10
	// shedAfter is the wait from which on the node counts as overloaded.
	shedAfter = 100 * time.Millisecond
	// maxWait ends the wait, so that one costly post cannot hold up all others. It is less than
	// alert.Late.
	maxWait = 500 * time.Millisecond
)

// throttle lets large posts take turns on all processors but one, which is left for
// notifications. Those that wait are bounded by the server's limit on bodies.
type throttle struct {
	turns        chan struct{}
	waited, shed prometheus.Counter
}

func newThrottle(f promauto.Factory) throttle {
	return throttle{
		turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
		waited: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_posts_wait_seconds_total", Help: "How long POSTs of alerts waited for others.",
		}),
		shed: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_refreshes_shed_total", Help: "Refreshes that were skipped under overload, because the alert's end was still far.",
		}),
	}
}

// enter waits for the turn of a body of so many bytes. The caller must call leave.
func (t *throttle) enter(size int) (leave func(), overloaded bool) {
	leave = func() {}
	if size <= smallBody {
		return leave, false
	}
	began := time.Now()
	select {
	case t.turns <- struct{}{}:
		leave = func() { <-t.turns }
	case <-time.After(maxWait):
	}
	waited := time.Since(began)
	t.waited.Add(waited.Seconds())
	return leave, waited >= shedAfter
}
