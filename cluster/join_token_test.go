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
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

var operator = model.Actor{Name: "tester"}

// createJoinToken creates a join token on n.
func (n *node) createJoinToken(ttl time.Duration, uses int) nodeauth.Token {
	n.h.Helper()
	created, err := n.Enrollment.CreateJoinToken(context.Background(), operator, ttl, uses)
	if err != nil {
		n.h.Fatal(err)
	}
	t, err := nodeauth.ParseToken(created.Text)
	if err != nil {
		n.h.Fatal(err)
	}
	return t
}

// joinAt does what `tocsin raft join` does on n. The token may be empty.
func (n *node) joinAt(address, token string) (model.JoinResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return n.Members.JoinAt(ctx, model.JoinRequest{Address: address, Token: token})
}

func TestJoinTokens(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		singleUse, shortLived, revoked := a.createJoinToken(time.Hour, 1), a.createJoinToken(time.Minute, 0), a.createJoinToken(time.Hour, 0)
		if found, err := a.Enrollment.RevokeJoinToken(context.Background(), operator, revoked.ID.String()); !found || err != nil {
			h.Fatalf("RevokeJoinToken() = %v, %v; want true, nil", found, err)
		}
		b := h.start(2, withToken(singleUse), withPeers(1))
		<-b.Ready()
		b.putSilence("b")
		time.Sleep(2 * time.Minute)
		for i, c := range map[int]struct {
			token nodeauth.Token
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
		listing := fmt.Sprintf("%+v", a.Enrollment.JoinTokens())
		if key := singleUse.Key(); strings.Contains(listing, fmt.Sprintf("%x", key[:6])) || strings.Contains(listing, fmt.Sprint(key[:6])) ||
			len(a.Enrollment.JoinTokens()) != 3 {
			h.Errorf("JoinTokens() = %s, want three tokens without their secrets", listing)
		}
		for i := 1; i < 8; i++ {
			for _, tok := range []nodeauth.Token{singleUse, shortLived, revoked, forged} {
				if text := tok.Text(); strings.Contains(h.log(i), text[len(text)-40:]) {
					h.Errorf("node %d logged a token", i)
				}
			}
		}
		stopAll(b, a)
	})
}

// A token is not tied to the cluster's key or ID. The requirement to have one survives too.
func TestTokenStaysValid(t *testing.T) {
	for name, change := range map[string]func(h *harness, n *node) *node{
		"key rotation": func(h *harness, n *node) *node { h.rotateKey(n); return n },
		"recovery":     func(h *harness, n *node) *node { n.stop(); h.recover(1); return h.start(1) },
		"restore": func(h *harness, n *node) *node {
			backup := n.snapshot()
			n.stop()
			h.wipe(1)
			h.restore(1, backup)
			return h.start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				initial := offlineToken()
				a := h.start(1, withToken(initial))
				<-a.Ready()
				created, oldKey := a.createJoinToken(time.Hour, 1), a.keyStatus().Using
				a = change(h, a)
				<-a.Ready()
				if a.keyStatus().Using == oldKey {
					h.Error("the cluster has its old key")
				}
				tokenless := h.start(4, withPeers(1))
				h.assertRefused(tokenless, a, tokenRequired)
				b, c := h.start(2, withToken(initial), withPeers(1)), h.start(3, withToken(created), withPeers(1))
				defer stopAll(a, b, c, tokenless)
				h.awaitOneCluster(10*time.Second, a, b, c)
			})
		})
	}
}

// A machine keeps its --cluster.join-token-file when it loses its disk. If that token is used up, the
// node joins as if it had none.
func TestWipedNodeWithAUsedTokenJoinsBySecrets(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing(withSecrets("a"))
		token := a.createJoinToken(time.Hour, 1)
		b, c := h.start(2, withSecrets("a"), withPeers(1, 2, 3)), h.start(3, withSecrets("a"), withPeers(1, 2, 3), withToken(token))
		h.awaitOneCluster(10*time.Second, a, b, c)
		if len(linesContaining(h.log(1)+h.log(2), "Admitted a node", string(c.ID()), token.ID.String())) == 0 {
			h.Error("the node did not use its token")
		}
		c.stop()
		h.wipe(3)
		c = h.start(3, c.options...)
		defer stopAll(a, b, c)
		h.awaitOneCluster(30*time.Second, a, b, c)
		h.assertUnproven(a)
	})
}

