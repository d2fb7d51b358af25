package transport_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/transport"
)

const address = "10.0.0.1:9094"

// The routes of the test servers.
const (
	routeEcho transport.Route = "/echo"
	routeHang transport.Route = "/hang" // responds only when the request is canceled
	routeTest transport.Route = "/test" // has the test's own handler
)

func listen(t *testing.T, n *clustertest.Network) net.Listener {
	t.Helper()
	l, err := n.Host("10.0.0.1").Listen(9094)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// serve runs s at address until the test ends or stop is called. h serves routeTest, and may be nil.
func serve(t *testing.T, n *clustertest.Network, s transport.Server, h transport.Handler) (stop func()) {
	t.Helper()
	s.Routes = transport.Routes{
		routeEcho: func(_ context.Context, body []byte) ([]byte, error) { return body, nil },
		routeHang: func(ctx context.Context, _ []byte) ([]byte, error) { <-ctx.Done(); return nil, ctx.Err() },
		routeTest: h,
	}
	l := listen(t, n)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Serve(ctx, l) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// client is a Client that counts its dials, and its calls of OnDisconnect for address.
type client struct {
	transport.Client
	t                  *testing.T
	dials, disconnects atomic.Int64
}

func newClient(t *testing.T, n *clustertest.Network) *client {
	c := &client{t: t}
	c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
		c.dials.Add(1)
		return n.Host("10.0.0.2").Dial(ctx, to)
	}
	c.OnDisconnect = func(from string) {
		if from == address {
			c.disconnects.Add(1)
		}
	}
	t.Cleanup(c.Close)
	return c
}

// call sends a request with a body of the given size.
func (c *client) call(route transport.Route, size int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	_, err := c.Call(ctx, address, route, make([]byte, size))
	return err
}

// start sends a request, and returns once it is blocked.
func (c *client) start(route transport.Route, size int) <-chan error {
	result := make(chan error, 1)
	go func() { result <- c.call(route, size, time.Hour) }()
	time.Sleep(100 * time.Millisecond) // the network's latency
	return result
}

func (c *client) expectEcho() {
	c.t.Helper()
	if got, err := c.Call(c.t.Context(), address, routeEcho, []byte("x")); err != nil || string(got) != "x" {
		c.t.Fatalf(`Call() = %q, %v; want "x"`, got, err)
	}
}

func (c *client) expectCounts(dials, disconnects int64) {
	c.t.Helper()
	synctest.Wait()
	if c.dials.Load() != dials || c.disconnects.Load() != disconnects {
		c.t.Errorf("got %d dials and %d calls of OnDisconnect, want %d and %d", c.dials.Load(), c.disconnects.Load(), dials, disconnects)
	}
}

func expectError(t *testing.T, when string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got error %v, want %v", when, got, want)
	}
}

func hasCode(err error, code transport.Code) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return ok && remote.Code == code
}

func TestResponsesMatchRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, func(_ context.Context, body []byte) ([]byte, error) {
			time.Sleep(time.Duration(len(body)) * time.Millisecond) // responses arrive out of order
			return body, nil
		})
		c := newClient(t, n)
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				body := strings.Repeat("x", i)
				if got, err := c.Call(t.Context(), address, routeTest, []byte(body)); err != nil || string(got) != body {
					t.Errorf("request %d got %q, %v; want its own echo", i, got, err)
				}
			})
		}
		wg.Wait()
		c.expectCounts(1, 0)
	})
}

func TestResponseCodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notLeader := transport.RemoteError{Code: transport.CodeNotLeader, Message: "10.0.0.3:9094"}
		cases := []struct {
			returned error
			want     transport.RemoteError
		}{
			{&notLeader, notLeader},
			{fmt.Errorf("wrapped: %w", &notLeader), notLeader},
			{&transport.RemoteError{Code: transport.CodeNotLeader}, transport.RemoteError{Code: transport.CodeNotLeader}},
			{&transport.RemoteError{Code: transport.CodeBusy, Message: "later"}, transport.RemoteError{Code: transport.CodeBusy, Message: "later"}},
			{transport.Refusef("no %d", 7), transport.RemoteError{Code: transport.CodeRefused, Message: "no 7"}},
			{errors.New("something broke"), transport.RemoteError{Code: transport.CodeUnknown, Message: "something broke"}},
		}
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, func(_ context.Context, body []byte) ([]byte, error) { return nil, cases[len(body)].returned })
		c := newClient(t, n)
		for i, test := range cases {
			err := c.call(routeTest, i, time.Second)
			if got, ok := errors.AsType[*transport.RemoteError](err); !ok || *got != test.want {
				t.Errorf("the handler returned %v: got %v, want %+v", test.returned, err, test.want)
			}
		}
		if err := c.call("/added-later", 0, time.Second); !hasCode(err, transport.CodeRefused) || !strings.Contains(err.Error(), "older version") {
			t.Errorf("unknown route: got %v, want a refusal that mentions an older version", err)
		}
		c.expectCounts(1, 0)
	})
}

func TestNotSentVersusNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		c := newClient(t, n)
		expectError(t, "no listener", c.call(routeEcho, 0, time.Second), transport.ErrNotSent)
		serve(t, n, transport.Server{}, nil)
		expectError(t, "too large", c.call(routeEcho, transport.MaxBody+1, time.Second), transport.ErrNotSent)
		err := c.call(routeHang, 0, time.Second)
		expectError(t, "timeout", err, transport.ErrNoResponse)
		expectError(t, "timeout", err, context.DeadlineExceeded)
		expectError(t, "expired before the call", c.call(routeEcho, 0, 0), transport.ErrNotSent)
		c.expectCounts(2, 0)

		pending := c.start(routeHang, 0)
		n.Crash("10.0.0.1")
		expectError(t, "crash", <-pending, transport.ErrNoResponse)
		expectError(t, "after the crash", c.call(routeEcho, 0, time.Second), transport.ErrNotSent)
		c.expectCounts(3, 1)
	})
}

