package app_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cmd/internal/app"
)

// largeAlerts is the number of alerts from postLarge that make the saved alerts count as large.
const largeAlerts = 36

// postLarge posts count alerts of 60 kB each, in one group.
func (n *testNode) postLarge(t *testing.T, name string, count int, ends time.Time) {
	t.Helper()
	for i := range count {
		body := fmt.Sprintf(`[{"labels":{"alertname":%q,"i":"%d"},"annotations":{"text":%q},"endsAt":%q}]`,
			name, i, strings.Repeat("x", 60_000), ends.Format(time.RFC3339Nano))
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

// newMuteCluster returns a cluster whose receiver has no integration, so that large alerts cost little.
func newMuteCluster(t *testing.T, size int) *powerCutCluster {
	t.Helper()
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte("route: {receiver: nobody, group_by: [alertname]}\nreceivers: [{name: nobody}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &powerCutCluster{testCluster: newTestClusterWith(t, size, func(n *testNode) { n.opts.Settings.ConfigFile = file })}
	t.Cleanup(p.shutdowns.Wait)
	return p
}

// I11: only two early deaths in a row discard the saved alerts.
func TestCrashLoopDiscardsSavedAlerts(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	// The first process loads no alerts, so its end never counts.
	for _, tc := range []struct {
		name, steps  string
		posted, want int
	}{
		{"two deaths", "stop start kill start kill start", largeAlerts, 0},
		{"two deaths with few alerts", "stop start kill start kill start", 1, 1},
		{"one death", "stop start kill start", largeAlerts, largeAlerts},
		{"clean restarts", "stop start stop start stop start", largeAlerts, largeAlerts},
		{"clean restart between deaths", "stop start kill start stop start kill start", largeAlerts, largeAlerts},
		{"late second death", "stop start kill start survive kill start", largeAlerts, largeAlerts},
		{"bad file", "stop start kill bad-file bad-file start", largeAlerts, largeAlerts},
		{"busy port", "stop start kill busy-port busy-port start", largeAlerts, largeAlerts},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newMuteCluster(t, 1)
				n := p.nodes[0]
				failToStart := func(cause string, spoil func(*app.Options)) {
					n.host = p.net.Host(n.ip)
					p.bind(n)
					o := n.opts
					spoil(&o)
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					if err := app.Serve(ctx, o, nil); err == nil || !strings.Contains(err.Error(), cause) {
						t.Fatalf("the start returned %v, want an error with %q", err, cause)
					}
					p.net.Crash(n.ip) // free the port
				}
				n.postLarge(t, "Runaway", tc.posted, time.Now().Add(time.Hour))
				for step := range strings.FieldsSeq(tc.steps) {
					switch step {
					case "start":
						p.powerOn(p.nodes)
					case "stop":
						if err := n.Close(context.Background()); err != nil {
							t.Fatal(err)
						}
					case "kill":
						p.powerOff(p.nodes)
					case "survive":
						time.Sleep(15*time.Minute + time.Second)
					case "bad-file": // it is read after the alerts
						failToStart("missing.yml", func(o *app.Options) {
							l, err := n.host.Listen(9093)
							if err != nil {
								t.Fatal(err)
							}
							o.Overrides.Listeners, o.Settings.Web.Server.ConfigFile = []net.Listener{l}, "missing.yml"
						})
					case "busy-port":
						failToStart("in use", func(o *app.Options) {
							o.Overrides.NoWeb, o.Settings.Web.ListenAddresses = false, []string{busy.Addr().String()}
						})
					}
				}
				if got := n.StoredAlerts(); got != tc.want {
					t.Errorf("after %q, the node has %d alerts, want %d", tc.steps, got, tc.want)
				}
			})
		})
	}
}

// One kill of all nodes discards nothing. A node that then dies again takes only the firing alerts from
// its peers.
func TestCrashLoopTakesNoEndedAlertsFromPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newMuteCluster(t, 3)
		victim, peer := p.nodes[0], p.nodes[1]
		peer.postLarge(t, "Runaway", largeAlerts, time.Now().Add(time.Hour))
		p.post(`{"alertname":"Firing"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Second)
		for _, n := range p.nodes { // an upgrade
			if err := n.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
			p.start(n)
		}
		p.powerOff(p.nodes)
		p.powerOn(p.nodes)
		for _, n := range p.nodes {
			if got := n.StoredAlerts(); got != largeAlerts+1 {
				t.Fatalf("after one kill, %s has %d alerts, want %d", n.ip, got, largeAlerts+1)
			}
		}

		waitFor(t, time.Minute, "the cluster has a quorum", func() bool { return victim.Cluster().Peers.Quorum().Held })
		p.powerOff(p.nodes[:1])
		peer.postLarge(t, "Runaway", largeAlerts, time.Now())
		time.Sleep(time.Second)
		p.powerOn(p.nodes[:1])
		waitFor(t, time.Minute, "the node has its peers' alerts", func() bool { return victim.StoredAlerts() > 0 })
		time.Sleep(5 * time.Second)
		if got := victim.StoredAlerts(); got != 1 {
			t.Errorf("after two deaths, the node has %d alerts, want only the firing one", got)
		}

		peer.postLarge(t, "Later", 1, time.Now())
		waitFor(t, time.Minute, "the node accepts a later end from its peer", func() bool { return victim.StoredAlerts() == 2 })
	})
}
