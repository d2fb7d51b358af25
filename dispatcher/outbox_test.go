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
type outboxFile struct {
	mu   sync.Mutex // guards the rest
	kept map[model.Token]model.Send
	puts int
}

// outboxHandle is one process's access to an outboxFile.
type outboxHandle struct {
	*outboxFile
	dead bool // guarded by outboxFile.mu
}

func newOutboxFile() *outboxFile { return &outboxFile{kept: make(map[model.Token]model.Send)} }

func (s *outboxHandle) PutSend(r model.Send) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead {
		s.puts++
		s.kept[r.Token] = r
	}
}

func (s *outboxHandle) DropSend(t model.Token) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead {
		delete(s.kept, t)
	}
}

func (s *outboxHandle) Sends() ([]model.Send, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []model.Send
	for _, r := range s.kept {
		all = append(all, r)
	}
	return all, nil
}

func (s *outboxHandle) die() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dead = true
}

func (b *outboxFile) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.kept)
}

// open returns the options that give a node this outbox and the ledger's claims.
func (b *outboxFile) open(r *rig) (option, *outboxHandle) {
	s := &outboxHandle{outboxFile: b}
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
func (r *rig) kill(n *node, s *outboxHandle) {
	s.die()
	n.ledger.mu.Lock()
	n.ledger.unresponsive = true
	n.ledger.mu.Unlock()
	n.overlays.mu.Lock()
	n.overlays.gone = true
	n.overlays.mu.Unlock()
	n.gone.Store(true)
	r.killed = append(r.killed, n)
	r.nodes = r.nodes[:0]
}

// crash runs a node until the callback dies kills it, and restarts it after a delay. It calls check
// once all notifications have had time to be sent.
func crash(t *testing.T, after time.Duration, dies func(r *rig, n *node, die func()), check func(r *rig, b *outboxFile, again time.Duration)) {
	t.Helper()
	conf := simple("1s", "5m", "4h")
	withRig(t, 0, conf, func(r *rig) {
		b := newOutboxFile()
		with, s := b.open(r)
		n := r.add(0, 1, with)
		n.apply(1, conf)
		dead := make(chan struct{})
		var once sync.Once
		dies(r, n, func() { once.Do(func() { close(dead) }) })
		n.fire("a")
		<-dead
		r.kill(n, s)
		time.Sleep(after)
		with, _ = b.open(r)
		next := r.add(0, 1, with)
		next.apply(1, conf)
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
func TestRestartReleasesUnusedClaims(t *testing.T) {
	crash(t, sec, func(r *rig, n *node, die func()) {
		// The claim is granted, and the node dies before it learns of that.
		n.ledger.mu.Lock()
		n.ledger.lateGrant = 10 * ms
		n.ledger.mu.Unlock()
		time.AfterFunc(1200*ms, die)
	}, func(r *rig, _ *outboxFile, again time.Duration) {
		got := r.notifications()
		if len(got) != 1 || got[0].at > again+2*sec || r.ledger.stats().expiries != 0 {
			t.Errorf("started at %v, notified %v, %d expiries", again, got, r.ledger.stats().expiries)
		}
	})
}

// If a message may be in flight, no other node sends before its claim has expired.
func TestRestartLeavesBegunSendsToExpire(t *testing.T) {
	crash(t, sec, func(r *rig, n *node, die func()) {
		n.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			die()
			<-ctx.Done()
			return notify.Result{Err: errRefused}
		}
	}, func(r *rig, _ *outboxFile, again time.Duration) {
		got := r.notifications()
		if len(got) != 1 || got[0].at < 11*sec || got[0].at > 15*sec || r.ledger.stats().expiries != 1 {
			t.Errorf("started at %v, notified %v, %d expiries", again, got, r.ledger.stats().expiries)
		}
	})
}

// I11: a delivered message is not sent again if its sender dies before settling it, whether the
// sender returns before or after its claim has expired.
func TestRestartSettlesDeliveredMessages(t *testing.T) {
	for _, after := range []time.Duration{sec, 30 * sec} {
		crash(t, after, func(r *rig, n *node, die func()) {
			n.respond = func(context.Context, int, *notify.Message) notify.Result {
				n.ledger.mu.Lock()
				n.ledger.unresponsive = true
				n.ledger.mu.Unlock()
				time.AfterFunc(500*ms, die)
				return notify.Result{}
			}
		}, func(r *rig, b *outboxFile, again time.Duration) {
			got, tally := r.notifications(), r.ledger.stats()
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
func TestRestartWithoutQuorumKnowsDeliveredMessages(t *testing.T) {
	conf := simple("1s", "5m", "4h")
	withRig(t, 0, conf, func(r *rig) {
		b := newOutboxFile()
		with, s := b.open(r)
		n := r.add(0, 1, with)
		n.apply(1, conf)
		n.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.ledger.mu.Lock()
			n.ledger.unresponsive = true
			n.ledger.mu.Unlock()
			return notify.Result{}
		}
		n.fire("a")
		r.until(2 * sec)
		r.kill(n, s)
		with, _ = b.open(r)
		next := r.add(0, 1, with)
		next.loseQuorum()
		next.apply(1, conf)
		next.fire("a")
		r.until(time.Minute)
		if got := r.notifications(); len(got) != 1 {
			t.Errorf("notified %v", got)
		}
		if b.len() != 1 {
			t.Error("the record is gone before the ledger knows")
		}
		next.regainQuorum()
		r.until(2 * time.Minute)
		if got := r.notifications(); len(got) != 1 || b.len() != 0 {
			t.Errorf("notified %v, %d records left", got, b.len())
		}
	})
}

// Each record is deleted when its message is settled or released.
func TestOutboxIsEmptied(t *testing.T) {
	conf := simple("1s", "10s", "4h")
	withRig(t, 0, conf, func(r *rig) {
		b := newOutboxFile()
		with, _ := b.open(r)
		n := r.add(0, 1, with)
		n.apply(1, conf)
		r.respond = failsBefore(r, 20*sec)
		n.fire("a job=x", "b job=y", "c job=z")
		r.until(time.Minute)
		if b.puts < 6 || b.len() != 0 {
			t.Errorf("%d records were written, %d are left", b.puts, b.len())
		}
	})
}
