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

// guarded configures a node whose configuration is worth stealing but has no usable secret.
var guarded = withProof(enroll.Proof{Sensitive: true})

func withPasswords(text string) option {
	return withProof(enroll.Proof{Passwords: text, Sensitive: true})
}

// assertExcluded checks that n received nothing from the cluster: no certificate, no state and no
// vote.
func (h *harness) assertExcluded(n *node, members ...*node) {
	h.Helper()
	if s := n.Status(); s.Node.State != model.StateWaiting || s.Cluster.ID != "" || n.machine.View().Index() != 0 {
		h.Errorf("node %d is %s in cluster %q, with state %d: %s", n.i, s.Node.State, s.Cluster.ID, n.machine.View().Index(), s.Node.Waiting)
	}
	for _, m := range members {
		for _, p := range m.Peers.ListPeers() {
			if p.ID == n.ID() {
				h.Errorf("node %d has node %d among its peers: %+v", m.i, n.i, p)
			}
		}
	}
}

// Expected outcomes, as shown in the status of a refused node.
const (
	joins   = ""
	secrets = "too few of the secrets"
	admit   = "has not been admitted"
	// unsure means that the node is admitted but does not trust the cluster.
	unsure = "is it in the right cluster?"
)

// This covers the table in enroll.Proof, for a cluster whose nodes list each other as peers. Both
// the refused node and the member report the reason.
func TestAdmissionByConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, newcomer option
		at                int // node 1 lists machine 3 as a peer, but not machine 4
		why               string
	}{
		"two secrets, both known":             {withSecrets("a", "b"), withSecrets("a", "b"), 4, joins},
		"three secrets, two known":            {withSecrets("a", "b", "c"), withSecrets("a", "b", "x"), 4, joins},
		"three secrets, one known":            {withSecrets("a", "b", "c"), withSecrets("a", "x", "y"), 4, secrets},
		"two secrets, one known":              {withSecrets("a", "b"), withSecrets("a", "x"), 4, secrets},
		"a few more than the cluster has":     {withSecrets("a", "b"), withSecrets("a", "b", "c"), 4, joins},
		"many guesses":                        {withSecrets("a", "b"), withSecrets("a", "1", "2", "3", "4", "5", "6", "7"), 4, secrets},
		"no secret at all":                    {withSecrets("a", "b"), secure, 4, secrets},
		"the only secret, from elsewhere":     {withSecrets("a"), withSecrets("a"), 4, admit},
		"the only secret, at a known address": {withSecrets("a"), withSecrets("a"), 3, joins},
		"a known address without the secret":  {withSecrets("a"), withSecrets("x"), 3, secrets},
		"the same passwords":                  {withPasswords("summer"), withPasswords("summer"), 3, joins},
		"the same passwords, elsewhere":       {withPasswords("summer"), withPasswords("summer"), 4, admit},
		"other passwords":                     {withPasswords("summer"), withPasswords("winter"), 3, secrets},
		"passwords, and none":                 {withPasswords("summer"), secure, 3, secrets},
		"none, and passwords":                 {secure, withPasswords("summer"), 3, unsure},
		"something to steal, no proof":        {guarded, guarded, 3, admit},
		"nothing to steal, from elsewhere":    {secure, secure, 4, admit},
		"nothing to steal, a known address":   {secure, secure, 3, joins},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(h *harness) {
				nodes := []*node{h.start(1, c.cluster, peers(1, 2, 3), expect(1))}
				<-nodes[0].Ready()
				n := h.start(c.at, c.newcomer, peers(1, 2, 3))
				if c.why == joins {
					h.until(10*time.Second, "it joins", func() bool { return n.isReady() })
				} else {
					time.Sleep(20 * time.Second)
					h.assertExcluded(n, nodes...)
					h.assertRefusalReported(n, nodes[0], c.why)
				}
				stopAll(append(nodes, n)...)
			})
		})
	}
}

// assertRefusalReported checks the reason that a refused node and a member report.
func (h *harness) assertRefusalReported(n, member *node, why string) {
	h.Helper()
	s := n.Status()
	if !strings.Contains(s.Node.Waiting, why) {
		h.Errorf("it waits for %q, want %q", s.Node.Waiting, why)
	}
	if why == unsure {
		return
	}
	refused := member.Status().RefusedNodes
	if len(refused) != 1 || refused[0].Address != n.RaftAddress() || !strings.Contains(refused[0].Reason, why) || refused[0].Next != s.Node.Next || s.Node.Next == "" {
		h.Errorf("the member reports %+v, and the node itself %q", refused, s.Node.Next)
	}
}

