//go:build linux

package chaos

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"
)

// balancer is a round-robin HTTP load balancer. It skips a node while the node does not accept
// connections.
type balancer struct {
	srv    *http.Server
	cancel context.CancelFunc
	done   chan struct{}
	nodes  []*Node
	alive  [nodeCount]atomic.Bool
	next   atomic.Uint64
}

func newBalancer(h *Host, nodes []*Node) (*balancer, error) {
	l, err := h.Listen(webPort)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	b := &balancer{cancel: cancel, done: make(chan struct{}), nodes: nodes}
	proxy := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(b.pick()) },
		Transport: &http.Transport{DialContext: h.Dial, MaxIdleConnsPerHost: 4, ResponseHeaderTimeout: postTimeout},
		ErrorLog:  slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	b.srv = &http.Server{Handler: proxy, ReadHeaderTimeout: postTimeout}
	go func() { _ = b.srv.Serve(l) }() // returns on close
	go b.checkHealth(ctx, h)
	return b, nil
}

func (b *balancer) close() {
	b.cancel()
	_ = b.srv.Close() // the run is over
	<-b.done
}

// pick returns the next live node, or simply the next node if none is live.
func (b *balancer) pick() *url.URL {
	n := b.next.Add(1)
	for i := range uint64(nodeCount) {
		if k := (n + i) % nodeCount; b.alive[k].Load() {
			n = k
			break
		}
	}
	return &url.URL{Scheme: "http", Host: hostPort(b.nodes[n%nodeCount])}
}

func hostPort(n *Node) string { return n.URL()[len("http://"):] }

// checkHealth probes the nodes every second.
func (b *balancer) checkHealth(ctx context.Context, h *Host) {
	defer close(b.done)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		for i, n := range b.nodes {
			dialCtx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			var c net.Conn
			c, err := h.Dial(dialCtx, "tcp", hostPort(n))
			cancel()
			if err == nil {
				_ = c.Close()
			}
			b.alive[i].Store(err == nil)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
