package cluster_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/enroll"
	"tocsin/cluster/members"
	"tocsin/fsm/model"
)

// withSecrets configures a TLS node whose configuration has the given secrets.
func withSecrets(secrets ...string) option {
	return withProof(enroll.Proof{Secrets: secrets, Sensitive: len(secrets) > 0})
}

func withProof(p enroll.Proof) option {
	return func(o *cluster.Options) {
		o.Security.TLSInTests = true
		o.Security.Proofs = func() (active, file *enroll.Proof) { return nil, &p }
	}
}

// withUnusableSecret configures a node whose configuration has a credential, but none that can
// identify a node.
var withUnusableSecret = withProof(enroll.Proof{Sensitive: true})

func withPasswords(text string) option {
	return withProof(enroll.Proof{Passwords: text, Sensitive: true})
}

// assertExcluded checks that n received nothing from the cluster: no certificate, no state and no
// vote.
func (h *harness) assertExcluded(n *node, members ...*node) {
	h.Helper()
	if s := n.Status(); s.Node.State != model.StateWaiting || s.Cluster.ID != "" || n.machine.View().Index() != 0 {
		h.Errorf("node %d is %s in cluster %q at index %d (waiting for %q); want it waiting, without a cluster or a state", n.num, s.Node.State, s.Cluster.ID, n.machine.View().Index(), s.Node.Waiting)
	}
	for _, m := range members {
		for _, p := range m.Peers.ListPeers() {
			if p.ID == n.ID() {
				h.Errorf("node %d has node %d among its peers (%+v), want it absent", m.num, n.num, p)
			}
		}
	}
}

// The expected outcomes of a join. Each refusal is a part of the reason in the refused node's
// status.
const (
	outcomeJoins  = ""
	tooFewSecrets = "too few of the secrets"
	notAdmitted   = "has not been admitted"
	// distrustsCluster means that the node is admitted but does not trust the cluster.
	distrustsCluster = "is it in the right cluster?"
)

// This test covers the table in enroll.Proof, for a cluster whose nodes list each other as peers.
// Both the refused node and the member must report the reason for a refusal.
func TestAdmissionByConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, newcomer option
		machine           int // node 1 lists machine 3 as a peer, but not machine 4
		outcome           string
	}{
		"two secrets, both known":             {withSecrets("a", "b"), withSecrets("a", "b"), 4, outcomeJoins},
		"three secrets, two known":            {withSecrets("a", "b", "c"), withSecrets("a", "b", "x"), 4, outcomeJoins},
		"three secrets, one known":            {withSecrets("a", "b", "c"), withSecrets("a", "x", "y"), 4, tooFewSecrets},
		"two secrets, one known":              {withSecrets("a", "b"), withSecrets("a", "x"), 4, tooFewSecrets},
		"two secrets, both known, one extra":  {withSecrets("a", "b"), withSecrets("a", "b", "c"), 4, outcomeJoins},
		"two secrets, one known, many extra":  {withSecrets("a", "b"), withSecrets("a", "1", "2", "3", "4", "5", "6", "7"), 4, tooFewSecrets},
		"two secrets, none known":             {withSecrets("a", "b"), withTLS, 4, tooFewSecrets},
		"one secret, known, unlisted address": {withSecrets("a"), withSecrets("a"), 4, notAdmitted},
		"one secret, known, listed address":   {withSecrets("a"), withSecrets("a"), 3, outcomeJoins},
		"one secret, unknown, listed address": {withSecrets("a"), withSecrets("x"), 3, tooFewSecrets},
		"same passwords, listed address":      {withPasswords("summer"), withPasswords("summer"), 3, outcomeJoins},
		"same passwords, unlisted address":    {withPasswords("summer"), withPasswords("summer"), 4, notAdmitted},
		"different passwords":                 {withPasswords("summer"), withPasswords("winter"), 3, tooFewSecrets},
		"only the cluster has passwords":      {withPasswords("summer"), withTLS, 3, tooFewSecrets},
		"only the newcomer has passwords":     {withTLS, withPasswords("summer"), 3, distrustsCluster},
		"only an unusable secret":             {withUnusableSecret, withUnusableSecret, 3, notAdmitted},
		"no secrets, unlisted address":        {withTLS, withTLS, 4, notAdmitted},
		"no secrets, listed address":          {withTLS, withTLS, 3, outcomeJoins},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				nodes := []*node{h.start(1, c.cluster, withPeers(1, 2, 3), withExpect(1))}
				<-nodes[0].Ready()
				n := h.start(c.machine, c.newcomer, withPeers(1, 2, 3))
				if c.outcome == outcomeJoins {
					h.waitFor(10*time.Second, "the node joins", func() bool { return n.isReady() })
				} else {
					time.Sleep(20 * time.Second)
					h.assertExcluded(n, nodes...)
					h.assertRefusalReported(n, nodes[0], c.outcome)
				}
				stopAll(append(nodes, n)...)
			})
		})
	}
}

