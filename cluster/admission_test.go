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

// having is a secure node whose file has these secrets; guarded, if there are any.
func having(secrets ...string) option {
	return proving(enroll.Proof{Secrets: secrets, Guarded: len(secrets) > 0})
}

func proving(p enroll.Proof) option {
	return func(o *cluster.Options) {
		o.Security.OverInjected = true
		o.Security.Proofs = func() (active, file *enroll.Proof) { return nil, &p }
	}
}

// guarded is a file that has something to steal and nothing that proves anything; passwords
// is one with what somebody has chosen.
var guarded = proving(enroll.Proof{Guarded: true})

func passwords(text string) option { return proving(enroll.Proof{Passwords: text, Guarded: true}) }

// isOut checks that a node got nothing of a cluster: no certificate, no state, no vote.
func (r *rig) isOut(n *node, members ...*node) {
	r.Helper()
	if s := n.Status(); s.Node.State != model.StateWaiting || s.Cluster.ID != "" || n.machine.View().Index() != 0 {
		r.Errorf("node %d is %s in cluster %q, with state %d: %s", n.i, s.Node.State, s.Cluster.ID, n.machine.View().Index(), s.Node.Waiting)
	}
	for _, m := range members {
		for _, p := range m.Peers.ListPeers() {
			if p.ID == n.ID() {
				r.Errorf("node %d has node %d among its peers: %+v", m.i, n.i, p)
			}
		}
	}
}

// What people read of a node that is refused.
const (
	joins   = ""
	secrets = "too few of the secrets"
	admit   = "has not been admitted"
	// unsure: it is let in, and does not believe the cluster.
	unsure = "is it in the right cluster?"
)

// TestWhoMayJoin: the rows of the table in enroll.Proof, at a cluster whose nodes name
// each other. Who is refused reads why, and so do the members.
func TestWhoMayJoin(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, newcomer option
		at                int // node 1 was given the place of node 3 as a peer, and not that of node 4
		why               string
	}{
		"two secrets, both known":           {having("a", "b"), having("a", "b"), 4, joins},
		"three secrets, two known":          {having("a", "b", "c"), having("a", "b", "x"), 4, joins},
		"three secrets, one known":          {having("a", "b", "c"), having("a", "x", "y"), 4, secrets},
		"two secrets, one known":            {having("a", "b"), having("a", "x"), 4, secrets},
		"a few more than the cluster has":   {having("a", "b"), having("a", "b", "c"), 4, joins},
		"many guesses":                      {having("a", "b"), having("a", "1", "2", "3", "4", "5", "6", "7"), 4, secrets},
		"no secret at all":                  {having("a", "b"), secure, 4, secrets},
		"the only secret, from elsewhere":   {having("a"), having("a"), 4, admit},
		"the only secret, at a known place": {having("a"), having("a"), 3, joins},
		"a member's place without it":       {having("a"), having("x"), 3, secrets},
		"the same passwords":                {passwords("summer"), passwords("summer"), 3, joins},
		"the same passwords, elsewhere":     {passwords("summer"), passwords("summer"), 4, admit},
		"other passwords":                   {passwords("summer"), passwords("winter"), 3, secrets},
		"passwords, and none":               {passwords("summer"), secure, 3, secrets},
		"none, and passwords":               {secure, passwords("summer"), 3, unsure},
		"something to steal, no proof":      {guarded, guarded, 3, admit},
		"nothing to steal, from elsewhere":  {secure, secure, 4, admit},
		"nothing to steal, a known place":   {secure, secure, 3, joins},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				nodes := []*node{r.start(1, c.cluster, peers(1, 2, 3), expect(1))}
				<-nodes[0].Ready()
				n := r.start(c.at, c.newcomer, peers(1, 2, 3))
				if c.why == joins {
					r.until(10*time.Second, "it joins", func() bool { return n.isReady() })
				} else {
					time.Sleep(20 * time.Second)
					r.isOut(n, nodes...)
					r.saysWhy(n, nodes[0], c.why)
				}
				stopAll(append(nodes, n)...)
			})
		})
	}
}

