package transport_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/transport"
)

func TestMaxBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, func(context.Context, []byte) ([]byte, error) { return make([]byte, transport.MaxBody+1), nil })
		c := newClient(t, n)
		expectError(t, "the largest request and response", c.call(routeEcho, transport.MaxBody, time.Minute), nil)
		expectError(t, "a larger response", c.call(routeTest, 0, time.Minute), transport.ErrNoResponse)
		c.expectEcho()
		c.expectCounts(1, 0)
	})
}

// A handler never sees a request that is too large or incomplete.
func TestMalformedRequest(t *testing.T) {
	for name, c := range map[string]struct {
		length int64
		after  time.Duration
	}{
		"no length":  {-1, 0},
		"too large":  {transport.MaxBody + 1, 0},
		"incomplete": {100, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := clustertest.New(1)
			serve(t, n, transport.Server{}, func(context.Context, []byte) ([]byte, error) {
				t.Errorf("%s: the handler was called", name)
				return nil, nil
			})
			raw := &http.Transport{
				Protocols:   unencryptedHTTP2(),
				DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return n.Host("10.0.0.2").Dial(ctx, to) },
			}
			body, rest := io.Pipe()
			defer rest.Close()
			go func() { _, _ = io.WriteString(rest, "half") }()
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+string(routeTest), body)
			if err != nil {
				t.Fatal(err)
			}
			req.ContentLength = c.length
			began := time.Now()
			resp, err := raw.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if took := time.Since(began).Round(time.Second); resp.StatusCode != int(transport.CodeBusy) || took != c.after {
				t.Errorf("%s: got status %d after %v, want CodeBusy after %v", name, resp.StatusCode, took, c.after)
			}
		})
	}
}

func TestOtherProtocolsAreDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		for _, sent := range []string{"", "PRI * HT", "POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", strings.Repeat("\xff", 100)} {
			conn, err := n.Host("10.0.0.2").Dial(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(conn, sent); err != nil {
				t.Fatal(err)
			}
			_ = conn.SetDeadline(time.Now().Add(11 * time.Second))
			if b, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) || len(b) > 0 {
				t.Errorf("after %.20q: got %q, %v; want the connection to be closed without a response", sent, b, err)
			}
			_ = conn.Close()
		}
	})
}

// MaxBytes applies to all connections together, and is released when a request completes.
func TestServerMaxBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{MaxBytes: 1 << 20}, func(context.Context, []byte) ([]byte, error) {
			time.Sleep(10 * time.Second)
			return nil, nil
		})
		a, b := newClient(t, n), newClient(t, n)
		for range 3 {
			first := a.start(routeTest, 700<<10)
			if err := b.call(routeTest, 400<<10, time.Minute); !hasCode(err, transport.CodeBusy) {
				t.Errorf("request over the limit: got %v, want CodeBusy", err)
			}
			expectError(t, "request within the limit", b.call(routeTest, 100<<10, time.Minute), nil)
			expectError(t, "first request", <-first, nil)
		}
		b.expectCounts(1, 0)
	})
}

// Requests beyond MaxRunning wait for their turn.
func TestServerMaxRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		running, maxRunning := 0, 0
		add := func(delta int) {
			mu.Lock()
			defer mu.Unlock()
			running += delta
			maxRunning = max(maxRunning, running)
		}
		n := clustertest.New(1)
		serve(t, n, transport.Server{MaxRunning: 4}, func(context.Context, []byte) ([]byte, error) {
			add(1)
			defer add(-1)
			time.Sleep(time.Second)
			return nil, nil
		})
		c := newClient(t, n)
		c.expectEcho() // the client learns the limit
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { expectError(t, "call", c.call(routeTest, 0, time.Hour), nil) })
		}
		wg.Wait()
		if maxRunning != 4 {
			t.Errorf("%d handlers ran at once, want 4", maxRunning)
		}
	})
}

func TestServerMaxConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{MaxConns: 2}, nil)
		a, b, c := newClient(t, n), newClient(t, n), newClient(t, n)
		a.expectEcho()
		b.expectEcho()
		for range 3 {
			if c.call(routeEcho, 0, time.Second) == nil {
				t.Error("a third connection was served")
			}
		}
		a.expectEcho()
		b.Close()
		time.Sleep(100 * time.Millisecond) // the network's latency
		c.expectEcho()
	})
}

// Pings do not keep an idle connection open.
func TestServerIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{IdleTimeout: time.Minute}, nil)
		c := newClient(t, n)
		c.expectEcho()
		time.Sleep(59 * time.Second)
		c.expectCounts(1, 0)
		time.Sleep(3 * time.Second)
		c.expectCounts(1, 1)
	})
}

// No request fails because it coincides with the server's idle timeout.
func TestIdleConnectionIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		c := newClient(t, n)
		for _, idle := range []time.Duration{0, 4 * time.Minute, 10*time.Minute + 500*time.Millisecond} {
			time.Sleep(idle)
			c.expectEcho()
		}
		// Whether OnDisconnect has been called by now depends on the Go version: see isDrained.
		if got := c.dials.Load(); got != 2 {
			t.Errorf("got %d dials, want 2", got)
		}
	})
}

func TestHandlerEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		ended := make(chan time.Time, 1)
		serve(t, n, transport.Server{}, func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			ended <- time.Now()
			return nil, nil
		})
		c := newClient(t, n)
		for name, giveUp := range map[string]func(){
			"timeout":    func() { _ = c.call(routeTest, 0, time.Second) },
			"Disconnect": func() { c.start(routeTest, 0); c.Disconnect(address) },
		} {
			giveUp()
			gaveUp := time.Now()
			if delay := (<-ended).Sub(gaveUp); delay > 100*time.Millisecond {
				t.Errorf("%s: the handler was canceled %v later, want at once", name, delay)
			}
		}
	})
}

func TestServeWaitsForItsHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		var returned atomic.Bool
		stop := serve(t, n, transport.Server{}, func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			time.Sleep(time.Second)
			returned.Store(true)
			return nil, nil
		})
		c := newClient(t, n)
		pending := c.start(routeTest, 0)
		stop()
		if !returned.Load() {
			t.Error("Serve returned before its handler")
		}
		expectError(t, "stopped server", <-pending, transport.ErrNoResponse)
		c.expectCounts(1, 1)
	})
}
