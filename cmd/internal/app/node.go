// Package app puts a node together: store, state machine, cluster, dispatcher
// and HTTP API, from settings and a few things that tests replace (clock,
// transports, listeners). The settings come from the flags of `tocsin server` (Flags).
//
// It owns the order in which a node starts and stops. Every resource puts its
// closer on one stack the moment it exists, and the stack is emptied from the
// top, so whatever was half built when something failed is taken down in
// order. It must not know any rule of alerting: it only knows which part needs which.
//
// What a node remembers for itself is saved by goroutines of its own (store.Journal for what
// it sends, alertSaver), so that a disk that hangs or is full holds up the file and nothing
// else. At start the alerts are loaded before requests are served and before groups are
// formed; see keepAlerts.
//
// At stop: HTTP is drained for at most five seconds, the dispatcher finishes or
// gives back what it holds, leadership is handed over, gossip is left, files
// are closed.
package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/audit"
	"tocsin/cluster/exchange"
	"tocsin/cluster/join"
	"tocsin/cluster/partner"
	"tocsin/cluster/proof"
	"tocsin/cluster/proposer"
	"tocsin/cluster/snapshot"
	"tocsin/cluster/tlsfile"
	"tocsin/dispatcher"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/rollout"
	"tocsin/dispatcher/tracing"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/health"
	"tocsin/httpapi/intake"
	"tocsin/store"
)

// Node is one whole node of Tocsin, running. Its methods may be called from
// several goroutines.
type Node struct {
	opts    Options
	closers closers
	failed  chan error
	failure sync.Once
	left    chan struct{} // closed when the node has left its cluster for good
	leaving sync.Once
	// restart is closed when the node must be closed and opened again.
	restart    chan struct{}
	restarting sync.Once
	joinState  *join.State
	joiner     *join.Joiner

	listeners  []net.Listener
	external   *url.URL
	load       config.Options
	crashGuard *rollout.CrashGuard

	state     *store.State
	local     *store.Local
	machine   *fsm.Machine
	cluster   *cluster.Node
	proposer  *proposer.Proposer
	audit     *audit.Log
	silences  *oncall.Store
	alerts    *alert.Store
	dispatch  *dispatcher.Dispatcher
	acks      *ack.Index
	exchange  *exchange.Exchange
	partner   *partner.Link
	rollout   *rollout.Manager
	apiConfig atomic.Pointer[backend.Config]
	inherited atomic.Pointer[model.Inherited] // nil: nothing
	proofs    *proof.Tracker
	sources   *health.Sources
	posts     *access.PosterLog
	losses    *intake.Losses
	reporter  *health.Reporter
	collector atomic.Pointer[health.Collector]
	tlsFile   *tlsfile.File // nil without --cluster.tls-config
	backups   *snapshot.Service
	tracing   *tracing.Exporter
	events    *event.Recorder
	changes   *event.History
	started   sync.Once
	web       *httpapi.Server
}

// Open puts a node together and starts it. When it returns, the API answers;
// whether the node is a member of a cluster yet is reported by Ready. On an error
// everything that was opened is closed again.
func Open(ctx context.Context, o Options) (*Node, error) {
	o.fill()
	if err := o.Settings.Validate(); err != nil {
		return nil, err
	}
	if err := o.dropEmptyPeers(); err != nil {
		return nil, err
	}
	n := &Node{opts: o, failed: make(chan error, 1), left: make(chan struct{}), restart: make(chan struct{})}
	for _, step := range []func() error{
		n.closeTempCopy,
		n.openListeners,
		func() error { return asDataError(n.resumeJoin()) },
		func() error { return asDataError(n.openData()) },
		n.checkFirst,
		n.openCluster,
		n.openTracing,
		n.openEvents,
		n.openSilences,
		n.openPartner,
		n.openDispatcher,
		n.openConfigs,
		n.startReporter,
		n.startJoiner,
		n.openBackups,
		n.startSilenceRules,
		func() error { return n.openWeb(ctx) },
	} {
		err := step()
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			if cerr := n.closers.closeAll(context.WithoutCancel(ctx)); cerr != nil {
				o.Logger.Warn("could not clean up after a failed start", "err", cerr)
			}
			return nil, err
		}
	}
	return n, nil
}