// A node that bootstrapped without peers admits nodes from any address until it has three members.
// Nodes that joined without proof are listed.
func TestOpenPeriod(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, secure)
		<-a.Ready()
		if a.CA.JoinPolicy().OpenUntil.IsZero() {
			h.Error("a cluster bootstrapped without peers has no open period")
		}
		b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1, 2))
		h.until(10*time.Second, "all are ready", func() bool { return b.isReady() && c.isReady() })
		if p := a.CA.JoinPolicy(); len(p.Unproven) != 2 || !a.CA.JoinPolicy().OpenUntil.IsZero() {
			h.Errorf("with three members: %+v, open until %v", p, a.CA.JoinPolicy().OpenUntil)
		}
		if err := a.remove(c.ID()); err != nil { // it stays closed with two
			h.Fatal(err)
		}
		d := h.start(4, secure, peers(1, 2))
		time.Sleep(20 * time.Second)
		h.assertExcluded(d, a, b)
		if _, err := a.Members.Admit(context.Background(), operator, d.RaftAddress()); err != nil {
			h.Fatal(err)
		}
		h.until(5*time.Second, "it joins when it is admitted", d.isReady)
		stopAll(a, b, c, d)
	})
	bubble(t, func(h *harness) {
		a := h.start(1, secure)
		<-a.Ready()
		b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1))
		h.until(10*time.Second, "all are ready", func() bool { return b.isReady() && c.isReady() })
		inDoubt := func(want ...*node) {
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
				h.Errorf("unproven nodes are %v", ids)
			}
		}
		inDoubt(b, c)
		if _, err := a.Members.Admit(context.Background(), operator, string(b.ID())); err != nil {
			h.Fatal(err)
		}
		inDoubt(c)
		if _, err := a.Members.Admit(context.Background(), operator, "nobody"); !errors.Is(err, members.ErrAdmitAddress) {
			h.Errorf("admit nobody: %v", err)
		}
		a.stop()
		a = h.start(1, secure, peers(1, 2, 3))
		h.until(10*time.Second, "it is back", a.isReady)
		h.until(10*time.Second, "it has resolved its peers", func() bool { return len(a.CA.JoinPolicy().Unproven) == 0 })
		stopAll(a, b, c)
	})
	bubble(t, func(h *harness) {
		a := h.start(1, secure)
		time.Sleep(time.Hour + time.Minute)
		b := h.start(2, secure, peers(1))
		time.Sleep(20 * time.Second)
		h.assertExcluded(b, a)
		stopAll(a, b)
	})
	bubble(t, func(h *harness) {
		a := h.start(1, withSecrets("a", "b"))
		<-a.Ready()
		if until := a.CA.JoinPolicy().OpenUntil; !until.IsZero() {
			h.Errorf("open until %v, although the secrets alone decide", until)
		}
		a.stop()
	})
}

// Nodes without a usable secret form a cluster once an operator admits an address.
func TestAdmit(t *testing.T) {
	bubble(t, func(h *harness) {
		a, b := h.start(1, guarded, peers(1, 2)), h.start(2, guarded, peers(1, 2))
		time.Sleep(20 * time.Second)
		h.assertExcluded(a)
		h.assertExcluded(b)
		if s := a.Status().Node.Next; !strings.Contains(s, "tocsin raft admit") {
			h.Errorf("it waits for %q", s)
		}
		result, err := a.Members.Admit(context.Background(), operator, b.RaftAddress())
		if err != nil || !strings.Contains(result, "bootstrapped a new cluster") {
			h.Fatalf("admit: %q, %v", result, err)
		}
		h.until(10*time.Second, "both are ready", func() bool { return a.isReady() && b.isReady() })
		// An admitted address is valid for one node only.
		c := h.start(3, guarded, peers(1, 2))
		time.Sleep(10 * time.Second)
		h.assertExcluded(c, a, b)
		stopAll(a, b, c)
	})
}

// If the policy requires a token, the configuration's secrets admit no node.
func TestTokensOnly(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, withSecrets("a", "b"), peers(1, 2, 3), expect(1))
		<-a.Ready()
		if _, err := a.CA.Require(context.Background(), operator, model.RequireToken); err != nil {
			h.Fatal(err)
		}
		if _, err := a.Members.Admit(context.Background(), operator, ip(2)+":9094"); err == nil {
			h.Error("an address was admitted although the policy ignores addresses")
		}
		b := h.start(2, withSecrets("a", "b"), peers(1, 2, 3))
		time.Sleep(10 * time.Second)
		h.assertExcluded(b, a)
		stopAll(a, b)
	})
}

// A node at a known address can test only a few passwords, whether it is the client or the server.
func TestPasswordGuessesAreLimited(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, withPasswords("summer"), peers(1, 2), expect(1))
		<-a.Ready()
		b := h.start(2, withPasswords("winter"), peers(1, 2))
		time.Sleep(3 * time.Minute)
		if n := strings.Count(h.log(1), "Passwords of joining node do not match"); n < 5 || n > 14 {
			h.Errorf("%d wrong passwords in three minutes, want ten and one a minute at most", n)
		}
		h.assertExcluded(b, a)
		b.stop()
		// Once its configuration is right, the node joins soon.
		b = h.start(2, withPasswords("summer"), peers(1, 2))
		h.until(2*time.Minute, "it joins", b.isReady)
		stopAll(a, b)
	})
}

// A member that missed the replacement of the secrets must not admit a node that has the old ones.
func TestNoAdmissionByAMemberThatIsCutOff(t *testing.T) {
	bubble(t, func(h *harness) {
		var all []*node
		for i := 1; i <= 3; i++ {
			all = append(all, h.start(i, withSecrets("a", "b"), peers(1, 2, 3)))
		}
		h.until(15*time.Second, "all are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
		stopAll(all[1:]...)
		time.Sleep(10 * time.Second)
		n := h.start(4, withSecrets("a", "b"), peers(1))
		time.Sleep(20 * time.Second)
		if !n.CA.HasNoCertificate() {
			h.Errorf("a member without a quorum gave out a certificate")
		}
		stopAll(all[0], n)
	})
}
