package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi"
)

// serve runs a server on loopback until the test ends.
func serve(t *testing.T, n *node) (address string) {
	t.Helper()
	l := listen(t, 1)[0]
	served := make(chan error, 1)
	go func() { served <- n.server.Serve(l) }()
	t.Cleanup(func() {
		_ = n.server.Shutdown(t.Context()) // the context has ended, so this closes all connections
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func dial(t *testing.T, address, request string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	return c
}

// A client that keeps opening connections must not lock out other clients, exhaust file
// descriptors, or abort active requests.
func TestIdleConnectionsAreEvicted(t *testing.T) {
	n, arrived, unblock := newBlockingNode(t, func(o *httpapi.Options) { o.Web.MaxConnections = 10 })
	defer unblock()
	address := serve(t, n)
	busy := dial(t, address, "GET /api/v2/alerts HTTP/1.1\r\nHost: a\r\n\r\n")
	<-arrived
	idle := make([]net.Conn, 50)
	for i := range idle {
		idle[i] = dial(t, address, "")
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	if status, _ := fetch(t, client, "http://"+address+"/-/healthy", nil); status != http.StatusOK {
		t.Errorf("new client: got %d, want 200", status)
	}
	deadline := time.Now().Add(5 * time.Second) // the server would close them itself after 10 s
	for i, c := range idle[:40] {
		_ = c.SetReadDeadline(deadline)
		if _, err := c.Read(make([]byte, 1)); err == nil || strings.Contains(err.Error(), "timeout") {
			t.Fatalf("idle connection %d is still open: %v", i, err)
		}
	}
	unblock()
	resp, err := http.ReadResponse(bufio.NewReader(busy), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("request in progress: got %v, %v; want 200", resp, err)
	}
}

// saturate calls addAndProbe, which adds a slow client and sends a probe request, until the probe
// is rejected. A fixed number of slow clients would not work, because a probe may take the slot of
// a slow client.
func saturate(t *testing.T, addAndProbe func() (status int)) {
	t.Helper()
	for range 200 {
		if addAndProbe() == http.StatusServiceUnavailable {
			return
		}
	}
	t.Fatal("the slow clients never exhausted the concurrency limit")
}

// Clients that do not read long responses delay other clients only briefly, and the admin socket
// not at all.
func TestSlowReadersAreEvicted(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) {
		o.Web.GetConcurrency = 2
		long := strings.Repeat("x", 10000)
		alerts := make([]alert.Alert, 2000)
		for i := range alerts {
			alerts[i] = alert.FromLabels(alert.NewLabels(map[string]string{"a": fmt.Sprint(i), "b": long}))
		}
		o.Services.Dispatcher.(*fakes).store.Put(time.Now(), alerts)
	})
	address := serve(t, n)
	path := filepath.Join(t.TempDir(), "admin.sock")
	l, err := httpapi.ListenSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	go n.server.ServeSocket(l) // ends with the server
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	url := "http://" + address + "/api/v2/status"
	saturate(t, func() int {
		slow := dial(t, address, "GET /api/v2/alerts HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, err := slow.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		status, _ := fetch(t, client, url, nil)
		return status
	})
	if status, body := fetch(t, socketClient(path), "http://localhost/api/v2/status", nil); status != http.StatusOK {
		t.Errorf("admin socket: got %d %s, want 200", status, body)
	}
	for began := time.Now(); ; {
		status, body := fetch(t, client, url, nil)
		if status == http.StatusOK {
			break
		}
		if time.Since(began) > 20*time.Second {
			t.Fatalf("after 20 s: got %d %s, want 200", status, body)
		}
	}
}

// Clients that stall in the middle of large bodies must not keep others from posting alerts.
func TestSlowSendersAreEvicted(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = 1000 })
	address := serve(t, n)
	const head = "POST /api/v2/alerts HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n"
	post := func() int {
		resp, err := http.Post("http://"+address+"/api/v2/alerts", "application/json", strings.NewReader("["+strings.Repeat(" ", 900)+"]"))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	for i := range 32 {
		dial(t, address, head+"["+strings.Repeat(" ", 997))
		if status := post(); status != http.StatusOK {
			t.Fatalf("got %d with %d slow senders, want 200", status, i+1)
		}
	}
}
