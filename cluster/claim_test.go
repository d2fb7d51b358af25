package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

// claimToken returns the token of the live claim on k, or the zero token.
func (n *node) claimToken(k model.DeliveryKey) model.Token {
	e, ok := n.Ledger.Entry(k)
	if !ok || e.Claim == nil {
		return model.Token{}
	}
	return e.Claim.Token
}

func TestOneNodeGetsTheClaim(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		k := key("x")
		granted := 0
		var mu sync.Mutex
		var wg sync.WaitGroup
		for i, n := range nodes {
			wg.Go(func() {
				g, err := n.claim(k, token(byte(i+1)))
				if err != nil {
					h.Errorf("node %d: %v", n.num, err)
				}
				mu.Lock()
				defer mu.Unlock()
				if g.Denied == model.Granted {
					granted++
					if n.claimToken(k) != token(byte(i+1)) {
						h.Errorf("node %d received a grant that its own state does not show", n.num)
					}
				}
			})
		}
		wg.Wait()
		if granted != 1 {
			h.Errorf("%d grants, want 1 (I4)", granted)
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

func TestClaimLifeCycle(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		n := except(nodes, leaderOf(nodes...))[0]
		k, ctx := key("x"), context.Background()
		changed := make(chan struct{})
		signal := sync.OnceFunc(func() { close(changed) })
		defer n.Ledger.Watch(func(keys []model.DeliveryKey) {
			if slices.Contains(keys, k) {
				signal()
			}
		})()
		if g, err := n.claim(k, token(1)); err != nil || g.Denied != model.Granted {
			h.Fatalf("claim() = %+v, %v; want it granted", g, err)
		}
		<-changed
		err := n.Ledger.Settle(ctx, model.Settlement{
			Key: k, Token: token(1), Node: n.ID(), Firing: model.NewAlertSet(1, 2),
			Delivery: model.Delivery{ID: "d", Key: k, Node: n.ID(), Token: token(1), Outcome: model.OutcomeSent},
		})
		if err != nil {
			h.Fatalf("settle: %v", err)
		}
		if e, _ := n.Ledger.Entry(k); e.Claim != nil || !e.Must.Equal(model.NewAlertSet(1, 2)) {
			h.Errorf("entry after Settle = %+v, want no claim and both alerts in Must", e)
		}
		if g, err := n.claim(k, token(2)); err != nil || g.Denied != model.Granted {
			h.Fatalf("second claim() = %+v, %v; want it granted", g, err)
		}
		if err := n.Ledger.Release(ctx, model.Release{Key: k, Token: token(2), Node: n.ID()}); err != nil {
			h.Errorf("release: %v", err)
		}
		if err := n.Ledger.Renew(ctx, k, token(2)); !errors.Is(err, consensus.ErrClaimNotLive) {
			h.Errorf("renewing a released claim: %v, want consensus.ErrClaimNotLive", err)
		}
		stopAll(nodes...)
	})
}

func TestAbandonedClaimExpiresAfterTwoTTLs(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		holder := except(nodes, leaderOf(nodes...))[0]
		k := key("x")
		startedAt := time.Now()
		if _, err := holder.claim(k, token(1)); err != nil {
			h.Fatal(err)
		}
		rest := except(nodes, holder)
		holder.kill()
		h.waitFor(15*time.Second, "the claim ends", func() bool { return rest[0].claimToken(k).IsZero() })
		if took := time.Since(startedAt); took < 10*time.Second || took > 11*time.Second {
			h.Errorf("the claim ended after %v, want 10 s", took)
		}
		e, _ := rest[0].Ledger.Entry(k)
		if len(e.ExpiredClaims) != 1 || e.ExpiredClaims[0].Token != token(1) || !e.Maybe.Equal(model.NewAlertSet(1, 2)) {
			h.Errorf("entry after the expiry = %+v, want one expired claim and both alerts in Maybe", e)
		}
		stopAll(rest...)
	})
}

func TestRenewedClaimLives(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		k := key("x")
		holder := except(nodes, leaderOf(nodes...))[0]
		if _, err := holder.claim(k, token(1)); err != nil {
			h.Fatal(err)
		}
		before := leaderOf(nodes...).Status().Node.LastIndex
		for range 40 {
			time.Sleep(1500 * time.Millisecond)
			if err := holder.Ledger.Renew(context.Background(), k, token(1)); err != nil {
				h.Fatalf("renew: %v", err)
			}
		}
		if holder.claimToken(k) != token(1) {
			h.Error("a renewed claim ended")
		}
		// Garbage collection adds one log entry per minute. Renewals must add none.
		if grew := leaderOf(nodes...).Status().Node.LastIndex - before; grew > 3 {
			h.Errorf("forty renewals added %d log entries, want them kept in memory", grew)
		}
		h.waitFor(15*time.Second, "the claim ends without renewals", func() bool { return holder.claimToken(k).IsZero() })
		stopAll(nodes...)
	})
}

// A new leader extends the live claims, so that each holder has time to stop sending even if the
// old leader had just renewed its claim. The claims must still expire within about 11 s of the old
// leader's death (I12).
func TestNewLeaderGivesLiveClaimsTime(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		for i := range 20 {
			if _, err := rest[0].claim(key(fmt.Sprint(i)), token(byte(i+1))); err != nil {
				h.Fatal(err)
			}
		}
		time.Sleep(8 * time.Second) // the claims would end in two seconds
		killed := time.Now()
		h.failOver(leader, rest, 3*time.Second)
		countLive := func() (n int) {
			for i := range 20 {
				if !rest[1].claimToken(key(fmt.Sprint(i))).IsZero() {
					n++
				}
			}
			return n
		}
		time.Sleep(7900 * time.Millisecond)
		if countLive() != 20 {
			h.Errorf("%d of 20 claims are live 7.9 s after the election, want all: an election shortens them by at most 2 s", countLive())
		}
		h.waitFor(3*time.Second, "all claims end", func() bool { return countLive() == 0 })
		if took := time.Since(killed); took > 11500*time.Millisecond {
			h.Errorf("claims ended %v after the old leader's death, want 10 to 11 s (I12)", took)
		}
		// The old leader returns and learns of the expiry.
		h.net.Heal()
		restarted := h.start(leader.num, withPeers(1, 2, 3))
		<-restarted.Ready()
		h.assertSameState(append(rest, restarted)...)
		stopAll(append(rest, restarted)...)
	})
}

func TestHundredsOfClaimsExpireTogether(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		const count = 2000
		var wg sync.WaitGroup
		for i := range count {
			wg.Go(func() {
				var tok model.Token
				tok[0], tok[1], tok[2] = 1, byte(i), byte(i>>8)
				if g, err := n.claim(key(fmt.Sprint(i)), tok); err != nil || g.Denied != model.Granted {
					h.Errorf("claim %d = %+v, %v; want it granted", i, g, err)
				}
			})
		}
		wg.Wait()
		if live := n.machine.View().ClaimCount(); live != count {
			h.Fatalf("%d claims live, want %d", live, count)
		}
		time.Sleep(11 * time.Second)
		if live := n.machine.View().ClaimCount(); live != 0 {
			h.Errorf("%d claims live after their lifetime, want 0 (I18)", live)
		}
		n.stop()
	})
}
