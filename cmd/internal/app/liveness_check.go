package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"tocsin/dispatcher"
)

// livenessTimeout is the timeout of a request to the node's own API.
const livenessTimeout = 5 * time.Second

// checkLiveness checks that the API responds and that the dispatcher is not deadlocked. It
// deliberately ignores the disk and the other nodes: a node that has lost them still notifies, and
// a restart would not bring them back.
func (n *Node) checkLiveness(ctx context.Context) error {
	n.dispatcher.Groups(dispatcher.GroupFilter{Receiver: func(string) bool { return false }})
	if n.opts.Settings.Web.Server.ConfigFile != "" || n.WebAddress() == "" || n.listeners[0].Addr().Network() != "tcp" {
		return probeHandler(ctx, n.web.Handler(), n.externalURL.Path) // avoids TLS, which may require a client certificate
	}
	return probeListener(ctx, n.listeners[0].Addr(), cmp.Or(n.opts.Settings.Web.Server.RoutePrefix, n.externalURL.Path))
}

// probeHandler calls the API without using the network.
func probeHandler(ctx context.Context, api http.Handler, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, prefix+"/-/healthy", nil)
	if err != nil {
		return err
	}
	api.ServeHTTP(discardWriter{http.Header{}}, req)
	return nil // any response shows that the API is alive
}

// probeListener sends a request to the API over TCP. It succeeds on any response, whatever the
// status.
func probeListener(ctx context.Context, addr net.Addr, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.String())
	if err != nil {
		return fmt.Errorf("connect to this node's API: %w", err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	path := prefix + "/-/healthy"
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n"+
		"User-Agent: tocsin-watchdog\r\nConnection: close\r\n\r\n", path); err != nil {
		return fmt.Errorf("send a request to this node's API: %w", err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("read the response of this node's API: %w", errors.Join(err, ctx.Err()))
	}
	return nil
}

// discardWriter is an http.ResponseWriter that discards the response.
type discardWriter struct{ header http.Header }

func (u discardWriter) Header() http.Header { return u.header }

func (discardWriter) Write(p []byte) (int, error) { return len(p), nil }

func (discardWriter) WriteHeader(int) {}
