package cluster_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/members"
	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

// secure enables TLS over the in-memory network.
func secure(o *cluster.Options) { o.Security.TLSInTests = true }

// withToken enables TLS and sets a join token.
func withToken(t pki.Token) option {
	return func(o *cluster.Options) { o.Security.TLSInTests, o.Security.JoinToken = true, &t }
}

// offlineToken returns a token that is not tied to a CA.
func offlineToken() pki.Token { return pki.NewToken(pki.Fingerprint{}, time.Time{}) }

func TestOpenClusterUsesTLSFromTheStart(t *testing.T) {
	bubble(t, func(h *harness) {
		begin := time.Now()
		a := h.start(1, secure)
		<-a.Ready()
		if took := time.Since(begin); took > time.Second {
			h.Errorf("ready after %v, want within a second", took)
		}
		a.put("before")
		begin = time.Now()
		b := h.start(2, secure, peers(1))
		<-b.Ready()
		h.until(2*time.Second, "the node is a voter", func() bool { return isVoter(b, b.ID()) })
		if took := time.Since(begin); took > 2*time.Second {
			h.Errorf("joining took %v, want within 2 s", took)
		}
		b.put("after")
		h.sameState(a, b)
		if !strings.Contains(h.log(2), `trusted_by="peer address"`) {
			h.Errorf("the new node does not log why it trusts the cluster:\n%s", h.log(2))
		}
		stopAll(b, a)
		a, b = h.start(1, secure), h.start(2, secure, peers(1))
		h.until(10*time.Second, "both nodes are ready again", func() bool { return a.isReady() && b.isReady() })
		b.put("again")
		stopAll(b, a)
	})
}

func TestEmptyNodesFormAnOpenCluster(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio(secure)
		for _, n := range nodes {
			n.put("s" + string(n.ID()))
		}
		h.sameState(nodes...)
		stopAll(nodes...)
	})
}

func TestEmptyNodesWithOneTokenFormAClosedCluster(t *testing.T) {
	bubble(t, func(h *harness) {
		token := offlineToken()
		nodes := h.trio(withToken(token))
		for _, n := range nodes {
			n.put("s" + string(n.ID()))
		}
		h.sameState(nodes...)
		// A node with the token joins. A node with no token or another token does not.
		d := h.start(4, withToken(token), peers(1, 2, 3))
		<-d.Ready()
		none := h.start(5, secure, peers(1, 2, 3))
		other := h.start(6, withToken(offlineToken()), peers(1, 2, 3))
		time.Sleep(30 * time.Second)
		for _, n := range []*node{none, other} {
			if s := n.Status(); s.Node.State != model.StateWaiting {
				h.Errorf("node %d is %s, want waiting", n.i, s.Node.State)
			}
			h.Logf("node %d waits for: %s", n.i, n.Status().Node.Waiting)
		}
		if s := none.Status(); !strings.Contains(s.Node.Waiting, "the cluster is closed and no join token was presented") ||
			!strings.Contains(s.Node.Next, "--cluster.join-token-file") {
			h.Errorf("a node without a token waits for %q, want it to ask for a join token", s.Node.Waiting)
		}
		if logged := strings.Count(h.log(1), "Refused a joining node"); logged < 1 || logged > 2 {
			h.Errorf("the cluster logged %d refusals of two nodes, want 1 or 2:\n%s", logged, h.log(1))
		}
		if strings.Contains(h.log(1), "Refused gossip") {
			h.Error("a node without the key sent gossip")
		}
		if s := other.Status(); !strings.Contains(s.Node.Waiting, "join token is wrong") {
			h.Errorf("a node with a wrong token waits for %q, want it to report the wrong token", s.Node.Waiting)
		}
		// Removing a node warns that it still has the keys.
		nodes[0].wantChange(members.Change{Op: members.OpRemove, Node: d.ID()}, "`tocsin raft keys rotate ca` and `tocsin raft keys rotate gossip`", "")
		stopAll(append(nodes, d, none, other)...)
	})
}
