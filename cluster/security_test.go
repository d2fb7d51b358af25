package cluster_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

func withToken(t nodeauth.Token) option {
	return func(o *cluster.Options) { o.Security.JoinToken = &t }
}

// offlineToken returns a token that no cluster has stored yet.
func offlineToken() nodeauth.Token { return nodeauth.NewToken(time.Time{}) }

func TestJoinedNodeKeepsTheClusterKey(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		b := h.start(2, withPeers(1))
		h.awaitOneCluster(2*time.Second, a, b)
		if len(linesContaining(h.log(1), "Admitted a node", string(b.ID()), "same configuration")) != 1 {
			h.Errorf("the member does not log why it has admitted the node:\n%s", h.log(1))
		}
		stopAll(b, a)
		a, b = h.start(1), h.start(2, withPeers(1))
		h.awaitOneCluster(10*time.Second, a, b)
		b.putSilence("again")
		if got := strings.Count(h.log(2), "Received the cluster key"); got != 1 {
			h.Errorf("the node enrolled %d times, want once", got)
		}
		stopAll(b, a)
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
		noToken := h.start(5, withPeers(1, 2, 3))
		wrongToken := h.start(6, withToken(offlineToken()), withPeers(1, 2, 3))
		time.Sleep(30 * time.Second)
		for _, n := range []*node{noToken, wrongToken} {
			if s := n.Status(); s.Node.State != model.StateWaiting {
				h.Errorf("node %d is %s, want waiting", n.num, s.Node.State)
			}
		}
		if s := noToken.Status(); !strings.Contains(s.Node.Waiting, "the cluster requires a join token") ||
			!strings.Contains(s.Node.Next, "--join-token-file") {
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
		// Removing a node warns that it still has the key.
		nodes[0].checkRemove(d.ID(), "Lock out a compromised node", "")
		stopAll(append(nodes, d, noToken, wrongToken)...)
	})
}
