package notify_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/dispatcher/notify/notifytest"
)

// hosts returns n alerts for limitedWebhook.send.
func hosts(prefix string, n int) (alerts string) {
	for i := range n {
		alerts += fmt.Sprintf(" %s%02d", prefix, i)
	}
	return alerts
}

func TestSizeLimitLosesNoEnd(t *testing.T) {
	w := newLimitedWebhook(t, "'", func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > maxBody {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})
	w.send(hosts("z", 20))
	accepted, _ := w.send(hosts("a", 60) + hosts("-z", 20))
	for _, end := range strings.Fields(hosts("-z", 20)) {
		if !strings.Contains(accepted, end) {
			t.Errorf("%s is not in %v", end, accepted)
		}
	}
}

// Ends whose further request fails wait for the next message. But if none got through, that message would fare no
// better, and would repeat its first request at every tick.
func TestFailedEndsAreDeferredOnlyAfterProgress(t *testing.T) {
	for name, c := range map[string]struct {
		maxBytes     int
		firing, ends int
		isDeferred   bool
	}{
		"the first request has some ends": {maxBody, 40, 20, true},
		"it has room for one alert":       {1000, 3, 1, false},
	} {
		w := newLimitedWebhook(t, "'", func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.ContentLength > int64(c.maxBytes):
				w.WriteHeader(http.StatusRequestEntityTooLarge)
			case r.Header.Get("Idempotency-Key") != notifytest.Message().DeliveryID:
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
		})
		w.maxBody = c.maxBytes
		w.send(hosts("z", c.ends))
		_, r := w.send(hosts("a", c.firing) + hosts("-z", c.ends))
		if (len(r.Deferred) > 0) != c.isDeferred || !strings.Contains(r.Warning, "more alerts failed") {
			t.Errorf("%s: result = %+v, want a warning, and deferred ends: %v", name, r, c.isDeferred)
		}
	}
}
