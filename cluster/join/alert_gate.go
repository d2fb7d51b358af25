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

// GateDial wraps a dial function so that it fails while the node withholds its alerts.
func (s *State) GateDial(next DialFunc) DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if s.alertsHeld.Load() {
			return nil, errAlertsHeld
		}
		return next(ctx, address)
	}
}

// GateListener wraps a listener so that it drops connections while the node withholds its alerts.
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
