package access_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
)

// The log shows which posters a new policy would block, and which are being rejected.
func TestPosterLog(t *testing.T) {
	d := newFixture(t, "")
	secret, viewer := d.token("prom", access.Ingest, 0), d.token("v", access.Viewer, 0)
	local := []string{"from", "127.0.0.1:1", "host", "127.0.0.1:9093"}
	d.ask(posts)
	d.now = d.now.Add(2 * time.Minute)
	d.ask(posts)
	d.ask(posts, local...)
	d.ask(posts, "from", "10.0.0.7:1", "Authorization", "Bearer "+secret)
	d.ask(reads, "from", "10.0.0.6:1")
	if got := d.posts.BlockedBy(access.Policy{Anonymous: access.Ingest}); got != nil {
		t.Errorf("cut off by what allows all: %v", got)
	}
	if got := d.posts.BlockedBy(access.Policy{Anonymous: access.Viewer}); len(got) != 1 || got[0].Address != "10.0.0.9" || got[0].Posts != 2 || !got[0].Last.Equal(d.now) {
		t.Errorf("cut off: %v", got)
	}
	if got := d.posts.BlockedBy(access.Policy{Anonymous: access.None, LoopbackOff: true}); len(got) != 2 {
		t.Errorf("cut off without loopback: %v", got)
	}
	if got := d.posts.Refused(); got != nil {
		t.Errorf("refused: %v", got)
	}
	if err := accesstest.SetPolicy(context.Background(), d.keys, access.Policy{Anonymous: access.Viewer}); err != nil {
		t.Fatal(err)
	}
	d.expect(401, "", posts)
	d.expect(403, "", posts, "from", "10.0.0.8:1", "Authorization", "Bearer "+viewer)
	d.expect(401, "", silences)
	d.expect(200, "local", posts, local...)
	got := d.posts.Refused()
	if len(got) != 2 || got[0].Address != "10.0.0.8" || got[0].Reason != "role" || got[1].Reason != "no_token" || got[1].Posts != 1 {
		t.Errorf("refused: %v", got)
	}
	// A poster that has since sent a token is not blocked.
	cutOff := func() int { return len(d.posts.BlockedBy(d.keys.Policy())) }
	before := cutOff()
	d.expect(200, "token:prom", posts, "Authorization", "Bearer "+secret)
	if before != 1 || cutOff() != 0 || len(d.posts.Refused()) != 2 {
		t.Errorf("%d were cut off, and %d are; refused were %v", before, cutOff(), d.posts.Refused())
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
	if err := testutil.GatherAndCompare(d.registry, strings.NewReader(want), "tocsin_alert_posts_refused_total"); err != nil {
		t.Error(err)
	}
}

// The log covers only PostsWindow, and a limited number of addresses.
func TestPosterLogExpires(t *testing.T) {
	d := newFixture(t, "")
	if err := accesstest.SetPolicy(context.Background(), d.keys, access.Policy{Anonymous: access.Viewer}); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		d.ask(posts)
		d.now = d.now.Add(time.Minute)
	}
	if got := d.posts.Refused(); len(got) != 1 || got[0].Posts < 4 || got[0].Posts > 5 {
		t.Errorf("one a minute: %v", got)
	}
	d.now = d.now.Add(access.PostsWindow - time.Minute - 1)
	if got := d.posts.Refused(); len(got) != 1 || got[0].Posts != 1 {
		t.Errorf("just before the last one goes: %v", got)
	}
	d.now = d.now.Add(1)
	if got := d.posts.Refused(); len(got) != 0 {
		t.Errorf("after the window: %v", got)
	}
	for i := range 1000 {
		d.ask(posts, "from", fmt.Sprintf("10.1.%d.%d:1", i/250, i%250))
		d.now = d.now.Add(time.Millisecond)
	}
	if got := d.posts.Refused(); len(got) != 64 || got[0].Address != "10.1.3.249" {
		t.Errorf("%d are kept, the first %v", len(got), got[0])
	}
}
