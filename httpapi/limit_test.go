package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi"
	"tocsin/httpapi/backend"
)

// memoryServer is a server on an in-memory network, for tests in virtual time.
type memoryServer struct {
	t       *testing.T
	host    *clustertest.Host
	address string
	// client opens a new connection for each request.
	client *http.Client
}

// serve runs one of the node's Serve methods until the test ends.
func serve(t *testing.T, n *node, run func(net.Listener) error) *memoryServer {
	t.Helper()
	host := clustertest.New(1).Host("10.0.0.1")
	l, err := host.Listen(9093)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- run(l) }()
	t.Cleanup(func() {
		_ = n.server.Shutdown(t.Context()) // the context has ended, so this closes all connections
		if err := <-served; err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute) // net/http lingers before it closes a connection
	})
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) }
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	return &memoryServer{t: t, host: host, address: l.Addr().String(), client: client}
}

func serveAPI(t *testing.T, n *node) *memoryServer {
	t.Helper()
	return serve(t, n, func(l net.Listener) error { return n.server.Serve(l) })
}

// send opens a connection, writes request, and waits until the server has done all that it can.
func (s *memoryServer) send(request string) net.Conn {
	s.t.Helper()
	c, err := s.host.Dial(s.t.Context(), s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	if _, err := io.WriteString(c, request); err != nil {
		s.t.Fatal(err)
	}
	synctest.Wait()
	return c
}

// status returns the status of a GET request.
func (s *memoryServer) status(path string) int {
	s.t.Helper()
	status, _ := fetch(s.t, s.client, "http://"+s.address+path, nil)
	return status
}

// A client that keeps opening connections must not lock out other clients, exhaust file
// descriptors, or abort active requests.
func TestIdleConnectionsAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, arrived, unblock := newBlockingNode(t, func(o *httpapi.Options) { o.Web.MaxConnections = 10 })
		defer unblock()
		s := serveAPI(t, n)
		busy := s.send("GET /api/v2/alerts HTTP/1.1\r\nHost: a\r\n\r\n")
		<-arrived
		idle := make([]net.Conn, 50)
		for i := range idle {
			idle[i] = s.send("")
		}
		if status := s.status("/-/healthy"); status != http.StatusOK {
			t.Errorf("new client: got %d, want 200", status)
		}
		deadline := time.Now().Add(5 * time.Second) // the server would close them itself after 10 s
		for i, c := range idle[:40] {
			_ = c.SetReadDeadline(deadline)
			if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("idle connection %d is still open: %v", i, err)
			}
		}
		unblock()
		resp, err := http.ReadResponse(bufio.NewReader(busy), nil)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("request in progress: got %v, %v; want 200", resp, err)
		}
	})
}

// Clients that do not read long responses delay other clients only briefly, and the admin socket
// not at all.
func TestSlowReadersAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, func(o *httpapi.Options) {
			o.Web.GetConcurrency = 2
			long := strings.Repeat("x", 10000)
			alerts := make([]alert.Alert, 100) // more than a connection buffers
			for i := range alerts {
				alerts[i] = alert.FromLabels(alert.NewLabels(map[string]string{"a": fmt.Sprint(i), "b": long}))
			}
			o.Services.Dispatcher.(*fakes).store.Put(time.Now(), alerts)
		})
		s := serveAPI(t, n)
		socket := serve(t, n, n.server.ServeSocket)
		for range 2 {
			s.send("GET /api/v2/alerts HTTP/1.1\r\nHost: a\r\n\r\n")
		}
		if status := s.status("/api/v2/status"); status != http.StatusServiceUnavailable {
			t.Fatalf("got %d, want the slow clients to exhaust the concurrency limit", status)
		}
		if status := socket.status("/api/v2/status"); status != http.StatusOK {
			t.Errorf("admin socket: got %d, want 200", status)
		}
		time.Sleep(2 * time.Second)
		if status := s.status("/api/v2/status"); status != http.StatusOK {
			t.Errorf("after 2 s: got %d, want 200", status)
		}
	})
}

// Clients that stall in the middle of large bodies must not keep others from posting alerts.
func TestSlowSendersAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = 1000 })
		s := serveAPI(t, n)
		const head = "POST /api/v2/alerts HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n"
		post := func() int {
			resp, err := s.client.Post("http://"+s.address+"/api/v2/alerts", "application/json", strings.NewReader("["+strings.Repeat(" ", 900)+"]"))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			return resp.StatusCode
		}
		for i := range 32 {
			s.send(head + "[" + strings.Repeat(" ", 997))
			time.Sleep(10 * time.Millisecond) // the oldest body is evicted first
			if status := post(); status != http.StatusOK {
				t.Fatalf("got %d with %d slow senders, want 200", status, i+1)
			}
		}
	})
}

// slowDispatcher makes views that read the configuration wait until release is closed.
type slowDispatcher struct {
	backend.Dispatcher
	release chan struct{}
}

func (d slowDispatcher) RunningConfig() dispatcher.RunningConfig {
	select {
	case <-d.release:
	case <-time.After(time.Minute):
	}
	return d.Dispatcher.RunningConfig()
}

func TestViewsDoNotCrowdOutForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		n := newNode(t, func(o *httpapi.Options) {
			o.Web.GetConcurrency, o.Services.Dispatcher = 1, slowDispatcher{o.Services.Dispatcher, release}
		})
		get := func(path, cookie string) <-chan int {
			status, r := make(chan int, 1), httptest.NewRequest("GET", path, nil)
			r.Header.Set("Cookie", cookie)
			go func() {
				w := httptest.NewRecorder()
				n.server.Handler().ServeHTTP(w, r)
				status <- w.Code
			}()
			synctest.Wait()
			return status
		}
		slow := get("/routing", "")
		for _, c := range []struct {
			path, cookie string
			isRefused    bool
		}{
			{"/frame", "", true},
			{"/ack?group=1", "", false},
			{"/tap", "", false},
			{"/sign-in", "", false},
			{"/frame", "tocsin_toast=text=Saved", false},
		} {
			if status := <-get(c.path, c.cookie); (status == http.StatusServiceUnavailable) != c.isRefused {
				t.Errorf("%s with the cookie %q: got %d while a view has the only slot", c.path, c.cookie, status)
			}
		}
		waiting := get("/frame", "")
		close(release)
		if a, b := <-slow, <-waiting; a != http.StatusOK || b != http.StatusOK {
			t.Errorf("two views at once: got %d and %d, want the second to wait for its turn", a, b)
		}
	})
}
