package app

import (
	"net"
	"sync/atomic"
	"time"
)

// sharedListeners keeps the HTTP listeners open while Serve restarts its node. Connections wait in
// the kernel's backlog meanwhile, so no alert is refused, and sockets from systemd are not lost. It
// is not safe for concurrent use.
type sharedListeners struct{ all []net.Listener }

// open returns the listeners for one node. Closing them leaves the sockets open. If s is nil, the
// node gets sockets of its own.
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
			l = &borrowedListener{deadlineListener: socket}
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

// borrowedListener is a listener whose Close only interrupts Accept.
type borrowedListener struct {
	deadlineListener
	closed atomic.Bool
}

// Accept implements net.Listener.
func (l *borrowedListener) Accept() (net.Conn, error) {
	if l.closed.Load() {
		return nil, net.ErrClosed
	}
	c, err := l.deadlineListener.Accept()
	if err != nil && l.closed.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close implements net.Listener.
func (l *borrowedListener) Close() error {
	if l.closed.Swap(true) {
		return nil
	}
	return l.SetDeadline(time.Unix(1, 0))
}
