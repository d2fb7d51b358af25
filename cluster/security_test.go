package cluster_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

// withTLS enables TLS over the in-memory network.
func withTLS(o *cluster.Options) { o.Security.TLSInTests = true }

// withToken enables TLS and sets a join token.
func withToken(t pki.Token) option {
	return func(o *cluster.Options) { o.Security.TLSInTests, o.Security.JoinToken = true, &t }
}

// offlineToken returns a token that is not tied to a CA.
func offlineToken() pki.Token { return pki.NewToken(pki.Fingerprint{}, time.Time{}) }

func TestOpenClusterUsesTLSFromTheStart(t *testing.T) {
	inBubble(t, func(h *harness) {
		startedAt := time.Now()
		a := h.start(1, withTLS)
		<-a.Ready()
		if took := time.Since(startedAt); took > time.Second {
			h.Errorf("ready after %v, want within a second", took)
		}
		a.putSilence("before")
		startedAt = time.Now()
		b := h.start(2, withTLS, withPeers(1))
		<-b.Ready()
		h.waitFor(2*time.Second, "the node is a voter", func() bool { return isVoter(b, b.ID()) })
		if took := time.Since(startedAt); took > 2*time.Second {
			h.Errorf("joining took %v, want within 2 s", took)
		}
		b.putSilence("after")
		h.assertSameState(a, b)
		if !strings.Contains(h.log(2), `trusted_by="peer address"`) {
			h.Errorf("the new node does not log why it trusts the cluster:\n%s", h.log(2))
		}
		stopAll(b, a)
		a, b = h.start(1, withTLS), h.start(2, withTLS, withPeers(1))
		h.waitFor(10*time.Second, "both nodes are ready again", func() bool { return a.isReady() && b.isReady() })
		b.putSilence("again")
		stopAll(b, a)
	})
}

func TestEmptyNodesFormAnOpenCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withTLS)
		for _, n := range nodes {
			n.putSilence("s" + string(n.ID()))
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

func TestEmptyNodesWithOneTokenFormAClosedCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		token := offlineToken()
		nodes := h.startThreeNodes(withToken(token))
		for _, n := range nodes {
			n.putSilence("s" + string(n.ID()))
		}
		h.assertSameState(nodes...)
		// A node with the token joins. A node with no token or another token does not.
		d := h.start(4, withToken(token), withPeers(1, 2, 3))
		<-d.Ready()
		noToken := h.start(5, withTLS, withPeers(1, 2, 3))
		wrongToken := h.start(6, withToken(offlineToken()), withPeers(1, 2, 3))
		time.Sleep(30 * time.Second)
		for _, n := range []*node{noToken, wrongToken} {
			if s := n.Status(); s.Node.State != model.StateWaiting {
				h.Errorf("node %d is %s, want waiting", n.num, s.Node.State)
			}
			h.Logf("node %d waits for: %s", n.num, n.Status().Node.Waiting)
		}
		if s := noToken.Status(); !strings.Contains(s.Node.Waiting, "the cluster is closed and no join token was presented") ||
			!strings.Contains(s.Node.Next, "--cluster.join-token-file") {
			h.Errorf("a node without a token waits for %q, want it to ask for a join token", s.Node.Waiting)
		}
		if logged := strings.Count(h.log(1), "Refused a joining node"); logged < 1 || logged > 2 {
			h.Errorf("the cluster logged %d refusals of two nodes, want 1 or 2:\n%s", logged, h.log(1))
		}
		if strings.Contains(h.log(1), "Refused gossip") {
			h.Error("a node without the key sent gossip")
		}
		if s := wrongToken.Status(); !strings.Contains(s.Node.Waiting, "join token is wrong") {
			h.Errorf("a node with a wrong token waits for %q, want it to report the wrong token", s.Node.Waiting)
		}
		// Removing a node warns that it still has the keys.
		nodes[0].checkRemove(d.ID(), "`tocsin raft keys rotate ca` and `tocsin raft keys rotate gossip`", "")
		stopAll(append(nodes, d, noToken, wrongToken)...)
	})
}
