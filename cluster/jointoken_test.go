package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/enroll"
	"tocsin/cluster/members"
	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

var operator = model.Actor{Name: "tester"}

// token creates a join token on n.
func (n *node) token(ttl time.Duration, uses int) pki.Token {
	n.h.Helper()
	made, err := n.CA.CreateJoinToken(context.Background(), operator, ttl, uses)
	if err != nil {
		n.h.Fatal(err)
	}
	t, err := pki.ParseToken(made.Text)
	if err != nil {
		n.h.Fatal(err)
	}
	return t
}

// joinContext returns a context with the timeout for a join.
func joinContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 20*time.Second)
}

func TestJoinTokens(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		once, short, revoked := a.token(time.Hour, 1), a.token(time.Minute, 0), a.token(time.Hour, 0)
		if found, err := a.CA.RevokeJoinToken(context.Background(), operator, revoked.ID.String()); !found || err != nil {
			h.Fatalf("RevokeJoinToken() = %v, %v; want true, nil", found, err)
		}
		b := h.start(2, withToken(once), peers(1))
		<-b.Ready()
		b.put("b")
		time.Sleep(2 * time.Minute)
		for i, c := range map[int]struct {
			token pki.Token
			want  string
		}{
			3: {once, "the join token has been used: 1 of 1 times, last by node " + string(b.ID())},
			4: {short, "the join token has expired: it was valid until"},
			5: {revoked, "the join token is wrong: the cluster has no token"},
			6: {offlineToken(), "the join token is wrong: the cluster has no token"},
		} {
			n := h.start(i, withToken(c.token), peers(1))
			h.until(10*time.Second, "the refusal is reported", func() bool { return strings.Contains(n.Status().Node.Waiting, c.want) })
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Next, "tocsin raft token create") {
				h.Errorf("node %d is %s with the advice %q, want it waiting and advised to create a token", i, s.Node.State, s.Node.Next)
			}
			if lines := linesOf(h.log(1), "Refused a joining node", ip(i)); len(lines) != 1 || !strings.Contains(strings.ReplaceAll(lines[0], `\"`, `"`), c.want) {
				h.Errorf("the log of the member has %q, want %q", lines, c.want)
			}
			n.stop()
		}
		// A forged token has the right ID but another secret.
		forged := offlineToken()
		forged.ID = once.ID
		n := h.start(7, withToken(forged), peers(1))
		h.until(10*time.Second, "the refusal is reported", func() bool {
			return strings.Contains(n.Status().Node.Waiting, "the node does not know its secret")
		})
		n.stop()
		presented := fmt.Sprintf("%+v", a.CA.JoinTokens())
		if key := once.Key(); strings.Contains(presented, fmt.Sprintf("%x", key[:6])) || strings.Contains(presented, fmt.Sprint(key[:6])) ||
			len(a.CA.JoinTokens()) != 3 {
			h.Errorf("JoinTokens() = %s, want three tokens without their secrets", presented)
		}
		for i := 1; i < 8; i++ {
			for _, tok := range []pki.Token{once, short, revoked, forged} {
				if text := tok.Text(); strings.Contains(h.log(i), text[len(text)-40:]) {
					h.Errorf("node %d logged a token", i)
				}
			}
		}
		stopAll(b, a)
	})
}

// After a CA rotation, an older token is listed as void. A node that presents it is refused, and
// does not use it up.
func TestTokenIsVoidAfterCARotation(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		old := a.token(24*time.Hour, 1)
		void := func(id pki.TokenID) (model.JoinToken, bool) {
			for _, t := range a.CA.JoinTokens() {
				if t.ID == id.String() {
					return t, t.Void
				}
			}
			h.Fatalf("there is no token %s", id)
			return model.JoinToken{}, false
		}
		if t, is := void(old.ID); is {
			h.Errorf("a new token is void: %+v", t)
		}
		if err := a.CA.RotateKeys(context.Background(), operator, "ca"); err != nil {
			h.Fatal(err)
		}
		h.until(time.Hour, "the old token is void", func() bool { _, is := void(old.ID); return is })
		fresh := a.token(time.Hour, 1)
		if t, is := void(fresh.ID); is {
			h.Errorf("a token of the new CA is void: %+v", t)
		}
		b := h.start(2, withToken(old), peers(1))
		h.until(20*time.Second, "the refusal is reported", func() bool { return strings.Contains(b.Status().Node.Waiting, "the join token is void") })
		if s := b.Status(); !strings.Contains(s.Node.Next, "tocsin raft token create") {
			h.Errorf("advice = %q, want it to mention `tocsin raft token create`", s.Node.Next)
		}
		if t, _ := void(old.ID); len(t.Used) != 0 {
			h.Errorf("a refused token counts as used: %+v", t)
		}
		b.stop()
		b = h.start(2, withToken(fresh), peers(1))
		<-b.Ready()
		stopAll(b, a)
	})
}

