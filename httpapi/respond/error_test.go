package respond_test

import (
	"net/http/httptest"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/respond"
)

func TestSetRetryAfter(t *testing.T) {
	for delay, want := range map[time.Duration]string{0: "2", -1: "2", time.Millisecond: "1", 3500 * time.Millisecond: "4"} {
		w := httptest.NewRecorder()
		respond.SetRetryAfter(w, &model.Error{Kind: model.ErrUnavailable, RetryAfter: delay})
		if got := w.Header().Get("Retry-After"); got != want {
			t.Errorf("Retry-After for %v = %q, want %q", delay, got, want)
		}
	}
}
