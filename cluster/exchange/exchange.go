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

// Exchange keeps the alerts of this node and its peers the same. All methods
// may be called from several goroutines.
type Exchange struct {
	opts    Options
	feed    *feed
	client  *transport.Client
	metrics *metrics
	// boot identifies this run of the process.
	boot uint64
	born time.Time
	// lastLook is when Run last looked around, in nanoseconds since born.
	lastLook atomic.Int64

	synced chan struct{}
	settle sync.Once // closes synced

	// links are replaced as a whole, by Run.
	links atomic.Pointer[[]*link]
}

// New makes an exchange that does nothing before Run.
func New(opts Options) *Exchange {
	opts.fill()
	x := &Exchange{
		opts: opts, feed: newFeed(opts.Queue), boot: rand.Uint64(), born: time.Now(),
		synced: make(chan struct{}),
	}
	x.links.Store(new([]*link))
	x.metrics = newMetrics(x)
	x.client = &transport.Client{Dial: opts.Dial, WriteTimeout: opts.Timeout, IdleTimeout: idle}
	return x
}

const (
	// idle is how long a connection may be silent; every round uses it.
	idle = 30 * time.Second
	// lookEvery is how often the peers are looked up.
	lookEvery = 200 * time.Millisecond
	// frozen is how late a look may be before the process counts as having
	// been stopped.
	frozen = 3 * time.Second
)

// Changed queues alerts that were posted to this node: those that are new or
// changed, and those that are merely refreshed. What peers sent to this node does
// not belong here. Urgent refreshes do not wait for their round: their alerts
// would soon be over at a peer. It does not wait for anything, and keeps no
// reference.
func (x *Exchange) Changed(transitions, refreshes []uint64, urgent bool) {
	if len(transitions)+len(refreshes) == 0 {
		return
	}
	hasten := len(transitions) > 0 || urgent
	x.feed.mu.Lock()
	defer x.feed.mu.Unlock()
	x.feed.transitions.add(transitions)
	x.feed.refreshes.add(refreshes)
	if !hasten {
		return
	}
	for _, l := range *x.links.Load() {
		l.notify(len(transitions) > 0, urgent)
	}
}

// Synced is closed once this node's alerts have been compared with those of a
// living peer, or there is nobody to ask, or nobody has answered for
// Options.Patience.
func (x *Exchange) Synced() <-chan struct{} { return x.synced }

// InStep reports whether this node receives what the others receive: that there are no
// others, or that one at least has been compared with since it was last out of
// reach, and this process was not stopped meanwhile. If not, an alert that has
// ended here may have been refreshed elsewhere.
func (x *Exchange) InStep() bool {
	if x.sinceLastLook() > frozen {
		return false
	}
	links := x.list()
	return len(links) == 0 && !x.opts.Expected || slices.ContainsFunc(links, (*link).inStep)
}

func (x *Exchange) sinceLastLook() time.Duration {
	return time.Since(x.born) - time.Duration(x.lastLook.Load())
}

// Run exchanges alerts until ctx ends; then it sends the peers what they have not
// received yet, for a second at most. It closes Options.Listener.
func (x *Exchange) Run(ctx context.Context) error {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	var server, links sync.WaitGroup
	s := &transport.Server{Handler: x.serve, MaxRunning: 4, MaxConns: 32, WriteTimeout: x.opts.Timeout, IdleTimeout: idle, Logger: x.opts.Logger}
	server.Go(func() { s.Serve(serving, x.opts.Listener) })
	x.look(ctx, &links)
	links.Wait()
	stop()
	server.Wait()
	x.client.Close()
	return nil
}

