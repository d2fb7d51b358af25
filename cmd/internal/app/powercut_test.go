package app_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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

// power simulates power cuts: nodes stop at once, and restart with the contents of their disks.
type power struct {
	*lab
	zero   time.Time
	graves sync.WaitGroup
}

func newPower(t *testing.T, change func(*labNode)) *power {
	t.Helper()
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(restartConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &power{lab: newLabWith(t, 3, func(n *labNode) {
		n.opts.Settings.ConfigFile = file
		change(n)
	})}
	t.Cleanup(p.graves.Wait)
	p.zero = time.Now()
	return p
}

// until sleeps until d after zero.
func (p *power) until(d time.Duration) { time.Sleep(time.Until(p.zero.Add(d))) }

// off kills nodes. It copies their disks while nothing runs, so that their shutdown cannot change
// the data.
func (p *power) off(nodes []*labNode) {
	p.t.Helper()
	synctest.Wait()
	for _, n := range nodes {
		dead, dir := n.Node, p.t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(n.opts.Settings.DataDir)); err != nil {
			p.t.Fatal(err)
		}
		n.opts.Settings.DataDir, n.Node = dir, nil
		p.net.Kill(n.ip)
		p.graves.Go(func() {
			_ = dead.Cluster().Close()
			_ = dead.Close(context.Background())
		})
	}
}

func (p *power) on(nodes []*labNode) {
	p.t.Helper()
	for _, n := range nodes {
		n.host = p.net.Host(n.ip)
		p.start(n)
	}
}

// send posts an alert to all running nodes. Its start and end are relative to zero.
func (p *power) send(labels string, starts, ends time.Duration) {
	p.t.Helper()
	body := fmt.Sprintf(`[{"labels":%s,"startsAt":%q,"endsAt":%q}]`, labels,
		p.zero.Add(starts).Format(time.RFC3339Nano), p.zero.Add(ends).Format(time.RFC3339Nano))
	for _, n := range p.nodes {
		if n.Node == nil {
			continue
		}
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			p.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

// message is an expected notification: its status, its number of alerts, and a time range relative
// to zero.
type message struct {
	status   string
	alerts   int
	from, to time.Duration
}

// wants checks all notifications of an alertname.
func (p *power) wants(name, why string, want ...message) {
	p.t.Helper()
	var sent []string
	good := true
	for _, g := range p.inbox.notifications() {
		if len(g.Alerts) == 0 || g.Alerts[0].Labels["alertname"] != name {
			continue
		}
		at, i := g.At.Sub(p.zero), len(sent)
		sent = append(sent, fmt.Sprintf("%s of %d at %v", g.Status, len(g.Alerts), at))
		good = good && i < len(want) && want[i].status == g.Status && want[i].alerts == len(g.Alerts) && want[i].from <= at && at <= want[i].to
	}
	if !good || len(sent) != len(want) {
		p.t.Errorf("%s was notified: %s; want %v: %s", name, strings.Join(sent, ", "), want, why)
	}
}

// TestPowerFailure kills all nodes at once, and starts them 13 s later.
func TestPowerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s, interval = time.Second, 30 * time.Second
		p := newPower(t, func(*labNode) {})
		for _, name := range []string{"Ends", "Lapses", "Fires", "Roof", "Stays"} {
			p.send(fmt.Sprintf(`{"alertname":%q}`, name), -s, 60*s)
		}
		p.send(`{"alertname":"Stays"}`, -s, 3600*s)
		time.Sleep(s) // let the inhibiting alerts arrive first
		p.send(`{"alertname":"Floor"}`, 0, 60*s)
		p.until(40 * s)
		p.send(`{"alertname":"Old","i":"1"}`, 40*s, 3600*s)
		p.until(49 * s)
		p.send(`{"alertname":"Ends"}`, -s, 49*s)
		p.send(`{"alertname":"Unsaid"}`, 48*s, 60*s)
		p.send(`{"alertname":"Old","i":"3"}`, 48*s, 60*s) // it fires only while all nodes are down
		p.until(50 * s)
		p.off(p.nodes)

		p.until(63 * s)
		p.on(p.nodes)
		p.until(64 * s)
		p.send(`{"alertname":"Floor"}`, 0, 304*s)
		p.send(`{"alertname":"Old","i":"2"}`, 64*s, 3600*s)
		p.until(70 * s)
		p.send(`{"alertname":"Unsaid"}`, 48*s, 3600*s)
		p.until(80 * s)
		p.send(`{"alertname":"Fires"}`, -s, 3600*s)
		p.send(`{"alertname":"Roof"}`, -s, 3600*s)
		p.until(300 * s)

		first := message{"firing", 1, 2 * s, 4 * s}
		p.wants("Stays", "I11: it was notified, and keeps firing", first)
		p.wants("Ends", "I11: it had not been resolved before", first, message{"resolved", 1, 63 * s, 73 * s})
		p.wants("Lapses", "its source gets another minute to refresh it", first, message{"resolved", 1, 123 * s, 123*s + interval})
		p.wants("Fires", "I17: its source could not refresh it while all were down", first)
		p.wants("Roof", "I17: the same, and it inhibits", first)
		p.wants("Floor", "inhibition holds from the first flush")
		p.wants("Old", "I11: a new alert waits for a group interval since the last notification, and no longer",
			message{"firing", 1, 42 * s, 43 * s}, message{"firing", 2, 42*s + interval, 44*s + interval})
		p.wants("Unsaid", "it was not notified before, and its source has refreshed it", message{"firing", 1, 70 * s, 74 * s})
	})
}

// A node that restarts with alerts that the others have long forgotten causes no notification
// (I17).
func TestStaleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		p := newPower(t, func(n *labNode) { n.opts.Settings.Alerts.GCInterval = time.Minute })
		stale := p.nodes[2:]
		p.send(`{"alertname":"Known"}`, -s, 60*s)
		p.send(`{"alertname":"Group","i":"1"}`, -s, 3600*s)
		p.until(9 * s)
		p.send(`{"alertname":"Blip"}`, 9*s, 69*s)
		p.send(`{"alertname":"Group","i":"2"}`, 9*s, 69*s)
		p.until(10 * s)
		p.off(stale)
		p.send(`{"alertname":"Blip"}`, 9*s, 10*s)
		p.send(`{"alertname":"Group","i":"2"}`, 9*s, 10*s)
		p.until(30 * s)
		p.send(`{"alertname":"Known"}`, -s, 30*s)
		p.until(80 * s)
		p.on(stale)
		p.until(175 * s)

		first := message{"firing", 1, 2 * s, 4 * s}
		p.wants("Known", "it was resolved while the node was down", first, message{"resolved", 1, 30 * s, 64 * s})
		p.wants("Blip", "it resolved before its first notification")
		p.wants("Group", "the same, beside an alert that keeps firing", first, message{"firing", 2, 30 * s, 35 * s})
	})
}
