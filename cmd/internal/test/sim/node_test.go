package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
	"tocsin/dispatcher"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// clusterPort is the port for traffic between nodes.
const clusterPort = 9094

// host is a simulated machine with a disk and a clock. It is shared by member (runs of one cluster)
// and machine (runs of several).
type host struct {
	network *clustertest.Network
	ip      string
	// root is the disk. It has one data directory for each boot.
	root string
	boot int
	// noClusterPort starts the node with an empty --cluster.listen-address.
	noClusterPort bool
	// clockOffset is how far the clock is ahead, in nanoseconds.
	clockOffset atomic.Int64
	// receiverAddress, if set, is where the node's new connections to any receiver go.
	receiverAddress atomic.Pointer[string]
}

// dataDir returns the data directory of the current or next boot.
func (h *host) dataDir() string { return filepath.Join(h.root, fmt.Sprint(h.boot)) }

func (h *host) now() time.Time { return time.Now().Add(time.Duration(h.clockOffset.Load())) }

// open opens a node on the host's network and disk.
func (h *host) open(o app.Options) (*app.Node, error) {
	endpoint := h.network.Host(h.ip)
	port := clusterPort
	if h.noClusterPort {
		port++ // stands for a free loopback port
	}
	stream, packets, err := endpoint.Bind(port)
	if err != nil {
		return nil, err
	}
	o.Settings.DataDir, o.Settings.Cluster.ListenAddress, o.Settings.Cluster.PeerTimeout = h.dataDir(), endpoint.Address(clusterPort), peerTimeout
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		if diverted := h.receiverAddress.Load(); diverted != nil {
			address = *diverted
		}
		return endpoint.Dial(ctx, address)
	}
	o.Overrides = app.Overrides{
		NoWeb: true, LogLimit: o.Overrides.LogLimit, OnFlush: o.Overrides.OnFlush, ReceiverDial: dial,
		Transports: cluster.Transports{Stream: stream, Packets: packets, Dial: endpoint.Dial, Resolve: endpoint.Resolve},
	}
	if h.noClusterPort {
		_ = packets.Close()
		o.Settings.Cluster.ListenAddress, o.Overrides.Transports.Packets = "", nil
	}
	node, err := app.Open(context.Background(), o)
	if err != nil {
		h.network.Kill(h.ip)
		_ = packets.Close()
	}
	return node, err
}

// crash kills a node. The caller must have called synctest.Wait. The next boot gets a copy of the
// files, so that the killed process can no longer change them, and data that it has not written yet
// is lost.
func (h *host) crash(dead *app.Node, dying *sync.WaitGroup) {
	from := h.dataDir()
	h.boot++
	copyDir(from, h.dataDir())
	h.network.Kill(h.ip)
	dying.Go(func() {
		_ = dead.Cluster().Close()
		_ = dead.Close(context.Background())
	})
}

// member is one machine of the cluster, across restarts.
type member struct {
	host  host
	sim   *simulation
	index int
	name  string
	// id is the node ID on the disk, or "" if the disk is empty. Only steps change it.
	id model.NodeID

	mu sync.Mutex // guards the rest
	// node is nil while the process is not running.
	node *app.Node
	// proc is the latest process, even if it has exited. It is nil before the first start.
	proc *process
	// stopping is set during a graceful shutdown, when node is already nil.
	stopping bool
	removal  removal
	// pausedUntil is in simulated time, regardless of the host's clock offset.
	pausedUntil time.Time
	startedAt   time.Time
}

func (sim *simulation) newMember(i int) *member {
	name := fmt.Sprintf("n%d", i+1)
	return &member{host: host{network: sim.net, ip: nodeIP(i), root: filepath.Join(sim.dir, name)}, sim: sim, index: i, name: name}
}

func nodeIP(i int) string { return fmt.Sprintf("10.0.0.%d", i+1) }

func (m *member) configFile() string { return filepath.Join(m.host.root, "alertmanager.yml") }

// logLimits are the Raft log size limits; each run uses one of them. With the small limits,
// compaction leaves few or no entries. 0 selects the default limit, which is never reached.
var logLimits = []int64{1, 1, 1 << 10, 0}

