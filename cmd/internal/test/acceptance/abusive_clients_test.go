//go:build system

package acceptance_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestAbusiveClientsDoNotDelayNotifications checks that a new alert is notified on time while
// clients open more connections than the file limit allows, request responses that they never read,
// and create the most expensive silence allowed.
func TestAbusiveClientsDoNotDelayNotifications(t *testing.T) {
	testkit.SkipOracle(t, 99, "limits on connections and expressions")
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{
		Config: config(hook, routing{wait: "1s"}),
		Wrap:   []string{"sh", "-c", `ulimit -n 400; exec "$0" "$@"`},
	})
	longName := strings.Repeat("a", 64)
	silence := func(alternatives int) testkit.APISilence {
		return testkit.APISilence{
			Matchers: []testkit.APIMatcher{{Name: "alertname", Value: strings.Repeat(".*z|", alternatives) + "z", IsRegex: true}},
			StartsAt: time.Now(), EndsAt: time.Now().Add(time.Hour), CreatedBy: "me", Comment: "costly",
		}
	}
	maxAlternatives := 0 // Find the largest accepted silence by binary search. All accepted silences stay active.
	for step := 4096; step > 0; step /= 2 {
		if _, r := n.PutSilence(silence(maxAlternatives + step)); r.Code == http.StatusOK {
			maxAlternatives += step
		} else if !strings.Contains(r.Body, "too costly") {
			t.Fatalf("a silence of %d alternatives: %v", maxAlternatives+step, r)
		}
	}
	t.Logf("the costliest silence has %d alternatives", maxAlternatives)
	var bulkyAlerts []testkit.APIAlert // short names keep these cheap to match
	for i := range 100 {
		bulkyAlerts = append(bulkyAlerts, testkit.A("alertname", "known", "i", fmt.Sprint(i)).Annotate("text", strings.Repeat("x", 50000)).API(time.Now()))
	}
	if r := n.PostAlerts(bulkyAlerts...); r.Code != http.StatusOK {
		t.Fatal(r)
	}
	if !hook.Await(1, waitTimeout) {
		t.Fatal("the first alerts were not notified")
	}
	slowdown := testkit.Slowdown(t) // before the abuse, which must not raise its own allowance
	// The node closes the longest idle connection first, and may do so just as a post reuses it.
	n.Client.Close()
	address := strings.TrimPrefix(n.Base, "http://")
	for i := range 520 {
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		defer c.Close()
		if i%26 == 0 {
			_ = c.(*net.TCPConn).SetReadBuffer(4096)
			_, _ = io.WriteString(c, "GET /api/v2/alerts HTTP/1.1\r\nHost: a\r\n\r\n")
		}
	}
	for i := range 3 {
		posted, before := time.Now(), len(hook.Accepted())
		if r := n.PostAlerts(testkit.A("alertname", fmt.Sprint(longName, i)).API(posted)); r.Code != http.StatusOK {
			t.Fatal(r)
		}
		if !hook.Await(before+1, waitTimeout) {
			t.Fatal("the new alert was not notified")
		}
		late := time.Since(posted) - time.Second
		if allowed := testkit.Seconds(slowdown); late > allowed {
			t.Errorf("the notification of a new alert is %v late, want at most %v", late, allowed)
		}
		t.Logf("%v late, with a slowdown of %.1f", late, slowdown)
	}
}
