// These tests spend much of their time in TLS handshakes, and ML-KEM is a third of each. The tests of
// cluster/transport and of the binary use Go's default key exchange.
//go:debug tlsmlkem=0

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
	"testing/synctest"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// testCluster is a cluster of whole nodes on an in-memory network, for use in a synctest bubble.
// Only the network is replaced.
type testCluster struct {
	t        *testing.T
	net      *clustertest.Network
	receiver *fakeReceiver
	nodes    []*testNode
}

type testNode struct {
	*app.Node
	ip   string
	opts app.Options
	host *clustertest.Host
	// wrapConn, if set, wraps the connections that the node opens to other nodes.
	wrapConn func(net.Conn) net.Conn
}

// clusterPort is the port on which the test nodes talk to each other.
const clusterPort = 9094

const testConfig = `route:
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

// newTestCluster starts size nodes that form a cluster together, and waits until all
// of them are members.
func newTestCluster(t *testing.T, size int) *testCluster {
	t.Helper()
	return newTestClusterWith(t, size, func(*testNode) {})
}

// quickTests run whole nodes, but for so little virtual time that -short, and so the race detector,
// can afford them.
var quickTests = []string{
	"TestOneNode", "TestDamagedFilesAreSetAside", "TestDamagedRecordIsRepaired", "TestMetricsAndSilenceLog",
	"TestCanceledExamineIsNotCached", "TestExamineCanBeCanceled", "TestOwnCertificatesBetweenNodes",
	"TestMissingOwnCertificates", "TestStopWhileStarting", "TestInvalidFileFailsStartupWithPeers", "TestResendIsTheNextRepeat",
}

// newEmptyCluster returns a network without nodes. With -short, it skips all but the quickTests.
func newEmptyCluster(t *testing.T) *testCluster {
	t.Helper()
	if name, _, _ := strings.Cut(t.Name(), "/"); testing.Short() && !slices.Contains(quickTests, name) {
		t.Skip("runs whole nodes")
	}
	return &testCluster{t: t, net: clustertest.New(1)}
}

// newTestClusterWith is like newTestCluster, but calls configure for each node before it is
// started.
func newTestClusterWith(t *testing.T, size int, configure func(*testNode)) *testCluster {
	t.Helper()
	tc := newEmptyCluster(t)
	tc.receiver = newFakeReceiver(t, tc.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(testConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range size {
		n := tc.newNode(i, size, file)
		configure(n)
		tc.nodes = append(tc.nodes, n)
	}
	t.Cleanup(tc.stop)
	for _, n := range tc.nodes {
		tc.start(n)
	}
	for _, n := range tc.nodes {
		waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
	}
	tc.awaitFirstVersion()
	return tc
}

// awaitFirstVersion waits until all nodes have loaded the cluster's configuration. The nodes of a new
// cluster are ready a moment before the leader stores its file as the first version.
func (tc *testCluster) awaitFirstVersion() {
	tc.t.Helper()
	for _, n := range tc.nodes {
		waitFor(tc.t, time.Minute, "the cluster has a configuration", func() bool { return n.Machine().View().Config() != nil })
	}
	synctest.Wait()
}

func (tc *testCluster) newNode(i, size int, file string) *testNode {
	ip := fmt.Sprintf("10.0.0.%d", i+1)
	n := &testNode{ip: ip, host: tc.net.Host(ip)}
	s := app.DefaultSettings()
	s.ConfigFile = file
	s.DataDir = tc.t.TempDir()
	s.Cluster.ListenAddress = n.host.Address(clusterPort)
	s.Cluster.PeerName = fmt.Sprintf("node%d", i+1)
	if size > 1 {
		s.Raft.BootstrapExpect = size
		for peer := range size {
			s.Cluster.Peers = append(s.Cluster.Peers, fmt.Sprintf("10.0.0.%d:%d", peer+1, clusterPort))
		}
	}
	n.opts = app.Options{Settings: s, Logger: slog.New(slog.NewTextHandler(tc.t.Output(), &slog.HandlerOptions{Level: logLevel()})).With("node", s.Cluster.PeerName)}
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
func (tc *testCluster) start(n *testNode) {
	tc.t.Helper()
	if err := tc.open(n); err != nil {
		tc.t.Fatalf("open %s: %v", n.ip, err)
	}
}

// open is like start, but returns the error. The node can be opened again after one.
func (tc *testCluster) open(n *testNode) (err error) {
	tc.t.Helper()
	tc.bind(n)
	if n.Node, err = app.OpenOrCopy(tc.t.Context(), n.opts); err != nil {
		tc.net.Crash(n.ip) // free the port
	}
	return err
}

// bind binds the node's cluster port, and makes its options use the test network.
func (tc *testCluster) bind(n *testNode) {
	tc.t.Helper()
	port := clusterPort
	if !n.opts.Settings.IsClustered() {
		port++ // Raft then listens where no other node looks for it
	}
	stream, packets, err := n.host.Bind(port)
	if err != nil {
		tc.t.Fatal(err)
	}
	if port != clusterPort {
		packets.Close()
		packets = nil
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.host.Dial(ctx, address) }
	n.opts.Overrides.NoWeb = true
	n.opts.Overrides.Transports = cluster.Transports{Stream: stream, Packets: packets, Dial: n.dialByName, Resolve: n.host.Resolve}
	n.opts.Overrides.ReceiverDial = dial
}

// dialByName resolves host names, as a real dialer does.
func (n *testNode) dialByName(ctx context.Context, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if ips, err := n.host.Resolve(ctx, host); err == nil && len(ips) > 0 {
		address = net.JoinHostPort(ips[0], port)
	}
	c, err := n.host.Dial(ctx, address)
	if err == nil && n.wrapConn != nil {
		c = n.wrapConn(c)
	}
	return c, err
}

func (tc *testCluster) stop() {
	for _, n := range tc.nodes {
		if n.Node == nil {
			continue
		}
		if err := n.Close(context.Background()); err != nil {
			tc.t.Errorf("close %s: %v", n.ip, err)
		}
	}
	tc.receiver.Close()
	clustertest.Drain()
}

// leader returns the leader and the other nodes.
func (tc *testCluster) leader() (leader *testNode, followers []*testNode) {
	for _, n := range tc.nodes {
		if n.Cluster().Status().Node.State == model.StateLeader {
			leader = n
		} else {
			followers = append(followers, n)
		}
	}
	return leader, followers
}

// post posts an alert to all nodes, as Prometheus does.
func (tc *testCluster) post(labels string, ends time.Time) {
	tc.t.Helper()
	body := fmt.Sprintf(`[{"labels":%s,"startsAt":%q,"endsAt":%q}]`, labels,
		time.Now().Add(-time.Second).Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, n := range tc.nodes {
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			tc.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

// socketContext returns a context that marks a request as root's on the admin socket.
func socketContext(ctx context.Context) context.Context {
	return access.WithPeer(ctx, access.Peer{UID: 0})
}

// do sends a request as if on the admin socket.
func (n *testNode) do(method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(socketContext(context.Background()), method, path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:4242"
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, r)
	return w
}

// waitFor polls cond every 100 ms of virtual time, and fails the test after timeout.
func waitFor(t *testing.T, timeout time.Duration, desc string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !cond(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %s waiting until %s", timeout, desc)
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

// fakeReceiver is a webhook receiver on the test network.
type fakeReceiver struct{ *testkit.Sink }

// notification is a message that the fakeReceiver got.
type notification struct {
	*testkit.Message
	At time.Time
	ID string
}

func newFakeReceiver(t *testing.T, host *clustertest.Host) *fakeReceiver {
	t.Helper()
	listener, err := host.Listen(80)
	if err != nil {
		t.Fatal(err)
	}
	return &fakeReceiver{testkit.NewSinkOn("hook", listener)}
}

// notifications returns all received messages.
func (in *fakeReceiver) notifications() []notification {
	var out []notification
	for _, a := range in.Arrivals() {
		if a.Problem != "" {
			panic(a.Problem)
		}
		out = append(out, notification{Message: a.Message, At: a.At, ID: a.Header.Get("Idempotency-Key")})
	}
	return out
}

// notificationsFor returns the notifications with the given alertname and status.
func (in *fakeReceiver) notificationsFor(name, status string) []notification {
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
func (tc *testCluster) isSettled() bool {
	leaders := 0
	first := tc.nodes[0].Machine().View()
	for _, n := range tc.nodes {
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
func (tc *testCluster) isolate() {
	for i, n := range tc.nodes {
		tc.partition(n, tc.nodes[:i])
	}
}

// partition separates n from each node in others. It first lets the sends that are due at this
// instant finish, because a partition between a send and its settlement may cause a duplicate (I2).
func (tc *testCluster) partition(n *testNode, others []*testNode) {
	synctest.Wait()
	for _, o := range others {
		if o != n {
			tc.net.Split([]string{n.ip}, []string{o.ip})
		}
	}
}

// scenario fires and resolves alerts, each in its own group.
type scenario struct {
	*testCluster
	postedAt map[string]time.Time // when each "name/status" was posted
}

func newScenario(tc *testCluster) *scenario {
	return &scenario{testCluster: tc, postedAt: make(map[string]time.Time)}
}

func (s *scenario) fire(name string) {
	s.postedAt[name+"/firing"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(2*time.Hour))
}

func (s *scenario) resolve(name string) {
	s.postedAt[name+"/resolved"] = time.Now()
	s.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(-time.Millisecond))
}

// wantNotified checks that an alert was notified with the given status between minCount and
// maxCount times, always with the same delivery ID. It returns the delay of the first notification.
func (s *scenario) wantNotified(name, status string, minCount, maxCount int) time.Duration {
	s.t.Helper()
	got := s.receiver.notificationsFor(name, status)
	if len(got) < minCount || len(got) > maxCount {
		s.t.Errorf("%s %s was notified %d times, want %d to %d", name, status, len(got), minCount, maxCount)
	}
	var first time.Duration
	for i, p := range got {
		if p.ID == "" || p.ID != got[0].ID {
			s.t.Errorf("%s %s: delivery IDs are %q and %q, want them equal (I3)", name, status, got[0].ID, p.ID)
		}
		if d := p.At.Sub(s.postedAt[name+"/"+status]); i == 0 || d < first {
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

const testGroupWait = 2 * time.Second

// wantNothingSince checks that nothing was notified after the time healed.
func (s *scenario) wantNothingSince(healed time.Time) {
	s.t.Helper()
	for _, p := range s.receiver.notifications() {
		if p.At.After(healed) {
			s.t.Errorf("notified %v after the heal: %s %s (%s)", p.At.Sub(healed), p.Status, p.GroupKey, p.Reason)
		}
	}
}