// assertRefusalReported checks the reason that a refused node and a member report.
func (h *harness) assertRefusalReported(n, member *node, wantReason string) {
	h.Helper()
	s := n.Status()
	if !strings.Contains(s.Node.Waiting, wantReason) {
		h.Errorf("Waiting = %q, want it to contain %q", s.Node.Waiting, wantReason)
	}
	if wantReason == distrustsCluster {
		return
	}
	refused := member.Status().RefusedNodes
	if len(refused) != 1 || refused[0].Address != n.RaftAddress() || !strings.Contains(refused[0].Reason, wantReason) || refused[0].Next != s.Node.Next || s.Node.Next == "" {
		h.Errorf("the member reports the refusals %+v, want one with the reason %q and the node's own advice %q", refused, wantReason, s.Node.Next)
	}
}

// A node that bootstrapped without peers admits nodes from any address until it has three members.
// Nodes that joined without proof are listed.
func TestOpenPeriod(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withTLS)
		<-a.Ready()
		if a.CA.JoinPolicy().OpenUntil.IsZero() {
			h.Error("a cluster bootstrapped without peers has no open period")
		}
		b, c := h.start(2, withTLS, withPeers(1)), h.start(3, withTLS, withPeers(1, 2))
		h.waitFor(10*time.Second, "all nodes are ready", func() bool { return b.isReady() && c.isReady() })
		if p := a.CA.JoinPolicy(); len(p.Unproven) != 2 || !a.CA.JoinPolicy().OpenUntil.IsZero() {
			h.Errorf("with three members: policy = %+v, open until %v; want two unproven nodes and no open period", p, a.CA.JoinPolicy().OpenUntil)
		}
		if err := a.remove(c.ID()); err != nil { // the open period must not resume with two members
			h.Fatal(err)
		}
		d := h.start(4, withTLS, withPeers(1, 2))
		time.Sleep(20 * time.Second)
		h.assertExcluded(d, a, b)
		if _, err := a.Members.Admit(context.Background(), operator, d.RaftAddress()); err != nil {
			h.Fatal(err)
		}
		h.waitFor(5*time.Second, "the admitted node joins", d.isReady)
		stopAll(a, b, c, d)
	})
	inBubble(t, func(h *harness) {
		a := h.start(1, withTLS)
		<-a.Ready()
		b, c := h.start(2, withTLS, withPeers(1)), h.start(3, withTLS, withPeers(1))
		h.waitFor(10*time.Second, "all nodes are ready", func() bool { return b.isReady() && c.isReady() })
		expectUnproven := func(want ...*node) {
			h.Helper()
			var ids []model.NodeID
			for _, u := range a.CA.JoinPolicy().Unproven {
				ids = append(ids, u.Node)
			}
			for _, n := range want {
				if !slices.Contains(ids, n.ID()) || len(ids) != len(want) {
					h.Errorf("unproven nodes are %v, want %s among %d", ids, n.ID(), len(want))
				}
			}
			if len(want) == 0 && len(ids) > 0 {
				h.Errorf("unproven nodes are %v, want none", ids)
			}
		}
		expectUnproven(b, c)
		if _, err := a.Members.Admit(context.Background(), operator, string(b.ID())); err != nil {
			h.Fatal(err)
		}
		expectUnproven(c)
		if _, err := a.Members.Admit(context.Background(), operator, "nobody"); !errors.Is(err, members.ErrAdmitAddress) {
			h.Errorf("Admit() of an unknown name = %v, want ErrAdmitAddress", err)
		}
		a.stop()
		a = h.start(1, withTLS, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "the node is back", a.isReady)
		h.waitFor(10*time.Second, "nodes listed as peers no longer count as unproven", func() bool { return len(a.CA.JoinPolicy().Unproven) == 0 })
		stopAll(a, b, c)
	})
	inBubble(t, func(h *harness) {
		a := h.start(1, withTLS)
		time.Sleep(time.Hour + time.Minute)
		b := h.start(2, withTLS, withPeers(1))
		time.Sleep(20 * time.Second)
		h.assertExcluded(b, a)
		stopAll(a, b)
	})
	inBubble(t, func(h *harness) {
		a := h.start(1, withSecrets("a", "b"))
		<-a.Ready()
		if until := a.CA.JoinPolicy().OpenUntil; !until.IsZero() {
			h.Errorf("OpenUntil = %v, want zero because the configuration has enough secrets", until)
		}
		a.stop()
	})
}