// look starts a link for every peer that there is and ends those of the others.
func (x *Exchange) look(ctx context.Context, links *sync.WaitGroup) {
	x.lastLook.Store(int64(time.Since(x.born)))
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		if late := x.sinceLastLook(); late > frozen {
			x.opts.Logger.Warn("this process did not run for a while; its alerts are compared with those of the other nodes", "for", late)
			for _, l := range x.list() {
				l.processStopped()
			}
		}
		x.lastLook.Store(int64(time.Since(x.born)))
		x.match(ctx, links, x.opts.Peers())
		x.checkPatience()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (x *Exchange) match(ctx context.Context, wg *sync.WaitGroup, peers []Peer) {
	old := x.list()
	fresh := make([]*link, 0, len(peers))
	for _, p := range peers {
		if p.ID == x.opts.Self {
			continue
		}
		l := x.link(p.ID)
		if l == nil {
			l = newLink(x, p)
		}
		l.moveTo(p.Address)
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

// checkPatience gives up waiting for a first comparison.
func (x *Exchange) checkPatience() {
	switch alone := !x.opts.Expected && len(x.list()) == 0; {
	case alone:
		x.setSynced("there are no other nodes to get alerts from")
	case time.Since(x.born) >= x.opts.Patience:
		x.setSynced("no other node has sent its alerts yet; going on without them")
	}
}

// setSynced closes Synced and says why.
func (x *Exchange) setSynced(why string) {
	x.settle.Do(func() {
		x.opts.Logger.Info(why, "after", time.Since(x.born))
		close(x.synced)
	})
}

func (x *Exchange) list() []*link { return *x.links.Load() }

func (x *Exchange) link(id string) *link {
	for _, l := range x.list() {
		if l.id == id {
			return l
		}
	}
	return nil
}

// unreachable are the peers that this node does not reach.
func (x *Exchange) unreachable() []string {
	var out []string
	for _, l := range x.list() {
		if !l.isUp() && len(out) < maxCut {
			out = append(out, l.id)
		}
	}
	return out
}

// feed is what this node has to send: the hashes of alerts that changed, in two
// queues that all links read at their own pace. Only hashes are kept, so a
// message always has the newest state, and a peer that is slow costs nothing:
// what it has not read when the queue is full is lost for it, and it learns of the loss.
type feed struct {
	mu          sync.Mutex // taken before a link's
	transitions queue      // guarded by mu
	refreshes   queue      // guarded by mu
}

// queue is a ring of the newest hashes: number n is at n % limit.
type queue struct {
	added  uint64
	hashes []uint64
	limit  int
}

// position is how far a link has read.
type position struct{ transitions, refreshes uint64 }

func newFeed(limit int) *feed {
	return &feed{transitions: queue{limit: limit}, refreshes: queue{limit: limit}}
}

// end is behind all that was added. The caller has the lock.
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

// read adds up to limit hashes from the position on to dst, and says where to go on
// and how many were lost before that.
func (q *queue) read(dst []uint64, from uint64, limit int) (_ []uint64, next, lost uint64) {
	oldest := max(from, q.added-uint64(len(q.hashes)))
	for next = oldest; next < min(q.added, oldest+uint64(limit)); next++ {
		dst = append(dst, q.hashes[next%uint64(q.limit)])
	}
	return dst, next, oldest - from
}

// State is which state of an alert a node has: enough to say whether two nodes
// have the same, and to bring one up to date where only the end has moved.
type State struct {
	// Hash identifies the alert.
	Hash uint64
	// Updated and Ends are nanoseconds since the Unix epoch.
	Updated, Ends int64
	// Sum is a checksum of all that is not said here.
	Sum uint64
}

// Entry is an alert in a node's listing.
type Entry struct {
	State
	// Offer: a node that does not know the alert should get it. Alerts
	// that are over and done with are kept for a while and not offered.
	Offer bool
}

// Store is the alerts of this node. Its methods are called by several
// goroutines; none may wait for another node.
type Store interface {
	// Entries goes through all alerts.
	Entries() iter.Seq[Entry]
	// State is the state of one alert, if it is known.
	State(hash uint64) (State, bool)
	// AppendBody writes an alert behind dst and says which state that is. It
	// is false, and dst as it was, if the alert is not known or cannot be
	// written.
	AppendBody(dst []byte, hash uint64) ([]byte, State, bool)
	// Take merges alerts as AppendBody wrote them, and counts those that it
	// cannot read. It keeps no reference to the bodies.
	Take(bodies [][]byte) (refused int)
	// Move merges states of alerts that are known with the same Sum.
	Move(states []State)
}

// Peer is another node.
type Peer struct {
	ID      string
	Address string // host:port
}

// Options are what an Exchange is made of. Zero durations mean the default.
type Options struct {
	// Self is this node's ID.
	Self  string
	Store Store
	// Peers are the other nodes as far as they are known now. It is called
	// several times a second.
	Peers func() []Peer
	// Expected: there are others, even if Peers does not know of them yet.
	Expected bool
	// Before is done first with a peer that is reached again, or for the first
	// time: nothing goes over between the two before it has succeeded. It is
	// bounded by Timeout; nil: nothing. The program above informs the peer there
	// what has to be known before the alerts that it is about.
	Before func(ctx context.Context, p Peer) error
	// Dial and Listener are the connections between nodes of one cluster.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Listener net.Listener

	// Round is how often refreshes are sent and each peer is asked for a sign
	// of life. Default 1 s.
	Round time.Duration
	// CompareEvery is how often each peer's alerts are compared with ours for
	// no reason. Default 60 s.
	CompareEvery time.Duration
	// Timeout bounds every question to a peer. Default 5 s.
	Timeout time.Duration
	// Patience is how long Synced waits for a peer. Default 5 s.
	Patience time.Duration
	// Queue is how many transitions, and how many refreshes, are kept for a
	// peer that is slow. Default 131072.
	Queue int

	// Now is the wall clock that the alerts' times of update come from;
	// default time.Now.
	Now        func() time.Time
	Logger     *slog.Logger          // default: discard
	Registerer prometheus.Registerer // nil: none
}

func (o *Options) fill() {
	for d, def := range map[*time.Duration]time.Duration{
		&o.Round: time.Second, &o.CompareEvery: time.Minute, &o.Timeout: 5 * time.Second, &o.Patience: 5 * time.Second,
	} {
		if *d <= 0 {
			*d = def
		}
	}
	if o.Queue <= 0 {
		o.Queue = 1 << 17
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}