// Close stops the node in order; see the package's comment. It may be called
// more than once.
func (n *Node) Close(ctx context.Context) error { return n.closers.closeAll(ctx) }

// Failed gets an error if the node cannot go on. It gets at most one.
func (n *Node) Failed() <-chan error { return n.failed }

// Left is closed when the node has left its cluster and must be stopped.
func (n *Node) Left() <-chan struct{} { return n.left }

// Restart is closed when the node's owner must close it and open it again: to complete a join, or
// to return to a data directory that could not be written.
func (n *Node) Restart() <-chan struct{} { return n.restart }

// restartSoon asks the node's owner to restart it.
func (n *Node) restartSoon() { n.restarting.Do(func() { close(n.restart) }) }

// stopSoon asks the node's owner to stop it.
func (n *Node) stopSoon() { n.leaving.Do(func() { close(n.left) }) }

// Ready is closed when the node is a member of a cluster and has caught up.
func (n *Node) Ready() <-chan struct{} { return n.cluster.Ready() }

// Handler answers the API's requests.
func (n *Node) Handler() http.Handler { return n.web.Handler() }

// WebAddress is host:port of the first HTTP listener; empty if there is none.
func (n *Node) WebAddress() string {
	if len(n.listeners) == 0 {
		return ""
	}
	return n.listeners[0].Addr().String()
}

// GossipAddress is what other nodes are given as --cluster.peer.
func (n *Node) GossipAddress() string { return n.cluster.Peers.GossipAddress() }

// Cluster is the node's part in the cluster.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Machine is the node's replicated state.
func (n *Node) Machine() *fsm.Machine { return n.machine }

// Reload proposes the configuration file to the cluster, or restarts the
// groups' timers where the cluster runs what the file says. It returns when
// this node runs it.
func (n *Node) Reload(ctx context.Context) error {
	n.proofs.Refresh() // a node that is refused is let in after this
	return n.rollout.Reload(ctx, access.Actor(ctx))
}

// background runs f until the closer that it pushes is called. If f ends with
// an error before that, the node has failed.
func (n *Node) background(name string, within time.Duration, f func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := f(ctx); err != nil && ctx.Err() == nil {
			n.fail(fmt.Errorf("%s: %w", name, err))
		}
	}()
	n.closers.push(name, within, func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}

func (n *Node) fail(err error) {
	n.failure.Do(func() { n.failed <- err })
}

// closers is a last-in-first-out stack of what must be taken down. It is safe
// for use by several goroutines; each closer runs once.
type closers struct {
	mu    sync.Mutex
	stack []closer // guarded by mu
}

type closer struct {
	name string
	// within bounds how long it may take; then its context ends, and it is left
	// behind a second after.
	within time.Duration
	close  func(context.Context) error
}

// closeGrace is what a closer that heeds its context gets to return.
const closeGrace = time.Second

// push puts a closer on the stack.
func (c *closers) push(name string, within time.Duration, close func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stack = append(c.stack, closer{name, within, close})
}

// closeAll empties the stack from the top. One closer's error or delay
// keeps none of the others from running.
func (c *closers) closeAll(ctx context.Context) error {
	var errs []error
	for {
		top, ok := c.pop()
		if !ok {
			return errors.Join(errs...)
		}
		if err := top.run(ctx); err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", top.name, err))
		}
	}
}

func (c *closers) pop() (closer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.stack)
	if n == 0 {
		return closer{}, false
	}
	top := c.stack[n-1]
	c.stack = c.stack[:n-1]
	return top, true
}

func (c *closer) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.within)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- c.close(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	grace := time.NewTimer(closeGrace)
	defer grace.Stop()
	select {
	case err := <-done:
		return err
	case <-grace.C:
		return fmt.Errorf("not done after %s: left behind", c.within+closeGrace)
	}
}

// every calls do at each interval until ctx ends.
func every(ctx context.Context, interval time.Duration, do func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			do()
		}
	}
}