// Nodes without a usable secret form a cluster once an operator admits an address.
func TestAdmit(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, b := h.start(1, withUnusableSecret, withPeers(1, 2)), h.start(2, withUnusableSecret, withPeers(1, 2))
		time.Sleep(20 * time.Second)
		h.assertExcluded(a)
		h.assertExcluded(b)
		if s := a.Status().Node.Next; !strings.Contains(s, "tocsin raft admit") {
			h.Errorf("advice = %q, want it to mention `tocsin raft admit`", s)
		}
		result, err := a.Members.Admit(context.Background(), operator, b.RaftAddress())
		if err != nil || !strings.Contains(result, "bootstrapped a new cluster") {
			h.Fatalf("Admit() = %q, %v; want it to bootstrap a cluster", result, err)
		}
		h.waitFor(10*time.Second, "both nodes are ready", func() bool { return a.isReady() && b.isReady() })
		// An admitted address is valid for one node only.
		c := h.start(3, withUnusableSecret, withPeers(1, 2))
		time.Sleep(10 * time.Second)
		h.assertExcluded(c, a, b)
		stopAll(a, b, c)
	})
}

// If the policy requires a token, the configuration's secrets admit no node.
func TestTokensOnly(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withSecrets("a", "b"), withPeers(1, 2, 3), withExpect(1))
		<-a.Ready()
		if _, err := a.CA.Require(context.Background(), operator, model.RequireToken); err != nil {
			h.Fatal(err)
		}
		if _, err := a.Members.Admit(context.Background(), operator, ip(2)+":9094"); err == nil {
			h.Error("an address was admitted although the policy ignores addresses")
		}
		b := h.start(2, withSecrets("a", "b"), withPeers(1, 2, 3))
		time.Sleep(10 * time.Second)
		h.assertExcluded(b, a)
		stopAll(a, b)
	})
}

// A node at a known address can test only a few passwords, whether it is the client or the server.
func TestPasswordGuessesAreLimited(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withPasswords("summer"), withPeers(1, 2, 3), withExpect(1))
		<-a.Ready()
		b := h.start(2, withPasswords("winter"), withPeers(1, 2))
		time.Sleep(3 * time.Minute)
		if n := strings.Count(h.log(1), "Passwords of joining node do not match"); n < 5 || n > 14 {
			h.Errorf("%d password guesses in three minutes, want at most a burst of ten plus one per minute", n)
		}
		h.assertExcluded(b, a)
		c := h.start(3, withPasswords("summer"), withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "a node with the right password joins meanwhile", c.isReady)
		b.stop()
		// Once its configuration is right, the node joins soon.
		b = h.start(2, withPasswords("summer"), withPeers(1, 2))
		h.waitFor(2*time.Minute, "the node joins", b.isReady)
		stopAll(a, b, c)
	})
}

// A member without a quorum may have missed a replacement of the secrets, so it must not admit a
// node that has the old secrets.
func TestNoAdmissionByAMemberThatIsCutOff(t *testing.T) {
	inBubble(t, func(h *harness) {
		var nodes []*node
		for i := 1; i <= 3; i++ {
			nodes = append(nodes, h.start(i, withSecrets("a", "b"), withPeers(1, 2, 3)))
		}
		h.waitFor(15*time.Second, "all nodes are ready", func() bool { return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady() })
		stopAll(nodes[1:]...)
		time.Sleep(10 * time.Second)
		n := h.start(4, withSecrets("a", "b"), withPeers(1))
		time.Sleep(20 * time.Second)
		if !n.CA.HasNoCertificate() {
			h.Errorf("a member without a quorum gave out a certificate")
		}
		stopAll(nodes[0], n)
	})
}