// saysWhy checks what people read of a refused node, there and at a member.
func (r *rig) saysWhy(n, member *node, why string) {
	r.Helper()
	s := n.Status()
	if !strings.Contains(s.Node.Waiting, why) {
		r.Errorf("it waits for %q, want %q", s.Node.Waiting, why)
	}
	if why == unsure {
		return
	}
	refused := member.Status().RefusedNodes
	if len(refused) != 1 || refused[0].Address != n.RaftAddress() || !strings.Contains(refused[0].Reason, why) || refused[0].Next != s.Node.Next || s.Node.Next == "" {
		r.Errorf("the member says %+v, and the node itself %q", refused, s.Node.Next)
	}
}

// TestFoundersNameEachOther: three nodes found a cluster at once, two after ten seconds, and
// the third joins when it comes.
func TestFoundersNameEachOther(t *testing.T) {
	for name, how := range map[string]option{"same secrets": having("a", "b", "c"), "nothing to prove": secure, "passwords": passwords("summer"), "no TLS": func(*cluster.Options) {}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				begin := time.Now()
				a, b := r.start(1, how, peers(1, 2, 3)), r.start(2, how, peers(1, 2, 3))
				r.until(15*time.Second, "two are ready", func() bool { return a.isReady() && b.isReady() })
				if took := time.Since(begin); took < 10*time.Second {
					r.Errorf("two founded after %v, without waiting for the third", took)
				}
				c := r.start(3, how, peers(1, 2, 3))
				r.until(5*time.Second, "the third is ready", c.isReady)
				r.until(5*time.Second, "the vote", func() bool { return votes(a, c.ID()) })
				stopAll(a, b, c)
			})
			bubble(t, func(r *rig) {
				var all []*node
				for i := 1; i <= 3; i++ {
					all = append(all, r.start(i, how, peers(1, 2, 3)))
				}
				r.until(5*time.Second, "three are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
				r.sameState(all...)
				stopAll(all...)
			})
		})
	}
}

// TestStrangerAmongFounders: one who is there before the founders, at the place of one of
// them or not, neither joins them nor keeps them from founding.
func TestStrangerAmongFounders(t *testing.T) {
	for _, at := range []int{3, 4} {
		bubble(t, func(r *rig) {
			stranger := r.start(at, having("x", "y", "z"), peers(1, 2, 3))
			time.Sleep(5 * time.Second)
			a, b := r.start(1, having("a", "b"), peers(1, 2, 3)), r.start(2, having("a", "b"), peers(1, 2, 3))
			r.until(15*time.Second, "two are ready", func() bool { return a.isReady() && b.isReady() })
			time.Sleep(20 * time.Second)
			r.isOut(stranger, a, b)
			if s := stranger.Status().Node.Waiting; !strings.Contains(s, "enrollment refused") {
				r.Errorf("the stranger waits for %q", s)
			}
			stopAll(a, b, stranger)
		})
	}
}