func TestJoinAt(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withToken(offlineToken()))
		<-a.Ready()
		a.putSilence("before")
		waiting := h.start(2, withPeers(77)) // its peer is down
		other := h.start(3)
		<-other.Ready()
		time.Sleep(5 * time.Second)
		token := a.createJoinToken(time.Hour, 1)
		foreignToken := other.createJoinToken(time.Hour, 1)
		for name, c := range map[string]struct {
			node     *node
			address  string
			token    string
			want     error
			wantText string
		}{
			"without a token":             {waiting, a.Address(), "", consensus.ErrRefused, "the cluster requires a join token; " + tokenCommands(1)},
			"another cluster's token":     {waiting, a.Address(), foreignToken.Text(), consensus.ErrRefused, "the join token is wrong"},
			"at its own address":          {waiting, waiting.Address(), token.Text(), members.ErrJoinSelf, ""},
			"at an unused address":        {waiting, ip(88) + ":9094", token.Text(), consensus.ErrRefused, ip(88)},
			"at a node without a cluster": {other, waiting.Address(), token.Text(), model.ErrInvalid, "not a member of a cluster"},
			"alone, without a token":      {other, a.Address(), "", consensus.ErrRefused, "this node is unchanged; " + tokenCommands(1)},
		} {
			if result, err := c.node.joinAt(c.address, c.token); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.wantText) {
				h.Errorf("%s: JoinAt() = %+v, %v; want %v containing %q", name, result, err, c.want, c.wantText)
			}
		}
		result, err := waiting.joinAt(a.Address(), token.Text())
		if err != nil || !strings.Contains(result.Message, "is a member of cluster "+string(a.Status().Cluster.ID)+" now") {
			h.Fatalf("JoinAt() = %+v, %v; want success", result, err)
		}
		// A script repeats the command at once, when the token is used up.
		result, err = waiting.joinAt(a.Address(), token.Text())
		if err != nil || !strings.Contains(result.Message, "nothing to do") {
			h.Errorf("second JoinAt() = %+v, %v; want nothing to do", result, err)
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
		nodes := h.startThreeNodes()
		ctx := h.Context()
		if changed, err := nodes[0].Enrollment.Require(ctx, operator, model.RequireToken); !changed || err != nil {
			h.Fatalf("Require(token) = %v, %v; want true, nil", changed, err)
		}
		h.waitFor(5*time.Second, "another node requires a token", func() bool { return nodes[1].Enrollment.JoinPolicy().Require == model.RequireToken })
		if changed, err := nodes[1].Enrollment.Require(ctx, operator, model.RequireToken); changed || err != nil {
			h.Errorf("second Require(token) = %v, %v; want false, nil", changed, err)
		}
		if _, err := nodes[1].Enrollment.Require(ctx, operator, "nonsense"); !errors.Is(err, enroll.ErrRequirement) {
			h.Errorf("Require(nonsense) = %v, want ErrRequirement", err)
		}
		newcomer := h.start(4, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "the refusal is reported", func() bool {
			return strings.Contains(newcomer.Status().Node.Waiting, "the cluster requires a join token")
		})
		token := nodes[2].createJoinToken(time.Hour, 1)
		if _, err := newcomer.joinAt(nodes[0].Address(), token.Text()); err != nil {
			h.Fatal(err)
		}
		<-newcomer.Ready()
		newcomer.putSilence("in")
		nodes = append(nodes, newcomer)
		h.waitFor(5*time.Second, "the node is a voter", func() bool { return isVoter(nodes[0], newcomer.ID()) })
		stopAll(nodes...)
	})
}
