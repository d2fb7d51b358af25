package cluster_test

import (
	"context"
	"io"
	"testing"
)

// Exchange peers are known from Raft, and reachable, even if gossip is blocked.
func TestExchangePeers(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		defer stopAll(nodes...)
		for _, n := range nodes {
			if got := n.ExchangePeers(); len(got) != 2 || !got[0].Alive || !got[1].Alive {
				t.Fatalf("node %d exchanges alerts with %+v, want both others, alive", n.num, got)
			}
		}
		l := nodes[0].ExchangeListener()
		received := make(chan string, 1)
		go func() {
			c, err := l.Accept()
			if err != nil {
				received <- err.Error()
				return
			}
			b, _ := io.ReadAll(c)
			received <- string(b)
		}()
		c, err := nodes[1].DialExchange(context.Background(), nodes[0].Address())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte("alerts"))
		_ = c.Close()
		if got := <-received; got != "alerts" {
			t.Errorf("received %q, want \"alerts\"", got)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}