// TestFirstHour: at a node that founded without peers others join from any place, until
// there are three; who had nothing to prove is named.
func TestFirstHour(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, secure)
		<-a.Ready()
		if a.CA.JoinPolicy().OpenUntil.IsZero() {
			r.Error("a node without peers lets nobody in")
		}
		b, c := r.start(2, secure, peers(1)), r.start(3, secure, peers(1, 2))
		r.until(10*time.Second, "all are ready", func() bool { return b.isReady() && c.isReady() })
		if p := a.CA.JoinPolicy(); len(p.Unproven) != 2 || !a.CA.JoinPolicy().OpenUntil.IsZero() {
			r.Errorf("three are there: %+v, open until %v", p, a.CA.JoinPolicy().OpenUntil)
		}
		if err := a.remove(c.ID()); err != nil { // it stays closed with two
			r.Fatal(err)
		}
		d := r.start(4, secure, peers(1, 2))
		time.Sleep(20 * time.Second)
		r.isOut(d, a, b)
		if _, err := a.Members.Admit(context.Background(), operator, d.RaftAddress()); err != nil {
			r.Fatal(err)
		}
		r.until(5*time.Second, "it joins when it is admitted", d.isReady)
		stopAll(a, b, c, d)
	})
	bubble(t, func(r *rig) {
		a := r.start(1, secure)
		<-a.Ready()
		b, c := r.start(2, secure, peers(1)), r.start(3, secure, peers(1))
		r.until(10*time.Second, "all are ready", func() bool { return b.isReady() && c.isReady() })
		inDoubt := func(want ...*node) {
			r.Helper()
			var ids []model.NodeID
			for _, u := range a.CA.JoinPolicy().Unproven {
				ids = append(ids, u.Node)
			}
			for _, n := range want {
				if !slices.Contains(ids, n.ID()) || len(ids) != len(want) {
					r.Errorf("in doubt are %v, want %s among %d", ids, n.ID(), len(want))
				}
			}
			if len(want) == 0 && len(ids) > 0 {
				r.Errorf("in doubt are %v", ids)
			}
		}
		inDoubt(b, c)
		if _, err := a.Members.Admit(context.Background(), operator, string(b.ID())); err != nil {
			r.Fatal(err)
		}
		inDoubt(c)
		if _, err := a.Members.Admit(context.Background(), operator, "nobody"); !errors.Is(err, members.ErrAdmitAddress) {
			r.Errorf("admit nobody: %v", err)
		}
		a.stop()
		a = r.start(1, secure, peers(1, 2, 3))
		r.until(10*time.Second, "it is back", a.isReady)
		r.until(10*time.Second, "it has looked for its peers", func() bool { return len(a.CA.JoinPolicy().Unproven) == 0 })
		stopAll(a, b, c)
	})
	bubble(t, func(r *rig) {
		a := r.start(1, secure)
		time.Sleep(time.Hour + time.Minute)
		b := r.start(2, secure, peers(1))
		time.Sleep(20 * time.Second)
		r.isOut(b, a)
		stopAll(a, b)
	})
	bubble(t, func(r *rig) {
		a := r.start(1, having("a", "b"))
		<-a.Ready()
		if until := a.CA.JoinPolicy().OpenUntil; !until.IsZero() {
			r.Errorf("open until %v, although the secrets alone decide", until)
		}
		a.stop()
	})
}

// TestAdmit: nodes whose configuration has only passwords found a cluster when somebody says
// where the others are.
func TestAdmit(t *testing.T) {
	bubble(t, func(r *rig) {
		a, b := r.start(1, guarded, peers(1, 2)), r.start(2, guarded, peers(1, 2))
		time.Sleep(20 * time.Second)
		r.isOut(a)
		r.isOut(b)
		if s := a.Status().Node.Next; !strings.Contains(s, "tocsin raft admit") {
			r.Errorf("it waits for %q", s)
		}
		did, err := a.Members.Admit(context.Background(), operator, b.RaftAddress())
		if err != nil || !strings.Contains(did, "bootstrapped a new cluster") {
			r.Fatalf("admit: %q, %v", did, err)
		}
		r.until(10*time.Second, "both are ready", func() bool { return a.isReady() && b.isReady() })
		// The address is good for one node.
		c := r.start(3, guarded, peers(1, 2))
		time.Sleep(10 * time.Second)
		r.isOut(c, a, b)
		stopAll(a, b, c)
	})
}

// TestAFounderDiesWithItsList: it has written who the voters are, and nobody else knows.
func TestAFounderDiesWithItsList(t *testing.T) {
	for name, how := range map[string]option{"secure": having("a", "b"), "no TLS": func(*cluster.Options) {}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				all := []*node{r.start(1, how, peers(1, 2, 3)), r.start(2, how, peers(1, 2, 3)), r.start(3, how, peers(1, 2, 3))}
				var founder *node
				r.until(10*time.Second, "one founds", func() bool {
					for _, n := range all {
						if strings.Contains(r.log(n.i), "Bootstrapping a new cluster") {
							founder = n
						}
					}
					return founder != nil
				})
				founder.kill()
				rest := raftPeers(all, founder)
				r.until(time.Minute, "the others found without it", func() bool { return rest[0].isReady() && rest[1].isReady() })
				r.net.Heal()
				back := r.start(founder.i, how, peers(1, 2, 3))
				r.until(time.Minute, "it joins them", back.isReady)
				if a, b := back.Status().Cluster.ID, rest[0].Status().Cluster.ID; a != b {
					r.Errorf("there are two clusters: %s and %s", a, b)
				}
				r.until(10*time.Second, "the vote", func() bool { return votes(rest[0], back.ID()) })
				r.sameState(append(rest, back)...)
				stopAll(append(rest, back)...)
			})
		})
	}
}