func TestJoinAt(t *testing.T) {
	bubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		a.put("before")
		lost := h.start(2, secure, peers(77)) // its peer is down
		other := h.start(3, secure)
		<-other.Ready()
		time.Sleep(5 * time.Second)
		ctx, cancel := joinContext()
		defer cancel()
		token := a.token(time.Hour, 1)
		wrong := other.token(time.Hour, 1)
		for name, c := range map[string]struct {
			node     *node
			address  string
			token    string
			want     error
			wantText string
		}{
			"without a token":           {lost, a.RaftAddress(), "", consensus.ErrRefused, "the cluster is closed"},
			"another cluster's token":   {lost, a.RaftAddress(), wrong.Text(), consensus.ErrRefused, "the join token is wrong"},
			"at its own address":        {lost, lost.RaftAddress(), token.Text(), members.ErrJoinSelf, ""},
			"at an unused address":      {lost, ip(88) + ":9094", token.Text(), consensus.ErrRefused, ip(88)},
			"member of another cluster": {other, a.RaftAddress(), token.Text(), members.ErrAlreadyMember, "empty data directory"},
		} {
			if result, err := c.node.Members.JoinAt(ctx, c.address, c.token); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.wantText) {
				h.Errorf("%s: JoinAt() = %q, %v; want %v containing %q", name, result, err, c.want, c.wantText)
			}
		}
		result, err := lost.Members.JoinAt(ctx, a.RaftAddress(), token.Text())
		if err != nil || !strings.Contains(result, "is a member of cluster "+string(a.Status().Cluster.ID)+" now") {
			h.Fatalf("JoinAt() = %q, %v; want success", result, err)
		}
		<-lost.Ready()
		h.until(5*time.Second, "the node is a voter", func() bool { return isVoter(a, lost.ID()) })
		lost.put("after")
		h.until(5*time.Second, "both nodes are in gossip", func() bool {
			p := a.Peers.ListPeers()
			return p[0].Gossip != "" && p[1].Gossip != ""
		})
		result, err = lost.Members.JoinAt(ctx, a.RaftAddress(), token.Text())
		if err != nil || !strings.Contains(result, "nothing to do") {
			h.Errorf("second JoinAt() = %q, %v; want nothing to do", result, err)
		}
		h.sameState(a, lost)
		stopAll(lost, other, a)
	})
}

func TestJoinRequirement(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio(secure)
		ctx, cancel := joinContext()
		defer cancel()
		if changed, err := nodes[0].CA.Require(ctx, operator, model.RequireToken); !changed || err != nil {
			h.Fatalf("Require(token) = %v, %v; want true, nil", changed, err)
		}
		h.until(5*time.Second, "another node requires a token", func() bool { return nodes[1].CA.JoinPolicy().Require == model.RequireToken })
		if changed, err := nodes[1].CA.Require(ctx, operator, model.RequireToken); changed || err != nil {
			h.Errorf("second Require(token) = %v, %v; want false, nil", changed, err)
		}
		if _, err := nodes[1].CA.Require(ctx, operator, "nonsense"); !errors.Is(err, enroll.ErrRequirement) {
			h.Errorf("Require(nonsense) = %v, want ErrRequirement", err)
		}
		stranger := h.start(4, secure, peers(1, 2, 3))
		h.until(10*time.Second, "the refusal is reported", func() bool {
			return strings.Contains(stranger.Status().Node.Waiting, "the cluster is closed")
		})
		token := nodes[2].token(time.Hour, 1)
		if _, err := stranger.Members.JoinAt(ctx, nodes[0].RaftAddress(), token.Text()); err != nil {
			h.Fatal(err)
		}
		<-stranger.Ready()
		stranger.put("in")
		nodes = append(nodes, stranger)
		h.until(5*time.Second, "the node is a voter", func() bool { return isVoter(nodes[0], stranger.ID()) })
		if changed, err := nodes[0].CA.Require(ctx, operator, model.RequireNothing); !changed || err != nil {
			h.Fatalf("Require(nothing) = %v, %v; want true, nil", changed, err)
		}
		free := h.start(5, secure, peers(1))
		<-free.Ready()
		stopAll(append(nodes, free)...)
	})
}
