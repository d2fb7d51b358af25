package transport_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/transport"
)

const address = "10.0.0.1:9094"

// serve runs a server on a network until the returned function is called.
func serve(t *testing.T, n *clustertest.Network, h transport.Handler) (*transport.Client, func()) {
	t.Helper()
	l, err := n.Host("10.0.0.1").Listen(9094)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	s := &transport.Server{Handler: h, MaxRunning: 4}
	wg.Go(func() { s.Serve(ctx, l) })
	c := &transport.Client{Dial: n.Host("10.0.0.2").Dial}
	return c, func() { c.Close(); cancel(); wg.Wait() }
}

func echoHandler(_ context.Context, kind uint8, body []byte) ([]byte, error) {
	return fmt.Appendf(nil, "%d:%s", kind, body), nil
}

func TestResponsesMatchRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := serve(t, clustertest.New(1), func(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
			time.Sleep(time.Duration(len(body)) * time.Millisecond) // responses arrive out of order
			return echoHandler(ctx, kind, body)
		})
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				body := strings.Repeat("x", 50-i)
				got, err := c.Call(t.Context(), address, uint8(i), []byte(body))
				if err != nil || string(got) != fmt.Sprintf("%d:%s", i, body) {
					t.Errorf("request %d got %q, %v; want its own echo", i, got, err)
				}
			})
		}
		wg.Wait()
		stop()
	})
}

func TestResponseCodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := serve(t, clustertest.New(1), func(_ context.Context, kind uint8, _ []byte) ([]byte, error) {
			if kind == 1 {
				return nil, &transport.RemoteError{Code: transport.CodeNotLeader, Message: "10.0.0.3:9094"}
			}
			return nil, errors.New("something broke")
		})
		var refusal *transport.RemoteError
		if _, err := c.Call(t.Context(), address, 1, nil); !errors.As(err, &refusal) ||
			refusal.Code != transport.CodeNotLeader || refusal.Message != "10.0.0.3:9094" {
			t.Errorf("got %v, want CodeNotLeader with the leader's address", err)
		}
		if _, err := c.Call(t.Context(), address, 2, nil); !errors.As(err, &refusal) || refusal.Code != transport.CodeUnknown {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		stop()
	})
}

func TestNotSentVersusNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		received := make(chan struct{}, 10)
		c, stop := serve(t, n, func(ctx context.Context, _ uint8, _ []byte) ([]byte, error) {
			received <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if _, err := c.Call(t.Context(), "10.0.0.9:9094", 1, nil); !errors.Is(err, transport.ErrNotSent) {
			t.Errorf("no listener: %v, want ErrNotSent", err)
		}
		if _, err := c.Call(t.Context(), address, 1, make([]byte, transport.MaxBody+1)); !errors.Is(err, transport.ErrNotSent) {
			t.Errorf("too large: %v, want ErrNotSent", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Call(ctx, address, 1, nil); !errors.Is(err, transport.ErrNoResponse) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("timeout: %v, want ErrNoResponse", err)
		}
		<-received
		// The server crashes after receiving the request.
		errs := make(chan error, 1)
		go func() {
			_, err := c.Call(t.Context(), address, 1, nil)
			errs <- err
		}()
		<-received
		n.Crash("10.0.0.1")
		if err := <-errs; !errors.Is(err, transport.ErrNoResponse) {
			t.Errorf("crash: %v, want ErrNoResponse", err)
		}
		if _, err := c.Call(t.Context(), address, 1, nil); !errors.Is(err, transport.ErrNotSent) {
			t.Errorf("after the crash: %v, want ErrNotSent", err)
		}
		stop()
	})
}

func TestCallDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		c, stop := serve(t, n, echoHandler)
		if _, err := c.Call(t.Context(), address, 1, nil); err != nil {
			t.Fatal(err)
		}
		n.Cut("10.0.0.2", "10.0.0.1")
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Call(ctx, address, 1, nil); !errors.Is(err, transport.ErrNoResponse) {
				t.Errorf("during a partition: %v, want ErrNoResponse", err)
			}
			cancel()
		}
		n.Heal()
		if _, err := c.Call(t.Context(), address, 1, []byte("x")); err != nil {
			t.Errorf("Call after the partition healed: %v", err)
		}
		stop()
	})
}

func TestServerMaxRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		running, maxRunning := 0, 0
		c, stop := serve(t, clustertest.New(1), func(context.Context, uint8, []byte) ([]byte, error) {
			mu.Lock()
			running++
			maxRunning = max(maxRunning, running)
			mu.Unlock()
			time.Sleep(time.Millisecond)
			mu.Lock()
			running--
			mu.Unlock()
			return nil, nil
		})
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				if _, err := c.Call(t.Context(), address, 1, nil); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if maxRunning != 4 {
			t.Errorf("%d handlers ran at once, want 4", maxRunning)
		}
		stop()
	})
}

func TestMalformedFrameGetsNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		c, stop := serve(t, n, echoHandler)
		conn, err := n.Host("10.0.0.2").Dial(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte("\xff\xff\xff\xffGET / HTTP/1.1\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		if n, err := conn.Read(make([]byte, 10)); err == nil {
			t.Errorf("got a response of %d bytes to a malformed frame, want none", n)
		}
		_ = conn.Close()
		stop()
		_ = c
	})
}

func TestIdleConnectionIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		dials := 0
		c, stop := serve(t, n, echoHandler)
		dial := c.Dial
		c.Dial = func(ctx context.Context, a string) (net.Conn, error) { dials++; return dial(ctx, a) }
		for range 2 {
			if _, err := c.Call(t.Context(), address, 1, nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(6 * time.Minute)
		}
		if dials != 2 {
			t.Errorf("dialed %d times, want 2", dials)
		}
		stop()
	})
}

// A dial continues for other callers if the caller that started it gives up.
func TestCanceledCallKeepsDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		for range 20 {
			c, stop := serve(t, n, func(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
				if kind == 1 {
					time.Sleep(time.Second) // ensures that the cancellation is seen before the response
				}
				return echoHandler(ctx, kind, body)
			})
			canceledCtx, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := c.Call(canceledCtx, address, 1, nil); err == nil {
				t.Error("a canceled call succeeded")
			}
			if got, err := c.Call(t.Context(), address, 2, []byte("x")); err != nil || string(got) != "2:x" {
				t.Errorf(`the next request got %q, %v; want "2:x"`, got, err)
			}
			stop()
		}
	})
}

func TestServerMaxConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		c, stop := serve(t, n, echoHandler)
		var open []net.Conn
		for range 70 {
			conn, err := n.Host("10.0.0.3").Dial(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			open = append(open, conn)
			synctest.Wait()
		}
		if _, err := open[69].Read(make([]byte, 1)); err == nil {
			t.Error("the 70th connection is still open")
		}
		// Idle connections time out and free their slots.
		time.Sleep(11 * time.Minute)
		if _, err := c.Call(t.Context(), address, 1, nil); err != nil {
			t.Errorf("call after the idle connections timed out: %v", err)
		}
		for _, conn := range open {
			_ = conn.Close()
		}
		stop()
	})
}

// A connection that delivers nothing while a request is pending is not reused.
func TestUnresponsiveConnectionIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		c, stop := serve(t, n, func(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
			if kind == 9 {
				<-ctx.Done()
			}
			return echoHandler(ctx, kind, body)
		})
		dials := 0
		dial := c.Dial
		c.Dial = func(ctx context.Context, a string) (net.Conn, error) { dials++; return dial(ctx, a) }
		for _, wait := range []time.Duration{time.Second, 3 * time.Second, time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			if _, err := c.Call(ctx, address, 9, nil); !errors.Is(err, transport.ErrNoResponse) {
				t.Errorf("got %v, want ErrNoResponse", err)
			}
			cancel()
			synctest.Wait()
		}
		if dials != 2 {
			t.Errorf("dialed %d times, want 2: one redial, after three seconds of silence", dials)
		}
		stop()
	})
}
