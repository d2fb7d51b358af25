package app_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

const restartConfig = `route:
  receiver: team
  group_by: [alertname]
  group_wait: 2s
  group_interval: 30s
  repeat_interval: 12h
inhibit_rules:
  - source_matchers: [alertname = Roof]
    target_matchers: [alertname = Floor]
receivers:
  - name: team
    webhook_configs:
      - url: http://10.0.0.100:80/hook
`

// powerCutCluster simulates power cuts: nodes stop instantly, and restart with the contents of
// their disks.
type powerCutCluster struct {
	*testCluster
	t0        time.Time      // all times in a test are relative to t0
	shutdowns sync.WaitGroup // of nodes that were killed
}

func newPowerCutCluster(t *testing.T, configure func(*testNode)) *powerCutCluster {
	t.Helper()
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(restartConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &powerCutCluster{testCluster: newTestClusterWith(t, 3, func(n *testNode) {
		n.opts.Settings.ConfigFile = file
		configure(n)
	})}
	t.Cleanup(p.shutdowns.Wait)
	// An alert that arrives before a dispatcher runs the cluster's configuration has a shorter group wait.
	for _, n := range p.nodes {
		waitFor(t, time.Minute, "the node notifies with the cluster's configuration", func() bool {
			synctest.Wait()
			s := n.status(t)
			return s.Node.ConfigRev > 0 && !slices.ContainsFunc(s.Peers, func(p model.Peer) bool { return p.Silent })
		})
	}
	p.t0 = time.Now()
	return p
}

// sleepUntil sleeps until t0+d.
func (p *powerCutCluster) sleepUntil(d time.Duration) { time.Sleep(time.Until(p.t0.Add(d))) }

// powerOff kills nodes. It first copies their data directories while all goroutines are blocked, so
// that the cleanup of the old nodes cannot change the data.
func (p *powerCutCluster) powerOff(nodes []*testNode) {
	p.t.Helper()
	synctest.Wait()
	for _, n := range nodes {
		dead, dir := n.Node, p.t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(n.opts.Settings.DataDir)); err != nil {
			p.t.Fatal(err)
		}
		n.opts.Settings.DataDir, n.Node = dir, nil
		p.net.Kill(n.ip)
		p.shutdowns.Go(func() {
			_ = dead.Cluster().Close()
			_ = dead.Close(context.Background())
		})
	}
}

func (p *powerCutCluster) powerOn(nodes []*testNode) {
	p.t.Helper()
	for _, n := range nodes {
		n.host = p.net.Host(n.ip)
		p.start(n)
	}
}

