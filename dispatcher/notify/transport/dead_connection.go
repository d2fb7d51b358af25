package transport

import (
	"crypto/tls"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"

	"tocsin/dispatcher/notify/tcptime"
)

// A connection is dead if the peer's kernel has acknowledged nothing for ackTimeout, and a second
// check after recheckInterval confirms this. On a reused connection, missing acknowledgements are
// the only sign of a partition. A receiver that is merely slow keeps acknowledging, so it is not
// affected.
const (
	ackTimeout      = 4 * time.Second
	recheckInterval = time.Second
)

// Watch closes c if the connection dies before the attempt ends. It is for protocols other than HTTP.
func (att *Attempt) Watch(c net.Conn) {
	att.mu.Lock()
	defer att.mu.Unlock()
	att.watch(TCPOf(c))
}

// watch starts a watchdog that closes c if the connection is dead. It stops the previous watchdog;
// pass nil to do only that. The caller must hold att.mu.
func (att *Attempt) watch(c *net.TCPConn) {
	if att.watchdog != nil {
		att.watchdog.Stop()
	}
	att.watchdog = nil
	if c == nil {
		return
	}
	var timer *time.Timer
	suspect := false
	timer = time.AfterFunc(ackTimeout, func() {
		att.mu.Lock()
		defer att.mu.Unlock()
		if att.watchdog != timer {
			return
		}
		stalled := tcptime.Stalled(c, ackTimeout)
		if stalled && suspect {
			att.foundDead = true
			_, _ = c.SetLinger(0), c.Close() // the request reports the error
			return
		}
		suspect = stalled
		timer.Reset(recheckInterval)
	})
	att.watchdog = timer
}

// ExplainClosed returns the message of the attempt's error. If the watchdog has closed the connection,
// the message says why, in place of "use of closed network connection".
func (att *Attempt) ExplainClosed(message string) string {
	att.mu.Lock()
	defer att.mu.Unlock()
	if !att.foundDead {
		return message
	}
	reason := fmt.Sprintf("gave up after %s without a TCP acknowledgement", ackTimeout+recheckInterval)
	return strings.Replace(message, net.ErrClosed.Error(), reason, 1)
}

// resetOnClose makes c discard its unsent data if it is closed before the response arrives.
// Otherwise the kernel would keep retransmitting an abandoned request for minutes, and the request
// could arrive after another node has sent a newer one.
//
// The connection from the previous call reverts to closing normally; pass nil to do only that. The
// caller must hold att.mu.
func (att *Attempt) resetOnClose(c *net.TCPConn) {
	const drop, deliver = 0, -1
	if att.conn != nil && att.conn != c {
		_ = att.conn.SetLinger(deliver) // fails only if it is already closed
	}
	att.conn = c
	if c != nil {
		_ = c.SetLinger(drop)
	}
}

func isHTTP2(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	return ok && t.ConnectionState().NegotiatedProtocol == "h2"
}

// TCPOf returns the TCP connection underlying c, or nil. It uses reflection because Prometheus's
// HTTP client wraps connections in an unexported type to count them.
func TCPOf(c net.Conn) *net.TCPConn {
	for range 6 {
		switch t := c.(type) {
		case *trackedConn:
			c = t.Conn
		case *net.TCPConn:
			return t
		case *tls.Conn:
			c = t.NetConn()
		default:
			v := reflect.Indirect(reflect.ValueOf(c))
			if v.Kind() != reflect.Struct {
				return nil
			}
			f := v.FieldByName("Conn")
			if !f.IsValid() || !f.CanInterface() {
				return nil
			}
			c, _ = f.Interface().(net.Conn)
		}
	}
	return nil
}
