package alertsync

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/exchange"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/loop"
)

// An end reaches the peers at once. Its reposts wait for the next round, or nearly every post of Prometheus would cost
// a request to each peer.
func TestRepostedEndWaitsForTheNextRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2, make([]time.Duration, 2))
		defer c.close()
		n, peer := c.nodes[0], c.nodes[1]
		ended := n.newAlert("a", -time.Second, "")
		for _, post := range []struct {
			name, text string
			lastsFor   time.Duration
			wantAtOnce bool
		}{
			{name: "the end", text: "first", wantAtOnce: true},
			{name: "the same text", text: "first"},
			{name: "another text", text: "second"},
			{name: "a later end", text: "third", lastsFor: time.Second, wantAtOnce: true},
			{name: "a new firing", text: "third", lastsFor: time.Hour, wantAtOnce: true},
		} {
			time.Sleep(loop.UntilTick(exchange.RefreshInterval) + 100*time.Millisecond)
			a := ended
			a.Annotations = alert.NewAnnotations(map[string]string{"text": post.text})
			a.EndsAt += int64(post.lastsFor)
			a.UpdatedAt = n.now().UnixNano()
			hold(n.store.alerts.Put(n.now(), []alert.Alert{a}))

			time.Sleep(100 * time.Millisecond)
			if atOnce := maps.Equal(n.state(), peer.state()); atOnce != post.wantAtOnce {
				t.Errorf("%s reached the peer at once: %v, want %v", post.name, atOnce, post.wantAtOnce)
			}
			time.Sleep(exchange.RefreshInterval)
			if !maps.Equal(n.state(), peer.state()) {
				t.Errorf("a round after %s, the peer has %v, want %v", post.name, peer.state(), n.state())
			}
		}
	})
}
