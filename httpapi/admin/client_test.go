package admin_test

import (
	"io"
	"net/http/httptest"
	"testing"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// The client recognizes a missing quorum by the message, because other errors have the same status.
func TestClientDetectsNoQuorum(t *testing.T) {
	n := newNode(t)
	srv := httptest.NewServer(n.handler)
	defer srv.Close()
	c, err := client.New(srv.URL, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		err  error
		want bool
	}{{model.NoQuorum(""), true}, {model.NoQuorum("b"), true}, {model.Errorf(model.ErrUnavailable, "this node is stopping"), false}} {
		n.fake.err = x.err
		if err := c.Snapshot(t.Context(), io.Discard, false); client.IsNoQuorum(err) != x.want {
			t.Errorf("IsNoQuorum(%v) = %v, want %v", err, !x.want, x.want)
		}
	}
}
