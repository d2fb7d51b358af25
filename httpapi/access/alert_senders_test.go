package access_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/httpapi/access"
)

// The log shows which posters are being rejected.
func TestPosterLog(t *testing.T) {
	fx := newFixture(t, "")
	secret, viewer := fx.token("prom", access.Ingest, 0), fx.token("v", access.Viewer, 0)
	fx.send(postAlerts)
	if got := fx.posters.Refused(); got != nil {
		t.Errorf("Refused() under the default policy = %v, want none", got)
	}
	fx.configure("access: {anonymous: viewer}")
	fx.expect(401, "", postAlerts)
	fx.expect(403, "", postAlerts, "from", "10.0.0.8:1", "Authorization", "Bearer "+viewer)
	fx.expect(401, "", postSilence)
	got := fx.posters.Refused()
	if len(got) != 2 || got[0].Address != "10.0.0.8" || got[0].Reason != "role" || got[1].Reason != "no_token" || got[1].Posts != 1 {
		t.Errorf("Refused() = %v, want 10.0.0.8 because of its role, and one post without a token", got)
	}
	// Other senders behind the same address may still be losing alerts.
	fx.expect(200, "token:prom", postAlerts, "Authorization", "Bearer "+secret)
	if got := fx.posters.Refused(); len(got) != 2 {
		t.Errorf("after a post with a token: Refused() = %v, want 2 posters", got)
	}
	const want = `
		# HELP tocsin_alert_posts_refused_total Alert POSTs that were refused because of the token or role, by reason.
		# TYPE tocsin_alert_posts_refused_total counter
		tocsin_alert_posts_refused_total{reason="expired_token"} 0
		tocsin_alert_posts_refused_total{reason="no_token"} 1
		tocsin_alert_posts_refused_total{reason="role"} 1
		tocsin_alert_posts_refused_total{reason="throttled"} 0
		tocsin_alert_posts_refused_total{reason="unknown_token"} 0
	`
	if err := testutil.GatherAndCompare(fx.registry, strings.NewReader(want), "tocsin_alert_posts_refused_total"); err != nil {
		t.Error(err)
	}
}

// The log covers only PostsWindow, and a limited number of addresses.
func TestPosterLogExpires(t *testing.T) {
	fx := newFixture(t, "")
	fx.configure("access: {anonymous: viewer}")
	for range 20 {
		fx.send(postAlerts)
		fx.now = fx.now.Add(time.Minute)
	}
	if got := fx.posters.Refused(); len(got) != 1 || got[0].Posts < 4 || got[0].Posts > 5 {
		t.Errorf("after one post per minute: Refused() = %v, want one poster with 4 or 5 posts", got)
	}
	fx.now = fx.now.Add(access.PostsWindow - time.Minute - 1)
	if got := fx.posters.Refused(); len(got) != 1 || got[0].Posts != 1 {
		t.Errorf("just before the last post leaves the window: Refused() = %v, want one poster with 1 post", got)
	}
	fx.now = fx.now.Add(1)
	if got := fx.posters.Refused(); len(got) != 0 {
		t.Errorf("after the window: Refused() = %v, want none", got)
	}
	if at, from := fx.posters.LastRefused(); fx.now.Sub(at) != access.PostsWindow || from == "" {
		t.Errorf("after the window: LastRefused() = %v, %q, want the last post", at, from)
	}
	for i := range 1000 {
		fx.send(postAlerts, "from", fmt.Sprintf("10.1.%d.%d:1", i/250, i%250))
		fx.now = fx.now.Add(time.Millisecond)
	}
	if got := fx.posters.Refused(); len(got) != 64 || got[0].Address != "10.1.3.249" {
		t.Errorf("Refused() has %d posters and starts with %v, want 64 starting with 10.1.3.249", len(got), got[0])
	}
}