// Followers rely on OnDisconnect to notice a crashed leader at once.
func TestIdleConnectionReportsACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		c := newClient(t, n)
		c.expectEcho()
		n.Crash("10.0.0.1")
		time.Sleep(100 * time.Millisecond)
		c.expectCounts(1, 1)
	})
}

func TestDisconnectAndClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		c := newClient(t, n)
		pending := c.start(routeHang, 0)
		c.Disconnect(address)
		c.expectEcho()
		expectError(t, "Disconnect", <-pending, transport.ErrNoResponse)
		pending = c.start(routeHang, 0)
		c.Close()
		expectError(t, "Close", <-pending, transport.ErrNoResponse)
		expectError(t, "after Close", c.call(routeEcho, 0, time.Second), transport.ErrNotSent)
		c.expectCounts(2, 0)
	})
}

// A connection that has stopped responding is closed after five seconds, and not reused.
func TestCallDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		c := newClient(t, n)
		c.expectEcho()
		n.Cut("10.0.0.2", "10.0.0.1")
		began := time.Now()
		expectError(t, "during a partition", c.call(routeEcho, 0, time.Second), transport.ErrNoResponse)
		expectError(t, "without a deadline", c.call(routeEcho, 0, time.Hour), transport.ErrNoResponse)
		if took := time.Since(began).Round(time.Second); took != 5*time.Second {
			t.Errorf("the connection was closed after %v, want 5s", took)
		}
		expectError(t, "on a new connection", c.call(routeEcho, 0, time.Second), transport.ErrNotSent)
		n.Heal()
		c.expectEcho()
		c.expectCounts(2, 1)
	})
}

// Neither the pings nor the server's read timeout limit how long a handler may take.
func TestSlowHandlerKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, func(ctx context.Context, _ []byte) ([]byte, error) {
			time.Sleep(time.Minute)
			return nil, ctx.Err()
		})
		c := newClient(t, n)
		for _, size := range []int{0, 10} {
			expectError(t, "slow handler", c.call(routeTest, size, time.Hour), nil)
		}
		c.expectCounts(1, 0)
	})
}

// A dial continues for other callers if the caller that started it gives up, and ends with Close.
func TestCanceledCallKeepsDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		serve(t, n, transport.Server{}, nil)
		c := newClient(t, n)
		dial := c.Dial
		c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			select {
			case <-time.After(2 * time.Second):
				return dial(ctx, to)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		expectError(t, "during the dial", c.call(routeEcho, 0, time.Second), transport.ErrNotSent)
		expectError(t, "the next call", c.call(routeEcho, 0, 1500*time.Millisecond), nil)
		c.Disconnect(address)
		pending := c.start(routeEcho, 0)
		c.Close()
		expectError(t, "Close during the dial", <-pending, transport.ErrNotSent)
		c.expectCounts(1, 0)
	})
}

// A connection to a peer that does not speak HTTP/2 is given up soon.
func TestMisbehavingPeer(t *testing.T) {
	for name, test := range map[string]struct {
		respond func(net.Conn)
		size    int
		limit   time.Duration
	}{
		"does not read": {func(net.Conn) {}, 1 << 20, 2 * time.Second}, // the first second has some progress
		"only reads":    {func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }, 1 << 20, 5 * time.Second},
		"sends noise":   {func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") }, 0, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := clustertest.New(1)
			l, c := listen(t, n), newClient(t, n)
			defer l.Close()
			c.WriteTimeout = time.Second
			began := time.Now()
			pending := c.start(routeEcho, test.size)
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			go test.respond(conn)
			expectError(t, name, <-pending, transport.ErrNoResponse)
			if took := time.Since(began).Round(time.Second); took > test.limit {
				t.Errorf("%s: the call took %v, want at most %v", name, took, test.limit)
			}
			c.expectCounts(1, 1)
		})
	}
}

func unencryptedHTTP2() *http.Protocols {
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	return &p
}

func TestMalformedResponse(t *testing.T) {
	declare := func(w http.ResponseWriter, length int) {
		w.Header().Set("Content-Length", strconv.Itoa(length))
		_, _ = io.WriteString(w, "half")
		w.(http.Flusher).Flush()
	}
	for name, respond := range map[string]http.HandlerFunc{
		"no length":   func(w http.ResponseWriter, _ *http.Request) { w.(http.Flusher).Flush() },
		"huge length": func(w http.ResponseWriter, _ *http.Request) { declare(w, 1<<30) },
		"truncated":   func(w http.ResponseWriter, _ *http.Request) { declare(w, 8) },
		"stalled":     func(w http.ResponseWriter, r *http.Request) { declare(w, 8); <-r.Context().Done() },
		"reset":       func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := clustertest.New(1)
			srv, l := &http.Server{Handler: respond, Protocols: unencryptedHTTP2()}, listen(t, n)
			go func() { _ = srv.Serve(l) }()
			defer srv.Close()
			expectError(t, name, newClient(t, n).call(routeEcho, 0, time.Minute), transport.ErrNoResponse)
		})
	}
}
