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

// createJoinToken creates a join token on n.
func (n *node) createJoinToken(ttl time.Duration, uses int) pki.Token {
	n.h.Helper()
	created, err := n.CA.CreateJoinToken(context.Background(), operator, ttl, uses)
	if err != nil {
		n.h.Fatal(err)
	}
	t, err := pki.ParseToken(created.Text)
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
	inBubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		singleUse, shortLived, revoked := a.createJoinToken(time.Hour, 1), a.createJoinToken(time.Minute, 0), a.createJoinToken(time.Hour, 0)
		if found, err := a.CA.RevokeJoinToken(context.Background(), operator, revoked.ID.String()); !found || err != nil {
			h.Fatalf("RevokeJoinToken() = %v, %v; want true, nil", found, err)
		}
		b := h.start(2, withToken(singleUse), withPeers(1))
		<-b.Ready()
		b.putSilence("b")
		time.Sleep(2 * time.Minute)
		for i, c := range map[int]struct {
			token pki.Token
			want  string
		}{
			3: {singleUse, "the join token has been used: 1 of 1 times, last by node " + string(b.ID())},
			4: {shortLived, "the join token has expired: it was valid until"},
			5: {revoked, "the join token is wrong: the cluster has no token"},
			6: {offlineToken(), "the join token is wrong: the cluster has no token"},
		} {
			n := h.start(i, withToken(c.token), withPeers(1))
			h.waitFor(10*time.Second, "the refusal is reported", func() bool { return strings.Contains(n.Status().Node.Waiting, c.want) })
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Next, "tocsin raft token create") {
				h.Errorf("node %d is %s with the advice %q, want it waiting and advised to create a token", i, s.Node.State, s.Node.Next)
			}
			if lines := linesContaining(h.log(1), "Refused a joining node", ip(i)); len(lines) != 1 || !strings.Contains(strings.ReplaceAll(lines[0], `\"`, `"`), c.want) {
				h.Errorf("the log of the member has %q, want %q", lines, c.want)
			}
			n.stop()
		}
		// A forged token has the right ID but another secret.
		forged := offlineToken()
		forged.ID = singleUse.ID
		n := h.start(7, withToken(forged), withPeers(1))
		h.waitFor(10*time.Second, "the refusal is reported", func() bool {
			return strings.Contains(n.Status().Node.Waiting, "the node does not know its secret")
		})
		n.stop()
		listing := fmt.Sprintf("%+v", a.CA.JoinTokens())
		if key := singleUse.Key(); strings.Contains(listing, fmt.Sprintf("%x", key[:6])) || strings.Contains(listing, fmt.Sprint(key[:6])) ||
			len(a.CA.JoinTokens()) != 3 {
			h.Errorf("JoinTokens() = %s, want three tokens without their secrets", listing)
		}
		for i := 1; i < 8; i++ {
			for _, tok := range []pki.Token{singleUse, shortLived, revoked, forged} {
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
	inBubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		old := a.createJoinToken(24*time.Hour, 1)
		findToken := func(id pki.TokenID) (model.JoinToken, bool) {
			for _, t := range a.CA.JoinTokens() {
				if t.ID == id.String() {
					return t, t.Void
				}
			}
			h.Fatalf("there is no token %s", id)
			return model.JoinToken{}, false
		}
		if t, isVoid := findToken(old.ID); isVoid {
			h.Errorf("a new token is void: %+v", t)
		}
		if err := a.CA.RotateKeys(context.Background(), operator, "ca"); err != nil {
			h.Fatal(err)
		}
		h.waitFor(time.Hour, "the old token is void", func() bool { _, isVoid := findToken(old.ID); return isVoid })
		fresh := a.createJoinToken(time.Hour, 1)
		if t, isVoid := findToken(fresh.ID); isVoid {
			h.Errorf("a token of the new CA is void: %+v", t)
		}
		b := h.start(2, withToken(old), withPeers(1))
		h.waitFor(20*time.Second, "the refusal is reported", func() bool { return strings.Contains(b.Status().Node.Waiting, "the join token is void") })
		if s := b.Status(); !strings.Contains(s.Node.Next, "tocsin raft token create") {
			h.Errorf("advice = %q, want it to mention `tocsin raft token create`", s.Node.Next)
		}
		if t, _ := findToken(old.ID); len(t.Used) != 0 {
			h.Errorf("a refused token counts as used: %+v", t)
		}
		b.stop()
		b = h.start(2, withToken(fresh), withPeers(1))
		<-b.Ready()
		stopAll(b, a)
	})
}

