package transport_test

import (
	"context"
	"encoding/binary"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/transport"
)

// serveWithLimits runs a server with small limits.
func serveWithLimits(t *testing.T, n *clustertest.Network, h transport.Handler) (stop func()) {
	t.Helper()
	l, err := n.Host("10.0.0.1").Listen(9094)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	s := &transport.Server{Handler: h, MaxBytes: 1 << 20, FrameTimeout: 3 * time.Second}
	wg.Go(func() { s.Serve(ctx, l) })
	return func() { cancel(); wg.Wait() }
}

// requestHeader returns the header of a request with a body of the given size.
func requestHeader(bytes int) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(9+bytes))
	b = binary.BigEndian.AppendUint64(b, 1)
	return append(b, 1)
}

// A partial request must complete within FrameTimeout, but an idle connection stays open.
func TestPartialRequestTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		stop := serveWithLimits(t, n, echoHandler)
		for _, sent := range [][]byte{requestHeader(100)[:5], requestHeader(100), append(requestHeader(100), "half"...)} {
			c, err := n.Host("10.0.0.2").Dial(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Minute)
			begun := time.Now()
			if _, err := c.Write(sent); err != nil {
				t.Fatalf("an idle connection was closed: %v", err)
			}
			_, err = io.ReadAll(c)
			if took := time.Since(begun); took != 3*time.Second {
				t.Errorf("after %d bytes of a request, the connection was closed after %v (%v), want 3s", len(sent), took, err)
			}
			_ = c.Close()
		}
		stop()
	})
}

// MaxBytes applies to all connections together, and is released when a request completes.
func TestServerMaxBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		stop := serveWithLimits(t, n, func(_ context.Context, _ uint8, body []byte) ([]byte, error) {
			time.Sleep(10 * time.Second)
			return nil, nil
		})
		a := &transport.Client{Dial: n.Host("10.0.0.2").Dial}
		b := &transport.Client{Dial: n.Host("10.0.0.3").Dial}
		for range 3 {
			var wg sync.WaitGroup
			wg.Go(func() {
				if _, err := a.Call(t.Context(), address, 1, make([]byte, 700<<10)); err != nil {
					t.Errorf("first request: %v", err)
				}
			})
			time.Sleep(time.Second)
			if _, err := b.Call(t.Context(), address, 1, make([]byte, 400<<10)); err == nil {
				t.Error("a request over the limit succeeded")
			}
			if _, err := b.Call(t.Context(), address, 1, make([]byte, 100<<10)); err != nil {
				t.Errorf("request within the limit: %v", err)
			}
			wg.Wait()
		}
		a.Close()
		b.Close()
		stop()
	})
}
