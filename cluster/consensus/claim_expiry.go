package consensus

import (
	"container/list"
	"context"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// lessor keeps a timer for each live claim, on the leader's monotonic clock, and passes expired
// claims to the expire callback. A claim ends only through a command in the log (I4), so the
// callback must block until that command is committed or ctx is canceled. All claims have the same
// TTL, so they expire in the order in which their timers started.
type lessor struct {
	machine *fsm.Machine
	ttl     time.Duration
	expire  func(ctx context.Context, expired []model.Expiry)

	mu     sync.Mutex // guards the fields below
	leases map[model.DeliveryKey]*list.Element
	order  *list.List // of lease, ordered by expiry
	wakeup chan struct{}
}

type lease struct {
	expiry   model.Expiry
	deadline time.Time
}

// maxExpiries limits the number of claims that are expired in one log entry.
const maxExpiries = 512

func newLessor(machine *fsm.Machine, d time.Duration, expire func(context.Context, []model.Expiry)) *lessor {
	return &lessor{
		machine: machine,
		ttl:     d,
		expire:  expire,
		leases:  make(map[model.DeliveryKey]*list.Element),
		order:   list.New(),
		wakeup:  make(chan struct{}, 1),
	}
}

// observe is called by the state machine when the ledger changes. It does not block.
func (l *lessor) observe(c fsm.Change) {
	view := l.machine.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range c.Keys {
		e, ok := view.Entry(key)
		if !ok || e.Claim == nil {
			l.drop(key)
			continue
		}
		l.arm(model.Expiry{Key: key, Token: e.Claim.Token}, false)
	}
}

// armAll restarts the timer of every live claim, shortened by elapsed.
func (l *lessor) armAll(elapsed time.Duration) {
	view := l.machine.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	for e := range view.Claims() {
		l.start(model.Expiry{Key: e.Key, Token: e.Claim.Token}, l.ttl-elapsed, true)
	}
}

// renew restarts the timer of a live claim.
func (l *lessor) renew(key model.DeliveryKey, token model.Token) error {
	// Consult the view, not l.leases: observers are notified after the view changes, so a claim
	// that was just granted may have no timer yet.
	e, ok := l.machine.View().Entry(key)
	if !ok || e.Claim == nil || e.Claim.Token != token {
		return ErrClaimNotLive
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arm(model.Expiry{Key: key, Token: token}, true)
	return nil
}

// arm starts a claim's timer with the full TTL.
func (l *lessor) arm(x model.Expiry, restart bool) { l.start(x, l.ttl, restart) }

// start starts a claim's timer. A running timer is replaced only if restart is set. To keep l.order
// sorted, the new timer must expire no earlier than the existing ones. The caller must hold l.mu.
func (l *lessor) start(x model.Expiry, remaining time.Duration, restart bool) {
	if el := l.leases[x.Key]; el != nil {
		if el.Value.(lease).expiry.Token == x.Token && !restart {
			return
		}
		l.order.Remove(el)
	}
	l.leases[x.Key] = l.order.PushBack(lease{x, time.Now().Add(remaining)})
	if l.order.Len() > 1 {
		return // the run loop is already waiting for an earlier lease
	}
	select {
	case l.wakeup <- struct{}{}:
	default:
	}
}

// drop deletes the timer for key. The caller must hold l.mu.
func (l *lessor) drop(key model.DeliveryKey) {
	if el := l.leases[key]; el != nil {
		l.order.Remove(el)
		delete(l.leases, key)
	}
}

// run reports expired claims until ctx is canceled.
func (l *lessor) run(ctx context.Context) {
	for {
		expired, wait := l.takeExpired()
		if len(expired) > 0 {
			l.expire(ctx, expired)
		}
		t := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-t.C:
		case <-l.wakeup:
			t.Stop()
		}
	}
}

// takeExpired removes and returns the expired claims, and the time until the next one expires.
func (l *lessor) takeExpired() (expired []model.Expiry, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for el := l.order.Front(); el != nil; el = l.order.Front() {
		x := el.Value.(lease)
		if remaining := x.deadline.Sub(now); remaining > 0 {
			return expired, remaining
		}
		if len(expired) == maxExpiries {
			return expired, 0
		}
		expired = append(expired, x.expiry)
		l.drop(x.expiry.Key)
	}
	return expired, time.Hour
}

// expire proposes to expire the claims, and retries until the proposal is committed or leadership
// ends.
func (t *Term) expire(ctx context.Context, expired []model.Expiry) {
	cmds := make([]command.Command, len(expired))
	for i, x := range expired {
		cmds[i] = command.Expire{Expiry: x}
		t.r.log.Warn("Claim expired without renewal",
			"group_key", x.Key.Group, "receiver", x.Key.Receiver, "integration", x.Key.Integration, "token", x.Token)
	}
	for ctx.Err() == nil {
		_, err := t.Propose(ctx, cmds...)
		if err == nil {
			t.r.metrics.expired.Add(float64(len(expired)))
			return
		}
		loop.Sleep(ctx, 100*time.Millisecond)
	}
}
