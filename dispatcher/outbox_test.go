package dispatcher_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// outboxFile is a node's outbox file, in memory. Writes from a dead process are dropped.
type box struct {
	mu   sync.Mutex // guards the rest
	kept map[model.Token]model.Send
	puts int
}

// outboxHandle is one process's access to an outboxFile.
type slot struct {
	*box
	dead bool // guarded by outboxFile.mu
}

func newBox() *box { return &box{kept: make(map[model.Token]model.Send)} }

func (s *slot) PutSend(r model.Send) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead {
		s.puts++
		s.kept[r.Token] = r
	}
}

func (s *slot) DropSend(t model.Token) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead {
		delete(s.kept, t)
	}
}

func (s *slot) Sends() ([]model.Send, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []model.Send
	for _, r := range s.kept {
		all = append(all, r)
	}
	return all, nil
}

func (s *slot) die() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dead = true
}

func (b *box) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.kept)
}

// open returns the options that give a node this outbox and the ledger's claims.
func (b *box) with(r *rig) (options, *slot) {
	s := &slot{box: b}
	return func(o *dispatcher.Options) {
		o.Outbox = s
		o.IsPermanent = func(err error) bool { return errors.Is(err, errTooLarge) }
	}, s
}

func (l *ledger) all() iter.Seq[*model.Entry] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Values(slices.Collect(maps.Values(l.entries)))
}

func (l *ledger) claims() iter.Seq[*model.Entry] {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []*model.Entry
	for _, e := range l.entries {
		if e.Claim != nil {
			all = append(all, e)
		}
	}
	return func(yield func(*model.Entry) bool) {
		for _, e := range all {
			if !yield(e) {
				return
			}
		}
	}
}

// kill ends a node abruptly.
func (r *rig) die(n *node, s *slot) {
	s.die()
	n.seat.mu.Lock()
	n.seat.deaf = true
	n.seat.mu.Unlock()
	n.mouth.mu.Lock()
	n.mouth.gone = true
	n.mouth.mu.Unlock()
	n.gone.Store(true)
	r.graves = append(r.graves, n)
	r.nodes = r.nodes[:0]
}

// crash runs a node until the callback dies kills it, and restarts it after a delay. It calls check
// once all notifications have had time to be sent.
func crash(t *testing.T, after time.Duration, dies func(r *rig, n *node, die func()), check func(r *rig, b *box, again time.Duration)) {
	t.Helper()
	conf := simple("1s", "5m", "4h")
	inBubble(t, 0, conf, func(r *rig) {
		b := newBox()
		with, s := b.with(r)
		n := r.add(0, 1, with)
		n.use(1, conf)
		dead := make(chan struct{})
		var once sync.Once
		dies(r, n, func() { once.Do(func() { close(dead) }) })
		n.fire("a")
		<-dead
		r.die(n, s)
		time.Sleep(after)
		with, _ = b.with(r)
		next := r.add(0, 1, with)
		next.use(1, conf)
		again := time.Since(r.zero)
		next.fire("a")
		r.until(again + 2*time.Minute)
		check(r, b, again)
		if got := b.len(); got != 0 {
			t.Errorf("%d records are left", got)
		}
	})
}

// I12: a claim on which no send was started is released without waiting for its expiry.
func TestRestartGivesUnusedClaimsBack(t *testing.T) {
	crash(t, sec, func(r *rig, n *node, die func()) {
		// The claim is granted, and the node dies before it learns of that.
		n.seat.mu.Lock()
		n.seat.late = 10 * ms
		n.seat.mu.Unlock()
		time.AfterFunc(1200*ms, die)
	}, func(r *rig, _ *box, again time.Duration) {
		got := r.tellings()
		if len(got) != 1 || got[0].at > again+2*sec || r.ledger.tally().expiries != 0 {
			t.Errorf("started at %v, notified %v, %d expiries", again, got, r.ledger.tally().expiries)
		}
	})
}

// If a message may be in flight, no other node sends before its claim has expired.
func TestRestartLeavesBegunSendsToExpire(t *testing.T) {
	crash(t, sec, func(r *rig, n *node, die func()) {
		n.answer = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			die()
			<-ctx.Done()
			return notify.Result{Err: errRefused}
		}
	}, func(r *rig, _ *box, again time.Duration) {
		got := r.tellings()
		if len(got) != 1 || got[0].at < 11*sec || got[0].at > 15*sec || r.ledger.tally().expiries != 1 {
			t.Errorf("started at %v, notified %v, %d expiries", again, got, r.ledger.tally().expiries)
		}
	})
}

// I11: a delivered message is not sent again if its sender dies before settling it, whether the
// sender returns before or after its claim has expired.
func TestRestartSettlesWhatArrived(t *testing.T) {
	for _, after := range []time.Duration{sec, 30 * sec} {
		crash(t, after, func(r *rig, n *node, die func()) {
			n.answer = func(context.Context, int, *notify.Message) notify.Result {
				n.seat.mu.Lock()
				n.seat.deaf = true
				n.seat.mu.Unlock()
				time.AfterFunc(500*ms, die)
				return notify.Result{}
			}
		}, func(r *rig, b *box, again time.Duration) {
			got, tally := r.tellings(), r.ledger.tally()
			if len(got) != 1 || got[0].at > again || len(tally.history) != 1 {
				t.Errorf("started at %v, notified %v, history %+v", again, got, tally.history)
			}
			if e := onlyEntry(t, r); len(e.Must) != 1 || len(e.Maybe) != 0 {
				t.Errorf("the ledger has %+v", e)
			}
			if b.puts != 2 {
				t.Errorf("%d records were written, want two of one send", b.puts)
			}
		})
	}
}

// A node that restarts without a quorum also knows what it has delivered.
func TestRestartInACutKnowsWhatArrived(t *testing.T) {
	conf := simple("1s", "5m", "4h")
	inBubble(t, 0, conf, func(r *rig) {
		b := newBox()
		with, s := b.with(r)
		n := r.add(0, 1, with)
		n.use(1, conf)
		n.answer = func(context.Context, int, *notify.Message) notify.Result {
			n.seat.mu.Lock()
			n.seat.deaf = true
			n.seat.mu.Unlock()
			return notify.Result{}
		}
		n.fire("a")
		r.until(2 * sec)
		r.die(n, s)
		with, _ = b.with(r)
		next := r.add(0, 1, with)
		next.lose()
		next.use(1, conf)
		next.fire("a")
		r.until(time.Minute)
		if got := r.tellings(); len(got) != 1 {
			t.Errorf("notified %v", got)
		}
		if b.len() != 1 {
			t.Error("the record is gone before the ledger knows")
		}
		next.find()
		r.until(2 * time.Minute)
		if got := r.tellings(); len(got) != 1 || b.len() != 0 {
			t.Errorf("notified %v, %d records left", got, b.len())
		}
	})
}

// Each record is deleted when its message is settled or released.
func TestOutboxIsEmptied(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	inBubble(t, 0, conf, func(r *rig) {
		b := newBox()
		with, _ := b.with(r)
		n := r.add(0, 1, with)
		n.use(1, conf)
		r.answer = failsBefore(r, 20*sec)
		n.fire("a job=x", "b job=y", "c job=z")
		r.until(time.Minute)
		if b.puts < 6 || b.len() != 0 {
			t.Errorf("%d records were written, %d are left", b.puts, b.len())
		}
	})
}
