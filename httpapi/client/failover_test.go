package client_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"tocsin/httpapi/client"
)

// fakeNode counts the requests that it receives, except for pings.
type fakeNode struct {
	*httptest.Server
	calls atomic.Int32
}

func newFakeNode(t *testing.T, quorumStatus int, handler http.HandlerFunc) *fakeNode {
	t.Helper()
	n := &fakeNode{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/-/quorum" {
			w.WriteHeader(quorumStatus)
			return
		}
		n.calls.Add(1)
		handler(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

// hangingAddress accepts connections but never responds, like a suspended process.
func hangingAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func newClient(t *testing.T, addresses ...string) *client.Client {
	t.Helper()
	c, err := client.New(strings.Join(addresses, ","), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func serveNoSilences(w http.ResponseWriter, _ *http.Request) {
	_, _ = w.Write([]byte(`[]`))
}

func serveSilenceID(w http.ResponseWriter, _ *http.Request) {
	_, _ = w.Write([]byte(`{"silenceID":"abc"}`))
}

func abortConnection(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// The client skips a node that refuses connections and a node that hangs, then stays with the node
// that responded.
func TestFailoverSkipsUnresponsiveNodes(t *testing.T) {
	last := newFakeNode(t, http.StatusOK, serveNoSilences)
	c := newClient(t, "127.0.0.1:1", hangingAddress(t), last.URL)
	for range 2 {
		if _, err := c.Silences(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	if c.Address() != last.URL || last.calls.Load() != 2 {
		t.Errorf("the client uses %s, and the last node got %d calls; want the last node and 2 calls", c.Address(), last.calls.Load())
	}
}

// Retrying a write on another node could apply it twice.
func TestOnlyReadsAreRetried(t *testing.T) {
	first := newFakeNode(t, http.StatusOK, abortConnection)
	second := newFakeNode(t, http.StatusOK, serveNoSilences)
	if _, err := newClient(t, first.URL, second.URL).Silences(t.Context(), nil); err != nil {
		t.Error(err)
	}
	_, err := newClient(t, first.URL, second.URL).PutSilence(t.Context(), client.Silence{})
	if err == nil || !strings.Contains(err.Error(), "check before you repeat it") || !strings.Contains(err.Error(), first.URL) {
		t.Errorf("interrupted write: got %v, want an error that names the first node and warns against repeating the write", err)
	}
	if n := second.calls.Load(); n != 1 {
		t.Errorf("the second node got %d calls, want only the read", n)
	}
}

func TestWritesPreferQuorum(t *testing.T) {
	noQuorum := newFakeNode(t, http.StatusServiceUnavailable, serveSilenceID)
	withQuorum := newFakeNode(t, http.StatusOK, serveSilenceID)
	if _, err := newClient(t, noQuorum.URL, withQuorum.URL).PutSilence(t.Context(), client.Silence{}); err != nil || withQuorum.calls.Load() != 1 {
		t.Errorf("PutSilence = %v, and the node with a quorum got %d calls; want nil and 1", err, withQuorum.calls.Load())
	}
	if _, err := newClient(t, "127.0.0.1:1", noQuorum.URL).PutSilence(t.Context(), client.Silence{}); err != nil || noQuorum.calls.Load() != 1 {
		t.Errorf("without any quorum: PutSilence = %v, and the responding node got %d calls; want nil and 1", err, noQuorum.calls.Load())
	}
}

func TestNoNodeResponds(t *testing.T) {
	_, err := newClient(t, "http://ann:hunter2@127.0.0.1:1", "127.0.0.1:2").Silences(t.Context(), nil)
	if err == nil {
		t.Fatal("got no error")
	}
	for _, part := range []string{"127.0.0.1:1 (", "127.0.0.1:2 (", "connection refused", "start one of them"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("error %q does not contain %q", err, part)
		}
	}
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error contains the password: %v", err)
	}
}

func TestSingleNodeCallRejectsSeveralAddresses(t *testing.T) {
	n := newFakeNode(t, http.StatusOK, serveNoSilences)
	if _, err := newClient(t, n.URL, n.URL).Leave(t.Context(), false); err == nil || n.calls.Load() != 0 {
		t.Errorf("Leave = %v after %d calls, want an error and no calls", err, n.calls.Load())
	}
}
