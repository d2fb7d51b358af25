package exchange

import (
	"context"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/transport"
)

// Exchange keeps the alerts of this node and its peers in sync. It is safe for concurrent use.
type Exchange struct {
	opts    Options
	feed    *feed
	client  *transport.Client
	metrics *metrics
	// boot identifies this run of the process.
	boot    uint64
	started time.Time
	// lastPoll is when Run last polled Options.Peers, in nanoseconds since started.
	lastPoll atomic.Int64

	synced     chan struct{}
	syncedOnce sync.Once // closes synced

	// links is replaced as a whole, and only by Run.
	links atomic.Pointer[[]*link]
}

// New returns an Exchange that is idle until Run is called.
func New(opts Options) *Exchange {
	opts.setDefaults()
	x := &Exchange{
		opts: opts, feed: newFeed(opts.QueueSize), boot: rand.Uint64(), started: time.Now(),
		synced: make(chan struct{}),
	}
	x.links.Store(new([]*link))
	x.metrics = newMetrics(x)
	x.client = &transport.Client{Dial: opts.Dial, WriteTimeout: opts.Timeout, IdleTimeout: idleTimeout}
	return x
}

const (
	// idleTimeout closes unused connections. A live link sends a request in every round.
	idleTimeout = 30 * time.Second
	// pollInterval is how often Options.Peers is polled.
	pollInterval = 200 * time.Millisecond
	// suspendedGap is the gap between two polls that indicates that the process was suspended.
	suspendedGap = 3 * time.Second
)

// Changed queues the hashes of alerts that were posted to this node. Do not call it for alerts
// received from peers. If urgent is set, the refreshes are sent immediately, because the alerts
// would soon expire on a peer. Changed does not block or retain the slices.
func (x *Exchange) Changed(transitions, refreshes []uint64, urgent bool) {
	if len(transitions)+len(refreshes) == 0 {
		return
	}
	sendNow := len(transitions) > 0 || urgent
	x.feed.mu.Lock()
	defer x.feed.mu.Unlock()
	x.feed.transitions.add(transitions)
	x.feed.refreshes.add(refreshes)
	if !sendNow {
		return
	}
	for _, l := range *x.links.Load() {
		l.notify(len(transitions) > 0, urgent)
	}
}

// Synced returns a channel that is closed once the first comparison has completed, there are no
// peers to expect, or Options.SyncTimeout has passed.
func (x *Exchange) Synced() <-chan struct{} { return x.synced }

// IsInSync reports whether this node receives the same alerts as the others. That is the case if it
// has no peers and expects none, or if at least one peer has been compared since it was last
// unreachable and this process has not been suspended since. Otherwise, an alert that expired here
// may have been refreshed elsewhere.
func (x *Exchange) IsInSync() bool {
	if x.sinceLastPoll() > suspendedGap {
		return false
	}
	links := x.allLinks()
	return len(links) == 0 && !x.opts.ExpectPeers || slices.ContainsFunc(links, (*link).isInSync)
}

func (x *Exchange) sinceLastPoll() time.Duration {
	return time.Since(x.started) - time.Duration(x.lastPoll.Load())
}

// Run exchanges alerts until ctx is canceled, and then flushes pending changes for at most a
// second. It closes Options.Listener.
func (x *Exchange) Run(ctx context.Context) error {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	var server, links sync.WaitGroup
	s := &transport.Server{Handler: x.serve, MaxRunning: 4, MaxConns: 32, WriteTimeout: x.opts.Timeout, IdleTimeout: idleTimeout, Logger: x.opts.Logger}
	server.Go(func() { s.Serve(serving, x.opts.Listener) })
	x.pollPeers(ctx, &links)
	links.Wait()
	stop()
	server.Wait()
	x.client.Close()
	return nil
}

