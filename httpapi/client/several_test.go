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

// fakeNode counts the calls that it is asked for besides its quorum.
type fakeNode struct {
	*httptest.Server
	calls atomic.Int32
}

func newFakeNode(t *testing.T, quorum int, answer http.HandlerFunc) *fakeNode {
	t.Helper()
	n := &fakeNode{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/-/quorum" {
			w.WriteHeader(quorum)
			return
		}
		n.calls.Add(1)
		answer(w, r)
	}))
	t.Cleanup(n.Close)
	return n
}

// silentAddress takes connections and says nothing, as a stopped process does.
func silentAddress(t *testing.T) string {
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

func silences(w http.ResponseWriter, _ *http.Request) {
	_, _ = w.Write([]byte(`[]`)) // a client that is gone fails its own test
}

func created(w http.ResponseWriter, _ *http.Request) {
	_, _ = w.Write([]byte(`{"silenceID":"abc"}`)) // as above
}

func breaksOff(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// TestNextNodeIsAsked: after one that refuses connections and one that hangs. The one that
// answered is asked first from then on.
func TestNextNodeIsAsked(t *testing.T) {
	last := newFakeNode(t, http.StatusOK, silences)
	c := newClient(t, "127.0.0.1:1", silentAddress(t), last.URL)
	for range 2 {
		if _, err := c.Silences(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	if c.Address() != last.URL || last.calls.Load() != 2 {
		t.Errorf("asked %s, and the last one %d times", c.Address(), last.calls.Load())
	}
}

// TestReadsGoOnElsewhere and writes do not: a second node could take them twice.
func TestReadsGoOnElsewhere(t *testing.T) {
	first := newFakeNode(t, http.StatusOK, breaksOff)
	second := newFakeNode(t, http.StatusOK, silences)
	if _, err := newClient(t, first.URL, second.URL).Silences(t.Context(), nil); err != nil {
		t.Error(err)
	}
	_, err := newClient(t, first.URL, second.URL).PutSilence(t.Context(), client.Silence{})
	if err == nil || !strings.Contains(err.Error(), "check before you repeat it") || !strings.Contains(err.Error(), first.URL) {
		t.Errorf("a write that broke off: %v", err)
	}
	if n := second.calls.Load(); n != 1 {
		t.Errorf("the second node got %d calls, want the read alone", n)
	}
}

// TestWritesGoToTheQuorum: a node that is cut off would refuse them.
func TestWritesGoToTheQuorum(t *testing.T) {
	alone := newFakeNode(t, http.StatusServiceUnavailable, created)
	held := newFakeNode(t, http.StatusOK, created)
	if _, err := newClient(t, alone.URL, held.URL).PutSilence(t.Context(), client.Silence{}); err != nil || held.calls.Load() != 1 {
		t.Errorf("%v, and the node with a quorum got %d calls", err, held.calls.Load())
	}
	if _, err := newClient(t, "127.0.0.1:1", alone.URL).PutSilence(t.Context(), client.Silence{}); err != nil || alone.calls.Load() != 1 {
		t.Errorf("none has a quorum: %v, and the one that answers got %d calls", err, alone.calls.Load())
	}
}

func TestNoNodeAnswers(t *testing.T) {
	_, err := newClient(t, "http://ann:geheim@127.0.0.1:1", "127.0.0.1:2").Silences(t.Context(), nil)
	if err == nil {
		t.Fatal("somebody answered")
	}
	for _, part := range []string{"127.0.0.1:1 (", "127.0.0.1:2 (", "connection refused", "start one of them"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%v lacks %q", err, part)
		}
	}
	if strings.Contains(err.Error(), "geheim") {
		t.Errorf("the error has a password: %v", err)
	}
}

// TestOneNodeIsMeant: to leave the cluster is nothing for whichever node answers.
func TestOneNodeIsMeant(t *testing.T) {
	n := newFakeNode(t, http.StatusOK, silences)
	if _, err := newClient(t, n.URL, n.URL).Leave(t.Context(), false); err == nil || n.calls.Load() != 0 {
		t.Errorf("%v after %d calls", err, n.calls.Load())
	}
}
