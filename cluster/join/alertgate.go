package join

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

var errAlertsHeld = errors.New("this node is still importing its silences and notification log")

// DialFunc opens a connection of the alert exchange.
type DialFunc = func(ctx context.Context, address string) (net.Conn, error)

// GateDial returns a dial function that fails while the node holds its alerts back.
func (s *State) GateDial(next DialFunc) DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if s.alertsHeld.Load() {
			return nil, errAlertsHeld
		}
		return next(ctx, address)
	}
}

// GateListener returns a listener that drops connections while the node holds its alerts back.
func (s *State) GateListener(l net.Listener) net.Listener { return gatedListener{l, &s.alertsHeld} }

type gatedListener struct {
	net.Listener
	held *atomic.Bool
}

// Accept implements net.Listener.
func (l gatedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.held.Load() {
			return c, err
		}
		_ = c.Close()
	}
}
