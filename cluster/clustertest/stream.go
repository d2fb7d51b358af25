package clustertest

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// maxBuffered limits the unread bytes in one direction of a stream.
const maxBuffered = 64 << 10

// conn is one end of a stream.
type conn struct {
	net                         *Network
	local, remote               string // IP addresses
	in, out                     *direction
	once                        sync.Once
	readDeadline, writeDeadline deadline
}

// newPipe returns both ends of a stream from a host to an address. The caller must hold n.mu.
func newPipe(n *Network, from, address string) (*conn, *conn) {
	to := hostOf(address)
	forward := &direction{net: n, link: link{from, to, TCP}, toReceiver: n.receivers[to]}
	backward := &direction{net: n, link: link{to, from, TCP}}
	a := &conn{net: n, local: from, remote: to, in: backward, out: forward}
	b := &conn{net: n, local: to, remote: from, in: forward, out: backward}
	return a, b
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) { return c.in.read(p, &c.readDeadline) }

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if c.out.toReceiver && c.out.isCut() {
		time.AfterFunc(deadStreamTimeout, func() {
			if c.out.isCut() && c.out.hasData() {
				_ = c.Close() // never fails
			}
		})
	}
	return c.out.write(p, &c.writeDeadline)
}

// deadStreamTimeout is how long a notifier on Linux waits for TCP acknowledgements before it closes
// a connection.
const deadStreamTimeout = 5 * time.Second

// Close closes both directions. The peer can still read the data already sent.
func (c *conn) Close() error {
	c.once.Do(func() {
		c.net.mu.Lock()
		delete(c.net.conns, c)
		c.net.mu.Unlock()
		c.out.finish()
		c.in.abandon()
	})
	return nil
}

// LocalAddr returns this end's IP with a dummy port.
func (c *conn) LocalAddr() net.Addr { return addr(c.local + ":1") }

// RemoteAddr returns the other end's IP with a dummy port.
func (c *conn) RemoteAddr() net.Addr { return addr(c.remote + ":1") }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.readDeadline.set(t)
	c.writeDeadline.set(t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { c.readDeadline.set(t); return nil }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { c.writeDeadline.set(t); return nil }

// direction is one direction of a stream.
type direction struct {
	net  *Network
	link link
	// toReceiver is set if the stream was dialed to a receiver. See Network.MarkReceiver.
	toReceiver bool

	mu        sync.Mutex // guards the fields below
	chunks    []chunk
	size      int
	finished  bool // the writer closed
	abandoned bool // the reader closed
	changed   signal
}

type chunk struct {
	data  []byte
	ready time.Time
}

func (h *direction) isCut() bool {
	f, _ := h.net.streamState(h)
	return f.cut
}

func (h *direction) hasData() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.chunks) > 0
}

func (h *direction) finish() {
	f, _ := h.net.streamState(h)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.finished = true
	if h.toReceiver {
		h.chunks = slices.DeleteFunc(h.chunks, func(c chunk) bool { return f.cut || c.ready.After(time.Now()) })
	}
	h.changed.wake()
}

func (h *direction) abandon() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.abandoned = true
	h.chunks, h.size = nil, 0
	h.changed.wake()
}

func (h *direction) read(p []byte, d *deadline) (int, error) {
	for {
		f, linkChanged := h.net.streamState(h)
		n, wait, changed, err := h.take(p, f.cut)
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		if !d.wait(wait, changed, linkChanged) {
			return 0, os.ErrDeadlineExceeded
		}
	}
}

// take reads the data that has arrived. If there is none, it returns the time until the next chunk
// arrives (0 if none is in transit), and a channel that is closed on any change.
func (h *direction) take(p []byte, cut bool) (n int, wait time.Duration, changed <-chan struct{}, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.abandoned:
		return 0, 0, nil, net.ErrClosed
	case cut:
		return 0, 0, h.changed.next(), nil
	case len(h.chunks) == 0 && h.finished:
		return 0, 0, nil, io.EOF
	case len(h.chunks) == 0:
		return 0, 0, h.changed.next(), nil
	}
	first := &h.chunks[0]
	wait = time.Until(first.ready)
	if wait > 0 {
		return 0, wait, h.changed.next(), nil
	}
	n = copy(p, first.data)
	first.data = first.data[n:]
	h.size -= n
	if len(first.data) == 0 {
		h.chunks = h.chunks[1:]
	}
	h.changed.wake()
	return n, 0, nil, nil
}

func (h *direction) write(p []byte, d *deadline) (int, error) {
	h.net.countWrite(h)
	written := 0
	for {
		f, linkChanged := h.net.streamState(h)
		n, changed, err := h.put(p[written:], f)
		written += n
		if err != nil || written == len(p) {
			return written, err
		}
		if !d.wait(0, changed, linkChanged) {
			return written, os.ErrDeadlineExceeded
		}
	}
}

// put writes what fits into the buffer. If that is not all of p, it returns a channel that is closed
// on any change.
func (h *direction) put(p []byte, f fault) (int, <-chan struct{}, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.finished:
		return 0, nil, net.ErrClosed
	case h.abandoned && !f.cut:
		return 0, nil, io.ErrClosedPipe
	}
	n := min(len(p), maxBuffered-h.size)
	if n > 0 && !h.abandoned {
		h.chunks = append(h.chunks, chunk{append([]byte(nil), p[:n]...), time.Now().Add(f.delay + h.net.retransmitDelay(f))})
		h.size += n
		h.changed.wake()
	}
	if n == len(p) {
		return n, nil, nil
	}
	return n, h.changed.next(), nil
}

// The first retransmission adds a delay of retransmitDelay, and each further one adds twice as much as
// the one before. Retransmissions stop once the total delay reaches maxRetransmits * retransmitDelay.
const (
	retransmitDelay = 200 * time.Millisecond
	maxRetransmits  = 5
)

// retransmitDelay returns a random delay caused by packet loss on a stream.
func (n *Network) retransmitDelay(f fault) time.Duration {
	if f.loss <= 0 {
		return 0
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delay := time.Duration(0)
	for wait := retransmitDelay; delay < maxRetransmits*retransmitDelay && n.rng.Float64() < f.loss; wait *= 2 {
		delay += wait
	}
	return delay
}
