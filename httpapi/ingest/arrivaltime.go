package ingest

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/tcptime"
)

type connKey struct{}

// WithConn implements http.Server.ConnContext. Ingest needs the connection to learn when a request
// arrived.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// arrivalTime returns when the last byte of r reached this machine. r must have been read just now.
//
// A process that was suspended finds old requests in its sockets. If they were dated now, an alert
// whose end has passed meanwhile would count as resolved, although its source has since resent it
// to other nodes (I17). The kernel records when the data arrived.
//
// The kernel's timestamp is accurate only to a few milliseconds, so it is used only for late
// requests. That keeps timely requests in the order in which they are read. Over HTTP/2 the
// timestamp is that of the latest data on the connection, which may be another request or a ping. A
// late request may then count as new.
func arrivalTime(r *http.Request, now time.Time) time.Time {
	c, _ := r.Context().Value(connKey{}).(net.Conn)
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return now
	}
	if age, known := tcptime.SinceReceived(tcp); known && age >= alert.LateThreshold {
		return now.Add(-age)
	}
	return now
}
