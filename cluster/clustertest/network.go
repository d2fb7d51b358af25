package clustertest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"tocsin/dispatcher/loop"
)

// Network connects hosts. Faults apply to links, and a link is one direction between two hosts. On
// a cut link, stream data is delayed until the link heals, and packets are lost.
type Network struct {
	mu          sync.Mutex // guards the fields below
	rng         *rand.Rand
	links       map[link]fault
	listeners   map[string]*listener
	packets     map[string]*packetConn
	conns       map[*conn]uint64 // values are the order of opening
	opened      uint64
	names       map[string][]record // oldest first
	caches      map[string]dnsCache
	generations map[string]int // number of times each host was killed
	receivers   map[string]bool
	frozen      map[string]bool
	holds       []*hold
	changed     chan struct{} // closed when a link changes
	lost        int
}

// Protocol selects streams or packets.
type Protocol int

// The protocols. TCP selects streams, and UDP selects packets.
const (
	allProtocols Protocol = iota
	TCP
	UDP
)

// link is one direction between two hosts, for one protocol or for all.
type link struct {
	from, to string
	protocol Protocol
}

type fault struct {
	cut   bool
	loss  float64
	delay time.Duration
}

// New returns a network without faults. seed determines which packets are lost.
func New(seed uint64) *Network {
	return &Network{
		rng:         rand.New(rand.NewPCG(seed, seed)),
		links:       make(map[link]fault),
		listeners:   make(map[string]*listener),
		packets:     make(map[string]*packetConn),
		conns:       make(map[*conn]uint64),
		names:       make(map[string][]record),
		caches:      make(map[string]dnsCache),
		generations: make(map[string]int),
		receivers:   make(map[string]bool),
		frozen:      make(map[string]bool),
		changed:     make(chan struct{}),
	}
}

// Host returns the host with the given IP address.
func (n *Network) Host(ip string) *Host {
	if net.ParseIP(ip) == nil {
		panic("BUG: not an IP address: " + ip)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return &Host{net: n, ip: ip, generation: n.generations[ip]}
}

// Cut blocks all traffic from one host to another, in that direction only.
func (n *Network) Cut(from, to string) {
	n.change(func(f *fault) { f.cut = true }, link{from, to, allProtocols})
}

// Reconnect undoes Cut.
func (n *Network) Reconnect(from, to string) {
	n.change(func(f *fault) { f.cut = false }, link{from, to, allProtocols})
}

// Block blocks a protocol between two hosts, in both directions.
func (n *Network) Block(a, b string, p Protocol) {
	n.change(func(f *fault) { f.cut = true }, link{a, b, p}, link{b, a, p})
}

// Unblock undoes Block.
func (n *Network) Unblock(a, b string, p Protocol) {
	n.change(func(f *fault) { f.cut = false }, link{a, b, p}, link{b, a, p})
}

// Split partitions the two groups of hosts from each other, in both directions.
func (n *Network) Split(a, b []string) {
	for _, x := range a {
		for _, y := range b {
			n.change(func(f *fault) { f.cut = true }, link{x, y, allProtocols}, link{y, x, allProtocols})
		}
	}
}

// Loss drops the given fraction, from 0 to 1, of the packets between two hosts, in both directions.
// On streams, that fraction of the writes is delayed by retransmission.
func (n *Network) Loss(a, b string, fraction float64) {
	n.change(func(f *fault) { f.loss = fraction }, link{a, b, allProtocols}, link{b, a, allProtocols})
}

// Delay sets the one-way latency between two hosts, in both directions.
func (n *Network) Delay(a, b string, d time.Duration) {
	n.change(func(f *fault) { f.delay = d }, link{a, b, allProtocols}, link{b, a, allProtocols})
}

// Heal removes all link faults.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	n.wake()
}

