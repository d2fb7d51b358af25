package app

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/loop"
)

// sharedListeners keeps the HTTP listeners open while Serve restarts its node. Connections wait in
// the kernel's backlog meanwhile, so no alert is refused, and sockets from systemd are not lost. It
// is not safe for concurrent use.
type sharedListeners struct{ all []net.Listener }

// open returns the listeners for one run of the node. Closing them leaves the underlying sockets
// open. If s is nil, open returns ordinary listeners instead.
func (s *sharedListeners) open(w WebSettings) (_ []net.Listener, err error) {
	if s == nil {
		return listenWeb(w)
	}
	if s.all == nil {
		if s.all, err = listenWeb(w); err != nil {
			return nil, err
		}
	}
	var out []net.Listener
	for _, l := range s.all {
		// TCP, Unix and vsock listeners all have deadlines.
		if socket, ok := l.(deadlineListener); ok && socket.SetDeadline(time.Time{}) == nil {
			l = &borrowedListener{deadlineListener: socket, parked: make(chan struct{}), closed: make(chan struct{})}
		}
		out = append(out, l)
	}
	return out, nil
}

func (s *sharedListeners) close() { closeListeners(s.all) }

type deadlineListener interface {
	net.Listener
	SetDeadline(time.Time) error
}

// borrowedListener is a listener whose Close only interrupts Accept, and leaves the socket open.
// Only one goroutine may call Accept.
type borrowedListener struct {
	deadlineListener
	paused atomic.Bool
	// The parked channel is closed once Accept has noticed the pause and stopped accepting. The
	// closed channel is closed by Close.
	parked, closed      chan struct{}
	parkOnce, closeOnce sync.Once
}

// Accept implements net.Listener.
func (l *borrowedListener) Accept() (net.Conn, error) {
	if !l.paused.Load() {
		if c, err := l.deadlineListener.Accept(); err == nil || !l.paused.Load() {
			return c, err
		}
	}
	l.parkOnce.Do(func() { close(l.parked) })
	<-l.closed
	return nil, net.ErrClosed
}

// pause makes Accept block until Close, so that new connections stay in the backlog.
func (l *borrowedListener) pause() error {
	if l.paused.Swap(true) {
		return nil
	}
	return l.SetDeadline(time.Unix(1, 0))
}

// Close implements net.Listener.
func (l *borrowedListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.pause()
}

// quiesceTimeout is the longest that quiesceWeb waits.
const quiesceTimeout = time.Second

// quiesceWeb stops accepting connections and waits until the accepted ones are served. Without it,
// http.Server.Shutdown would drop a connection whose request it has not read yet.
func (n *Node) quiesceWeb(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, quiesceTimeout)
	defer cancel()
	for _, l := range n.listeners {
		if b, ok := l.(*borrowedListener); ok && b.pause() == nil {
			select {
			case <-b.parked:
			case <-ctx.Done():
			}
		}
	}
	for !n.web.Idle() {
		if !loop.Sleep(ctx, 5*time.Millisecond) {
			return
		}
	}
}
