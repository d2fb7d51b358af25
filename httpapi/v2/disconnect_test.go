package v2_test

import (
	"context"
	"net/http/httptest"
	"testing"
)

// A request stops matching alerts once its client has disconnected.
func TestListingStopsAfterDisconnect(t *testing.T) {
	n := newNode(t)
	n.put("alertname=A", "alertname=B")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, path := range []string{"/api/v2/alerts?filter=alertname=~A", "/api/v2/alerts/groups?filter=alertname=~A"} {
		w := httptest.NewRecorder()
		n.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", path, nil))
		if w.Body.String() != "[]\n" {
			t.Errorf("GET %s with a canceled context = %s, want an empty list", path, w.Body)
		}
	}
}