// Crash resets a host's connections and closes its listeners, as if its process had died. Existing
// Host values can still dial and listen afterwards.
func (n *Network) Crash(ip string) {
	n.mu.Lock()
	var closers []interface{ Close() error }
	for _, address := range slices.Sorted(maps.Keys(n.listeners)) {
		if hostOf(address) == ip {
			closers = append(closers, n.listeners[address])
		}
	}
	for _, c := range slices.SortedFunc(maps.Keys(n.conns), func(a, b *conn) int { return cmp.Compare(n.conns[a], n.conns[b]) }) {
		if c.local == ip || c.remote == ip {
			closers = append(closers, c)
		}
	}
	for address := range n.packets {
		if hostOf(address) == ip {
			delete(n.packets, address)
		}
	}
	n.mu.Unlock()
	for _, g := range closers {
		_ = g.Close()
	}
}

// Kill is like Crash, but also disables the existing Host values for ip. To restart the host, call
// Host again.
func (n *Network) Kill(ip string) {
	n.mu.Lock()
	n.generations[ip]++
	n.wake()
	n.mu.Unlock()
	n.Crash(ip)
}

// MarkReceiver makes the streams that are dialed to ip behave like a notifier's TCP connections.
// Closing such a stream discards its undelivered data, as with SO_LINGER and a zero timeout, and the
// stream closes by itself if a cut holds its data for five seconds. On other streams, that data
// arrives when the link heals.
func (n *Network) MarkReceiver(ip string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.receivers[ip] = true
}

// Freeze cuts all links to and from a host until Thaw is called. The host's timers keep running.
// Heal does not thaw the host.
func (n *Network) Freeze(ip string) { n.freeze(ip, true) }

// Thaw undoes Freeze.
func (n *Network) Thaw(ip string) { n.freeze(ip, false) }

func (n *Network) freeze(ip string, frozen bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen[ip] = frozen
	n.wake()
}

// Lost returns the number of dropped packets.
func (n *Network) Lost() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lost
}

func (n *Network) change(f func(*fault), links ...link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range links {
		v := n.links[l]
		f(&v)
		n.links[l] = v
	}
	n.wake()
}

func (n *Network) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// linkState returns the link's fault, and a channel that is closed when any link changes.
func (n *Network) linkState(l link) (fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fault(l), n.changed
}

// fault returns the combined effect of all faults on a link. The caller must hold n.mu.
func (n *Network) fault(l link) fault {
	f := n.links[link{l.from, l.to, allProtocols}]
	f.cut = f.cut || n.frozen[l.from] || n.frozen[l.to] || n.links[l].cut
	return f
}

// checkAlive returns an error if the host was killed.
func (h *Host) checkAlive() error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.generations[h.ip] != h.generation {
		return fmt.Errorf("host %s: %w", h.ip, net.ErrClosed)
	}
	return nil
}

// dial connects h to address. The connection is refused if nothing listens there. On a cut link,
// dial waits until the link heals or ctx is done.
func (n *Network) dial(ctx context.Context, h *Host, address string) (net.Conn, error) {
	from, to := h.ip, hostOf(address)
	for {
		out, changed := n.linkState(link{from, to, TCP})
		back, _ := n.linkState(link{to, from, TCP})
		if err := h.checkAlive(); err != nil {
			return nil, err
		}
		if !out.cut && !back.cut {
			if err := sleep(ctx, out.delay+back.delay); err != nil {
				return nil, err
			}
			return n.connect(ctx, from, address)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", address, ctx.Err())
		}
	}
}

func (n *Network) connect(ctx context.Context, from, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	if l == nil {
		n.mu.Unlock()
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	a, b := newPipe(n, from, address)
	n.conns[a], n.conns[b] = n.opened, n.opened+1
	n.opened += 2
	n.mu.Unlock()
	select {
	case l.backlog <- b:
		return a, nil
	case <-l.done:
		_ = a.Close()
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	case <-ctx.Done():
		_ = a.Close()
		return nil, fmt.Errorf("dial %s: %w", address, ctx.Err())
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	if !loop.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}

func hostOf(address string) string {
	host, _, ok := strings.Cut(address, ":")
	if !ok {
		return address
	}
	return host
}

// Drain advances the fake clock until the timers of closed nodes have fired. This is needed because
// memberlist does not cancel a probe in progress. Call Drain at the end of a synctest bubble.
func Drain() { time.Sleep(time.Minute) }