func TestJoinAt(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		a.putSilence("before")
		waiting := h.start(2, withTLS, withPeers(77)) // its peer is down
		other := h.start(3, withTLS)
		<-other.Ready()
		time.Sleep(5 * time.Second)
		ctx, cancel := joinContext()
		defer cancel()
		token := a.createJoinToken(time.Hour, 1)
		foreignToken := other.createJoinToken(time.Hour, 1)
		for name, c := range map[string]struct {
			node     *node
			address  string
			token    string
			want     error
			wantText string
		}{
			"without a token":           {waiting, a.RaftAddress(), "", consensus.ErrRefused, "the cluster is closed"},
			"another cluster's token":   {waiting, a.RaftAddress(), foreignToken.Text(), consensus.ErrRefused, "the join token is wrong"},
			"at its own address":        {waiting, waiting.RaftAddress(), token.Text(), members.ErrJoinSelf, ""},
			"at an unused address":      {waiting, ip(88) + ":9094", token.Text(), consensus.ErrRefused, ip(88)},
			"member of another cluster": {other, a.RaftAddress(), token.Text(), members.ErrAlreadyMember, "empty data directory"},
		} {
			if result, err := c.node.Members.JoinAt(ctx, c.address, c.token); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.wantText) {
				h.Errorf("%s: JoinAt() = %q, %v; want %v containing %q", name, result, err, c.want, c.wantText)
			}
		}
		result, err := waiting.Members.JoinAt(ctx, a.RaftAddress(), token.Text())
		if err != nil || !strings.Contains(result, "is a member of cluster "+string(a.Status().Cluster.ID)+" now") {
			h.Fatalf("JoinAt() = %q, %v; want success", result, err)
		}
		// A script repeats the command at once, when the token is used up.
		result, err = waiting.Members.JoinAt(ctx, a.RaftAddress(), token.Text())
		if err != nil || !strings.Contains(result, "nothing to do") {
			h.Errorf("second JoinAt() = %q, %v; want nothing to do", result, err)
		}
		<-waiting.Ready()
		h.waitFor(5*time.Second, "the node is a voter", func() bool { return isVoter(a, waiting.ID()) })
		waiting.putSilence("after")
		h.assertSameState(a, waiting)
		stopAll(waiting, other, a)
	})
}

func TestJoinRequirement(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withTLS)
		ctx, cancel := joinContext()
		defer cancel()
		if changed, err := nodes[0].CA.Require(ctx, operator, model.RequireToken); !changed || err != nil {
			h.Fatalf("Require(token) = %v, %v; want true, nil", changed, err)
		}
		h.waitFor(5*time.Second, "another node requires a token", func() bool { return nodes[1].CA.JoinPolicy().Require == model.RequireToken })
		if changed, err := nodes[1].CA.Require(ctx, operator, model.RequireToken); changed || err != nil {
			h.Errorf("second Require(token) = %v, %v; want false, nil", changed, err)
		}
		if _, err := nodes[1].CA.Require(ctx, operator, "nonsense"); !errors.Is(err, enroll.ErrRequirement) {
			h.Errorf("Require(nonsense) = %v, want ErrRequirement", err)
		}
		newcomer := h.start(4, withTLS, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "the refusal is reported", func() bool {
			return strings.Contains(newcomer.Status().Node.Waiting, "the cluster is closed")
		})
		token := nodes[2].createJoinToken(time.Hour, 1)
		if _, err := newcomer.Members.JoinAt(ctx, nodes[0].RaftAddress(), token.Text()); err != nil {
			h.Fatal(err)
		}
		<-newcomer.Ready()
		newcomer.putSilence("in")
		nodes = append(nodes, newcomer)
		h.waitFor(5*time.Second, "the node is a voter", func() bool { return isVoter(nodes[0], newcomer.ID()) })
		if changed, err := nodes[0].CA.Require(ctx, operator, model.RequireNothing); !changed || err != nil {
			h.Fatalf("Require(nothing) = %v, %v; want true, nil", changed, err)
		}
		tokenless := h.start(5, withTLS, withPeers(1))
		<-tokenless.Ready()
		stopAll(append(nodes, tokenless)...)
	})
}