// start opens the node on its current data directory.
func (m *member) start() {
	s := app.DefaultSettings()
	s.ConfigFile, s.Cluster.PeerName = m.configFile(), m.name
	if m.sim.schedule.initialMembers() < len(m.sim.members) { // the initial members do not list the others
		s.Cluster.JoinTokenFile = m.sim.joinTokenFile()
	}
	for _, peer := range m.sim.members[:max(m.index+1, m.sim.schedule.initialMembers())] {
		s.Cluster.Peers = append(s.Cluster.Peers, fmt.Sprintf("%s:%d", peer.name, clusterPort))
	}
	limit := logLimits[m.sim.schedule.Seed%uint64(len(logLimits))]
	var node *app.Node
	var err error
	p := m.newProcess()
	overrides := app.Overrides{LogLimit: limit, OnFlush: func(alerts []dispatcher.FlushedAlert) { m.sim.observeFlush(p, alerts) }}
	o := app.Options{Settings: s, Now: m.host.now, Logger: m.logger(), Overrides: overrides}
	if m.sim.schedule.AwaitsGiveUp { // only checkGiveUp reads metrics
		registry := prometheus.NewRegistry()
		o.Registerer, o.Gatherer = registry, registry
	}
	p.run(func() { node, err = m.host.open(o) })
	if err != nil {
		m.sim.violate("start", "%s did not start: %v", m.name, err)
		return
	}
	m.mu.Lock()
	m.node, m.proc, m.startedAt = node, p, time.Now()
	m.mu.Unlock()
	m.id = node.Cluster().ID()
	m.sim.checker.watch(m, node)
}

func (m *member) logger() *slog.Logger {
	if !m.sim.verbose {
		return nil
	}
	return slog.New(slog.NewTextHandler(&m.sim.log, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Duration("t", time.Since(m.sim.startTime))
		}
		return a
	}})).With("node", m.name)
}

// runningNode returns the node and its start time. The node is nil if it is not running.
func (m *member) runningNode() (node *app.Node, started time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node, m.startedAt
}

// currentProcess returns the newest process, or nil if the member has never started.
func (m *member) currentProcess() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.proc
}

// upNode returns the node, and reports whether it is up, that is, running and not paused.
func (m *member) upNode() (*app.Node, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node, m.node != nil && !time.Now().Before(m.pausedUntil)
}

// detachNode returns the node and marks the member as not running.
func (m *member) detachNode() *app.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.node
	m.node = nil
	return node
}

// kill kills the process, like SIGKILL.
func (m *member) kill() {
	synctest.Wait()
	if dead := m.detachNode(); dead != nil {
		m.sim.checker.recordExit(m, dead)
		m.host.crash(dead, &m.sim.dying)
		m.currentProcess().end()
	}
}

// discardDisk empties the data directory of a stopped member.
func (m *member) discardDisk() {
	m.host.boot++
	m.id = ""
	m.sim.excuseLostOverlays(m)
}

// stop shuts the process down gracefully and waits for it to exit.
func (m *member) stop() {
	old, p := m.detachNode(), m.currentProcess()
	if old == nil {
		return
	}
	m.setStopping(true)
	defer m.setStopping(false)
	m.sim.checker.recordExit(m, old)
	began := time.Now()
	var err error
	p.run(func() { err = old.Close(context.Background()) })
	m.sim.logf("%s stopped in %v: %v", m.name, time.Since(began), err)
	if err != nil || m.sim.checker.hasFault(m, faultDisk, faultStall) {
		m.host.crash(old, &m.sim.dying) // as on a real exit, end any leftover goroutines
	} else {
		m.sim.net.Kill(m.host.ip)
	}
	p.end()
}

func (m *member) setStopping(stopping bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopping = stopping
}

func (m *member) isStopping() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stopping
}

// request is like callAPI, for requests that may block. The status is 0 if the process has exited
// in the meantime, because a real client would not get the response.
func (m *member) request(node *app.Node, method, path, body string) *httptest.ResponseRecorder {
	p := m.currentProcess()
	resp := callAPI(node, method, path, body)
	if p.hasEnded() {
		resp.Code = 0
	}
	return resp
}

// callAPI sends a request to a node's API, as if on the admin socket.
func callAPI(node *app.Node, method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(access.WithPeer(context.Background(), access.Peer{UID: 0}), method, path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Content-Type", "application/json")
	resp := httptest.NewRecorder()
	node.Handler().ServeHTTP(resp, r)
	return resp
}