// postAlert posts an alert to all running nodes. Its start and end are relative to t0.
func (p *powerCutCluster) postAlert(labels string, starts, ends time.Duration) {
	p.t.Helper()
	body := fmt.Sprintf(`[{"labels":%s,"startsAt":%q,"endsAt":%q}]`, labels,
		p.t0.Add(starts).Format(time.RFC3339Nano), p.t0.Add(ends).Format(time.RFC3339Nano))
	for _, n := range p.nodes {
		if n.Node == nil {
			continue
		}
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			p.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

// wantedNotification is an expected notification: its status, its number of alerts, and a time
// range relative to t0.
type wantedNotification struct {
	status   string
	alerts   int
	from, to time.Duration
}

// expectNotifications checks that the notifications for an alertname are exactly those in want.
// reason explains the expectation in a failure message.
func (p *powerCutCluster) expectNotifications(name, reason string, want ...wantedNotification) {
	p.t.Helper()
	var sent []string
	matches := true
	for _, g := range p.receiver.notifications() {
		if len(g.Alerts) == 0 || g.Alerts[0].Labels["alertname"] != name {
			continue
		}
		at, i := g.At.Sub(p.t0), len(sent)
		sent = append(sent, fmt.Sprintf("%s of %d at %v", g.Status, len(g.Alerts), at))
		matches = matches && i < len(want) && want[i].status == g.Status && want[i].alerts == len(g.Alerts) && want[i].from <= at && at <= want[i].to
	}
	if !matches || len(sent) != len(want) {
		p.t.Errorf("notifications for %s: got [%s], want %v (%s)", name, strings.Join(sent, ", "), want, reason)
	}
}

// TestPowerFailure kills all nodes at 50 s, and starts them 13 s later. Each alert covers one case:
//
//   - Stays is valid for an hour.
//   - Ends resolves just before the power cut.
//   - Lapses is never refreshed, and Fires is refreshed only after the restart.
//   - Roof inhibits Floor.
//   - Unsaid starts too shortly before the power cut to be notified.
//   - Old is a group that gets a new alert after the restart.
func TestPowerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s, interval = time.Second, 30 * time.Second
		p := newPowerCutCluster(t, func(*testNode) {})
		for _, name := range []string{"Ends", "Lapses", "Fires", "Roof", "Stays"} {
			p.postAlert(fmt.Sprintf(`{"alertname":%q}`, name), -s, 60*s)
		}
		p.postAlert(`{"alertname":"Stays"}`, -s, 3600*s)
		time.Sleep(s) // let the inhibiting alerts arrive first
		p.postAlert(`{"alertname":"Floor"}`, 0, 60*s)
		p.sleepUntil(40 * s)
		p.postAlert(`{"alertname":"Old","i":"1"}`, 40*s, 3600*s)
		p.sleepUntil(49 * s)
		p.postAlert(`{"alertname":"Ends"}`, -s, 49*s)
		p.postAlert(`{"alertname":"Unsaid"}`, 48*s, 60*s)
		p.postAlert(`{"alertname":"Old","i":"3"}`, 48*s, 60*s) // it fires only while all nodes are down
		p.sleepUntil(50 * s)
		p.powerOff(p.nodes)

		p.sleepUntil(63 * s)
		p.powerOn(p.nodes)
		p.sleepUntil(64 * s)
		p.postAlert(`{"alertname":"Floor"}`, 0, 304*s)
		p.postAlert(`{"alertname":"Old","i":"2"}`, 64*s, 3600*s)
		p.sleepUntil(70 * s)
		p.postAlert(`{"alertname":"Unsaid"}`, 48*s, 3600*s)
		p.sleepUntil(80 * s)
		p.postAlert(`{"alertname":"Fires"}`, -s, 3600*s)
		p.postAlert(`{"alertname":"Roof"}`, -s, 3600*s)
		p.sleepUntil(300 * s)

		first := wantedNotification{"firing", 1, 2 * s, 4 * s}
		p.expectNotifications("Stays", "I11: a restart does not repeat a notification", first)
		p.expectNotifications("Ends", "I11: the resolution had not been notified before the power cut", first, wantedNotification{"resolved", 1, 63 * s, 73 * s})
		p.expectNotifications("Lapses", "an alert that timed out during the outage gets another minute to be refreshed", first, wantedNotification{"resolved", 1, 123 * s, 123*s + interval})
		p.expectNotifications("Fires", "I17: an alert survives an outage during which it could not be refreshed", first)
		p.expectNotifications("Roof", "I17: an inhibiting alert survives an outage during which it could not be refreshed", first)
		p.expectNotifications("Floor", "inhibition applies from the first flush after the restart")
		p.expectNotifications("Old", "I11: a new alert waits for a group interval since the last notification, and no longer",
			wantedNotification{"firing", 1, 42 * s, 43 * s}, wantedNotification{"firing", 2, 42*s + interval, 44*s + interval})
		p.expectNotifications("Unsaid", "an alert that was not notified before the power cut is notified once it is refreshed", wantedNotification{"firing", 1, 70 * s, 74 * s})
	})
}

// A node that restarts with alerts that the other nodes have long since deleted causes no
// notification (I17).
func TestStaleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		p := newPowerCutCluster(t, func(n *testNode) { n.opts.Settings.Alerts.GCInterval = time.Minute })
		stale := p.nodes[2:]
		p.postAlert(`{"alertname":"Known"}`, -s, 60*s)
		p.postAlert(`{"alertname":"Group","i":"1"}`, -s, 3600*s)
		p.sleepUntil(9 * s)
		p.postAlert(`{"alertname":"Blip"}`, 9*s, 69*s)
		p.postAlert(`{"alertname":"Group","i":"2"}`, 9*s, 69*s)
		p.sleepUntil(10 * s)
		p.powerOff(stale)
		p.postAlert(`{"alertname":"Blip"}`, 9*s, 10*s)
		p.postAlert(`{"alertname":"Group","i":"2"}`, 9*s, 10*s)
		p.sleepUntil(30 * s)
		p.postAlert(`{"alertname":"Known"}`, -s, 30*s)
		p.sleepUntil(80 * s)
		p.powerOn(stale)
		p.sleepUntil(175 * s)

		first := wantedNotification{"firing", 1, 2 * s, 4 * s}
		p.expectNotifications("Known", "the alert resolved while the node was down", first, wantedNotification{"resolved", 1, 30 * s, 64 * s})
		p.expectNotifications("Blip", "the alert resolved before its first notification")
		p.expectNotifications("Group", "one alert resolved before its first notification, in a group with another that keeps firing", first, wantedNotification{"firing", 2, 30 * s, 35 * s})
	})
}