// pollPeers keeps one link running per peer until ctx is canceled.
func (x *Exchange) pollPeers(ctx context.Context, links *sync.WaitGroup) {
	x.lastPoll.Store(int64(time.Since(x.started)))
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if gap := x.sinceLastPoll(); gap > suspendedGap {
			x.opts.Logger.Warn("Process was suspended; comparing alerts with peers", "duration", gap)
			for _, l := range x.allLinks() {
				l.resetAfterSuspend()
			}
		}
		x.lastPoll.Store(int64(time.Since(x.started)))
		x.updateLinks(ctx, links, x.opts.Peers())
		x.checkSyncTimeout()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (x *Exchange) updateLinks(ctx context.Context, wg *sync.WaitGroup, peers []Peer) {
	old := x.allLinks()
	fresh := make([]*link, 0, len(peers))
	for _, p := range peers {
		if p.ID == x.opts.Self {
			continue
		}
		l := x.findLink(p.ID)
		if l == nil {
			l = newLink(x, p)
		}
		l.setAddress(p.Address)
		fresh = append(fresh, l)
	}
	if slices.Equal(old, fresh) {
		return
	}
	x.links.Store(&fresh)
	for _, l := range fresh {
		if !slices.Contains(old, l) {
			l.start(ctx, wg)
		}
	}
	for _, l := range old {
		if !slices.Contains(fresh, l) {
			l.stop()
		}
	}
}

// checkSyncTimeout closes Synced if there is no reason to wait for a first comparison any longer.
func (x *Exchange) checkSyncTimeout() {
	switch alone := !x.opts.ExpectPeers && len(x.allLinks()) == 0; {
	case alone:
		x.setSynced("No peers to fetch alerts from")
	case time.Since(x.started) >= x.opts.SyncTimeout:
		x.setSynced("No peer has sent its alerts yet; continuing without them")
	}
}

// setSynced closes Synced and logs msg, the first time that it is called.
func (x *Exchange) setSynced(msg string) {
	x.syncedOnce.Do(func() {
		x.opts.Logger.Info(msg, "after", time.Since(x.started))
		close(x.synced)
	})
}

func (x *Exchange) allLinks() []*link { return *x.links.Load() }

func (x *Exchange) findLink(id string) *link {
	for _, l := range x.allLinks() {
		if l.id == id {
			return l
		}
	}
	return nil
}

// unreachable returns the IDs of up to maxUnreachable peers that this node cannot reach.
func (x *Exchange) unreachable() []string {
	var out []string
	for _, l := range x.allLinks() {
		if !l.isUp() && len(out) < maxUnreachable {
			out = append(out, l.id)
		}
	}
	return out
}

// feed holds the hashes of changed alerts in two ring buffers, which each link reads at its own
// pace. Storing only hashes means that a message always carries the newest state. A link that falls
// too far behind loses entries, and is told how many.
type feed struct {
	mu          sync.Mutex // acquired before link.mu
	transitions queue      // guarded by mu
	refreshes   queue      // guarded by mu
}

// queue is a ring buffer of hashes. Element n is at index n % limit.
type queue struct {
	added  uint64
	hashes []uint64
	limit  int
}

// position is how far a link has read the feed.
type position struct{ transitions, refreshes uint64 }

func newFeed(limit int) *feed {
	return &feed{transitions: queue{limit: limit}, refreshes: queue{limit: limit}}
}

// end returns the position after the newest entries. The caller must hold f.mu.
func (f *feed) end() position { return position{f.transitions.end(), f.refreshes.end()} }

func (q *queue) end() uint64 { return q.added }

func (q *queue) add(hashes []uint64) {
	for _, h := range hashes {
		if len(q.hashes) < q.limit {
			q.hashes = append(q.hashes, h)
		} else {
			q.hashes[q.added%uint64(q.limit)] = h
		}
		q.added++
	}
}

// read appends up to limit hashes to dst, starting at position from. It returns the next position
// and the number of hashes that were overwritten before they could be read.
func (q *queue) read(dst []uint64, from uint64, limit int) (_ []uint64, next, lost uint64) {
	oldest := max(from, q.added-uint64(len(q.hashes)))
	for next = oldest; next < min(q.added, oldest+uint64(limit)); next++ {
		dst = append(dst, q.hashes[next%uint64(q.limit)])
	}
	return dst, next, oldest - from
}

// State summarizes one version of an alert. It suffices to compare two versions, and to update one
// if only the timestamps differ.
type State struct {
	// Hash identifies the alert.
	Hash uint64
	// Updated and Ends are nanoseconds since the Unix epoch.
	Updated, Ends int64
	// Sum is a checksum of the rest of the alert.
	Sum uint64
}

// Entry is an element of a node's alert listing.
type Entry struct {
	State State
	// Offer is set if a node that lacks the alert should receive it. Resolved alerts that need no
	// further notification are kept for a while but not offered.
	Offer bool
}

// Store holds this node's alerts. Its methods are called concurrently, and must not wait for
// another node.
type Store interface {
	// Entries iterates over all alerts.
	Entries() iter.Seq[Entry]
	// State returns the state of an alert, if it exists.
	State(hash uint64) (State, bool)
	// AppendBody appends the encoding of an alert to dst and returns the state that it encoded. If
	// the alert does not exist or cannot be encoded, it returns dst unchanged and false.
	AppendBody(dst []byte, hash uint64) ([]byte, State, bool)
	// Merge merges alerts encoded by AppendBody, and returns how many it could not decode. It must
	// not retain bodies.
	Merge(bodies [][]byte) (refused int)
	// Refresh merges the timestamps of alerts that exist with the same Sum.
	Refresh(states []State)
}

// Peer is another node.
type Peer struct {
	ID      string
	Address string // host:port
}

// Options configures an Exchange. Zero values select the defaults.
type Options struct {
	// Self is this node's ID.
	Self  string
	Store Store
	// Peers returns the currently known peers. It is called several times a second.
	Peers func() []Peer
	// ExpectPeers is set if there are other nodes, even if Peers does not return them yet.
	ExpectPeers bool
	// OnConnect, if set, is called whenever a peer becomes reachable, with Timeout as its deadline.
	// The link transfers no alerts until it succeeds. Use it to send data that the peer needs
	// before the alerts.
	OnConnect func(ctx context.Context, p Peer) error
	// Dial and Listener provide authenticated connections between the nodes.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Listener net.Listener

	// RefreshInterval is how often refreshes are sent, which also probes each peer. The default is
	// 1 s.
	RefreshInterval time.Duration
	// CompareInterval is the interval of periodic comparisons. The default is 1 min.
	CompareInterval time.Duration
	// Timeout limits each request to a peer. The default is 5 s.
	Timeout time.Duration
	// SyncTimeout is how long Synced waits for a first comparison. The default is 5 s.
	SyncTimeout time.Duration
	// QueueSize is how many transitions, and how many refreshes, are kept for a slow peer. The
	// default is 131072.
	QueueSize int

	// Now returns the wall clock that timestamps alerts. The default is time.Now.
	Now        func() time.Time
	Logger     *slog.Logger          // default: discard
	Registerer prometheus.Registerer // optional
}

func (o *Options) setDefaults() {
	for d, def := range map[*time.Duration]time.Duration{
		&o.RefreshInterval: time.Second, &o.CompareInterval: time.Minute, &o.Timeout: 5 * time.Second, &o.SyncTimeout: 5 * time.Second,
	} {
		if *d <= 0 {
			*d = def
		}
	}
	if o.QueueSize <= 0 {
		o.QueueSize = 1 << 17
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}
