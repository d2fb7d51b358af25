package app_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// lab is a cluster of whole nodes on an in-memory network, for use in a synctest bubble. Only the
// network is replaced.
type lab struct {
	t     *testing.T
	net   *clustertest.Network
	inbox *inbox
	nodes []*labNode
}

type labNode struct {
	*app.Node
	ip   string
	opts app.Options
	host *clustertest.Host
}

// clusterPort is the port between the nodes of the lab.
const clusterPort = 9094

const labConfig = `route:
  receiver: team
  group_by: [alertname]
  group_wait: 2s
  group_interval: 30s
  repeat_interval: 12h
receivers:
  - name: team
    webhook_configs:
      - url: http://10.0.0.100:80/hook
`

// newLab starts size nodes that form a cluster together, and waits until all
// of them are members.
func newLab(t *testing.T, size int) *lab {
	t.Helper()
	return newLabWith(t, size, func(*labNode) {})
}

// newLabWith is like newLab, but calls change for each node before it is started.
func newLabWith(t *testing.T, size int, change func(*labNode)) *lab {
	t.Helper()
	l := &lab{t: t, net: clustertest.New(1)}
	l.inbox = newInbox(t, l.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(labConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range size {
		n := l.newNode(i, size, file)
		change(n)
		l.nodes = append(l.nodes, n)
	}
	t.Cleanup(l.stop)
	for _, n := range l.nodes {
		l.start(n)
	}
	for _, n := range l.nodes {
		waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
	}
	return l
}

// withTLS makes a node use TLS between nodes, as it does outside of tests.
func withTLS(n *labNode) { n.opts.Overrides.Security.OverInjected = true }

func (l *lab) newNode(i, size int, file string) *labNode {
	ip := fmt.Sprintf("10.0.0.%d", i+1)
	n := &labNode{ip: ip, host: l.net.Host(ip)}
	s := app.DefaultSettings()
	s.ConfigFile = file
	s.DataDir = l.t.TempDir()
	s.Cluster.ListenAddress = n.host.Address(clusterPort)
	s.Cluster.PeerName = fmt.Sprintf("node%d", i+1)
	if size > 1 {
		s.Raft.BootstrapExpect = size
		for peer := range size {
			s.Cluster.Peers = append(s.Cluster.Peers, fmt.Sprintf("10.0.0.%d:%d", peer+1, clusterPort))
		}
	}
	n.opts = app.Options{Settings: s, Logger: slog.New(slog.NewTextHandler(l.t.Output(), &slog.HandlerOptions{Level: logLevel()})).With("node", s.Cluster.PeerName)}
	return n
}

// logLevel returns the level in TOCSIN_TEST_LOG, which defaults to warn.
func logLevel() slog.Level {
	level := slog.LevelWarn
	if text := os.Getenv("TOCSIN_TEST_LOG"); text != "" {
		if err := level.UnmarshalText([]byte(text)); err != nil {
			panic(err)
		}
	}
	return level
}

// start opens the node on its host.
func (l *lab) start(n *labNode) {
	l.t.Helper()
	stream, packets, err := n.host.Bind(clusterPort)
	if err != nil {
		l.t.Fatal(err)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.host.Dial(ctx, address) }
	n.opts.Overrides.NoWeb = true
	n.opts.Overrides.Transports = cluster.Transports{Stream: stream, Packets: packets, Dial: n.dialByName, Resolve: n.host.Resolve}
	n.opts.Overrides.ReceiverDial = dial
	if n.Node, err = app.OpenOrCopy(l.t.Context(), n.opts); err != nil {
		l.t.Fatalf("open %s: %v", n.ip, err)
	}
}

// dialByName resolves host names, as a real dialer does.
func (n *labNode) dialByName(ctx context.Context, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if ips, err := n.host.Resolve(ctx, host); err == nil && len(ips) > 0 {
		address = net.JoinHostPort(ips[0], port)
	}
	return n.host.Dial(ctx, address)
}

func (l *lab) stop() {
	for _, n := range l.nodes {
		if n.Node == nil {
			continue
		}
		if err := n.Close(context.Background()); err != nil {
			l.t.Errorf("close %s: %v", n.ip, err)
		}
	}
	l.inbox.Close()
	clustertest.Drain()
}

// leader returns the leader and the other nodes.
func (l *lab) leader() (leader *labNode, others []*labNode) {
	for _, n := range l.nodes {
		if n.Cluster().Status().Node.State == model.StateLeader {
			leader = n
		} else {
			others = append(others, n)
		}
	}
	return leader, others
}

// post posts an alert to all nodes, as Prometheus does.
func (l *lab) post(labels string, ends time.Time) {
	l.t.Helper()
	body := fmt.Sprintf(`[{"labels":%s,"startsAt":%q,"endsAt":%q}]`, labels,
		time.Now().Add(-time.Second).Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, n := range l.nodes {
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			l.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

func (n *labNode) do(method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.RemoteAddr, r.Host = "127.0.0.1:4242", "localhost" // loopback has the admin role
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, r)
	return w
}

// waitFor polls holds every 100 ms of virtual time, and fails the test after limit.
func waitFor(t *testing.T, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %s waiting until %s", limit, what)
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// inbox is a receiver on the lab's network.
type inbox struct{ *testkit.Sink }

// notification is a message that the inbox received.
type notification struct {
	*testkit.Message
	At time.Time
	ID string
}

func newInbox(t *testing.T, host *clustertest.Host) *inbox {
	t.Helper()
	listener, err := host.Listen(80)
	if err != nil {
		t.Fatal(err)
	}
	return &inbox{testkit.NewSinkOn("hook", listener)}
}

// notifications returns all received messages.
func (in *inbox) notifications() []notification {
	var out []notification
	for _, a := range in.Arrivals() {
		if a.Problem != "" {
			panic(a.Problem)
		}
		out = append(out, notification{Message: a.Message, At: a.At, ID: a.Header.Get("Idempotency-Key")})
	}
	return out
}

// about returns the notifications with the given alertname and status.
func (in *inbox) about(name, status string) []notification {
	return slices.DeleteFunc(in.notifications(), func(p notification) bool {
		return p.Status != status || len(p.Alerts) == 0 || p.Alerts[0].Labels["alertname"] != name
	})
}

// logBuffer is a log that several nodes write concurrently.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// isSettled reports whether the cluster has recovered from a partition: there are no overlays or
// claims, one node leads, and all states are equal.
func (l *lab) isSettled() bool {
	leaders := 0
	first := l.nodes[0].Machine().View()
	for _, n := range l.nodes {
		s, v := n.Cluster().Status(), n.Machine().View()
		if s.Node.State == model.StateLeader {
			leaders++
		}
		if s.Node.PendingOverlays > 0 || v.ClaimCount() > 0 || v.Index() != first.Index() || v.StateHash() != first.StateHash() {
			return false
		}
	}
	return leaders == 1
}

func silenceJSON() string {
	return `{"matchers":[{"name":"a","value":"b","isRegex":false}],"startsAt":"2000-01-01T00:00:00Z","endsAt":"2100-01-01T00:00:00Z","createdBy":"t","comment":"t"}`
}

// isolate partitions every node from every other. All nodes still reach the receiver.
func (l *lab) isolate() {
	for i, n := range l.nodes {
		l.partition(n, l.nodes[:i])
	}
}

// partition separates n from others.
func (l *lab) partition(n *labNode, others []*labNode) {
	for _, o := range others {
		if o != n {
			l.net.Split([]string{n.ip}, []string{o.ip})
		}
	}
}

// scenario fires and resolves alerts, each in its own group.
type scenario struct {
	*lab
	at map[string]time.Time // when each state was posted
}

func newScenario(l *lab) *scenario { return &scenario{lab: l, at: make(map[string]time.Time)} }

func (s *scenario) fire(name string) {
	s.at[name+"/firing"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(2*time.Hour))
}

func (s *scenario) resolve(name string) {
	s.at[name+"/resolved"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(-time.Millisecond))
}

// wantNotified checks that a state was notified between least and most times, always with the same
// delivery ID. It returns the delay of the first notification.
func (s *scenario) wantNotified(name, status string, least, most int) time.Duration {
	s.t.Helper()
	got := s.inbox.about(name, status)
	if len(got) < least || len(got) > most {
		s.t.Errorf("%s %s was notified %d times, want %d to %d", name, status, len(got), least, most)
	}
	var first time.Duration
	for i, p := range got {
		if p.ID == "" || p.ID != got[0].ID {
			s.t.Errorf("%s %s: delivery IDs %q and %q (I3)", name, status, got[0].ID, p.ID)
		}
		if d := p.At.Sub(s.at[name+"/"+status]); i == 0 || d < first {
			first = d
		}
	}
	return first
}

// wantDelay checks the delay of a first notification.
func (s *scenario) wantDelay(name string, got, limit time.Duration) {
	s.t.Helper()
	s.t.Logf("%s was notified after %v", name, got)
	if got > limit {
		s.t.Errorf("%s was notified after %v, want at most %v", name, got, limit)
	}
}

const labGroupWait = 2 * time.Second

// wantNothingSince checks that nothing was notified after at.
func (s *scenario) wantNothingSince(at time.Time) {
	s.t.Helper()
	for _, p := range s.inbox.notifications() {
		if p.At.After(at) {
			s.t.Errorf("notified %v after the heal: %s %s (%s)", p.At.Sub(at), p.Status, p.GroupKey, p.Reason)
		}
	}
}