// TestAFounderDiesWithItsVotes: the others have voted for it, and have nothing of its log.
func TestAFounderDiesWithItsVotes(t *testing.T) {
	bubble(t, func(r *rig) {
		var all []*node
		for i := 1; i <= 3; i++ {
			r.net.Delay(ip(i), ip(i%3+1), 20*time.Millisecond)
			all = append(all, r.start(i, peers(1, 2, 3)))
		}
		var founder *node
		r.until(10*time.Second, "one leads", func() bool { founder = leaderOf(all...); return founder != nil })
		founder.kill()
		rest := raftPeers(all, founder)
		for _, n := range rest {
			if s := n.Status(); s.Node.Term < 2 || s.Node.LastIndex > 0 {
				r.Fatalf("node %d is in term %d with %d entries, want its vote only", n.i, s.Node.Term, s.Node.LastIndex)
			}
		}
		r.until(time.Minute, "the others found without it", func() bool { return rest[0].isReady() && rest[1].isReady() })
		stopAll(rest...)
	})
}

// TestTokensOnly: where nodes need a token, the configuration lets nobody in.
func TestTokensOnly(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, having("a", "b"), peers(1, 2, 3), expect(1))
		<-a.Ready()
		if _, err := a.CA.Require(context.Background(), operator, model.RequireToken); err != nil {
			r.Fatal(err)
		}
		if _, err := a.Members.Admit(context.Background(), operator, ip(2)+":9094"); err == nil {
			r.Error("an address can be admitted although it would not count")
		}
		b := r.start(2, having("a", "b"), peers(1, 2, 3))
		time.Sleep(10 * time.Second)
		r.isOut(b, a)
		stopAll(a, b)
	})
}

// TestGuessesAreFew: whoever sits at a known address can try few passwords, on the members and
// on nodes that ask.
func TestGuessesAreFew(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, passwords("summer"), peers(1, 2), expect(1))
		<-a.Ready()
		b := r.start(2, passwords("winter"), peers(1, 2))
		time.Sleep(3 * time.Minute)
		if n := strings.Count(r.log(1), "Passwords of joining node do not match"); n < 5 || n > 14 {
			r.Errorf("%d wrong passwords in three minutes, want ten and one a minute at most", n)
		}
		r.isOut(b, a)
		b.stop()
		// Once the file is right it joins soon.
		b = r.start(2, passwords("summer"), peers(1, 2))
		r.until(2*time.Minute, "it joins", b.isReady)
		stopAll(a, b)
	})
}

// TestAMistypedPeer keeps nobody from founding: the others are all there.
func TestAMistypedPeer(t *testing.T) {
	bubble(t, func(r *rig) {
		all := []*node{
			r.start(1, having("a", "b"), peers(1, 2, 3, 77)), r.start(2, having("a", "b"), peers(1, 2, 3)), r.start(3, having("a", "b"), peers(1, 2, 3)),
		}
		r.until(15*time.Second, "all are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
		stopAll(all...)
	})
}

// A member that missed the replacement of the secrets must not admit a node that has the old ones.
func TestNoAdmissionByAMemberThatIsCutOff(t *testing.T) {
	bubble(t, func(r *rig) {
		var all []*node
		for i := 1; i <= 3; i++ {
			all = append(all, r.start(i, having("a", "b"), peers(1, 2, 3)))
		}
		r.until(15*time.Second, "all are ready", func() bool { return all[0].isReady() && all[1].isReady() && all[2].isReady() })
		stopAll(all[1:]...)
		time.Sleep(10 * time.Second)
		n := r.start(4, having("a", "b"), peers(1))
		time.Sleep(20 * time.Second)
		if !n.CA.HasNoCertificate() {
			r.Errorf("a member without a quorum gave out a certificate")
		}
		stopAll(all[0], n)
	})
}
