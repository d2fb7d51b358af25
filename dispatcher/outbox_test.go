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
	mu   sync.Mutex // guards the fields below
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

// open returns an option that gives a node this outbox, and the handle that the node will use.
func (b *outboxFile) open(tc *testCluster) (option, *outboxHandle) {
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
func (tc *testCluster) kill(n *node, s *outboxHandle) {
	s.die()
	n.ledger.mu.Lock()
	n.ledger.unresponsive = true
	n.ledger.mu.Unlock()
	n.overlays.mu.Lock()
	n.overlays.gone = true
	n.overlays.mu.Unlock()
	n.gone.Store(true)
	tc.killed = append(tc.killed, n)
	tc.nodes = tc.nodes[:0]
}

// crashAndRestart runs a node until it crashes, and restarts it after downtime. setUpCrash arranges
// for die to be called at the moment of the crash. check is called once all notifications have had
// time to be sent.
func crashAndRestart(t *testing.T, downtime time.Duration, setUpCrash func(tc *testCluster, n *node, die func()), check func(tc *testCluster, b *outboxFile, restartedAt time.Duration)) {
	t.Helper()
	conf := simpleConfig("1s", "5m", "4h")
	withCluster(t, 0, conf, func(tc *testCluster) {
		b := newOutboxFile()
		withOutbox, s := b.open(tc)
		n := tc.addNode(0, 1, withOutbox)
		n.apply(1, conf)
		dead := make(chan struct{})
		var once sync.Once
		setUpCrash(tc, n, func() { once.Do(func() { close(dead) }) })
		n.fire("a")
		<-dead
		tc.kill(n, s)
		time.Sleep(downtime)
		withOutbox, _ = b.open(tc)
		next := tc.addNode(0, 1, withOutbox)
		next.apply(1, conf)
		restartedAt := time.Since(tc.t0)
		next.fire("a")
		tc.sleepUntil(restartedAt + 2*time.Minute)
		check(tc, b, restartedAt)
		if got := b.len(); got != 0 {
			t.Errorf("%d records are left in the outbox, want 0", got)
		}
	})
}

// I12: a claim on which no send was started is released without waiting for its expiry.
func TestRestartReleasesUnusedClaims(t *testing.T) {
	crashAndRestart(t, sec, func(tc *testCluster, n *node, die func()) {
		// The claim is granted, and the node dies before it learns of that.
		n.ledger.mu.Lock()
		n.ledger.lateGrant = 10 * ms
		n.ledger.mu.Unlock()
		time.AfterFunc(1200*ms, die)
	}, func(tc *testCluster, _ *outboxFile, restartedAt time.Duration) {
		got := tc.notifications()
		if len(got) != 1 || got[0].at > restartedAt+2*sec || tc.ledger.stats().expiries != 0 {
			t.Errorf("restarted at %v, notified %v, %d expiries; want one notification within 2s of the restart, and no expiry", restartedAt, got, tc.ledger.stats().expiries)
		}
	})
}

// If a message may be in flight, no other node sends before its claim has expired.
func TestRestartLeavesBegunSendsToExpire(t *testing.T) {
	crashAndRestart(t, sec, func(tc *testCluster, n *node, die func()) {
		n.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			die()
			<-ctx.Done()
			return notify.Result{Err: errRefused}
		}
	}, func(tc *testCluster, _ *outboxFile, restartedAt time.Duration) {
		got := tc.notifications()
		if len(got) != 1 || got[0].at < 11*sec || got[0].at > 15*sec || tc.ledger.stats().expiries != 1 {
			t.Errorf("restarted at %v, notified %v, %d expiries; want one expiry, and one notification after it", restartedAt, got, tc.ledger.stats().expiries)
		}
	})
}

// I11: a delivered message is not sent again if its sender dies before settling it, whether the
// sender returns before or after its claim has expired.
func TestRestartSettlesDeliveredMessages(t *testing.T) {
	for _, downtime := range []time.Duration{sec, 30 * sec} {
		crashAndRestart(t, downtime, func(tc *testCluster, n *node, die func()) {
			n.respond = func(context.Context, int, *notify.Message) notify.Result {
				n.ledger.mu.Lock()
				n.ledger.unresponsive = true
				n.ledger.mu.Unlock()
				time.AfterFunc(500*ms, die)
				return notify.Result{}
			}
		}, func(tc *testCluster, b *outboxFile, restartedAt time.Duration) {
			got, stats := tc.notifications(), tc.ledger.stats()
			if len(got) != 1 || got[0].at > restartedAt || len(stats.history) != 1 {
				t.Errorf("restarted at %v, notified %v, history %+v; want one notification before the restart, and one history entry", restartedAt, got, stats.history)
			}
			if e := onlyEntry(t, tc); len(e.Must) != 1 || len(e.Maybe) != 0 {
				t.Errorf("entry = %+v, want one alert in Must and none in Maybe", e)
			}
			if b.puts != 2 {
				t.Errorf("%d records were written, want two for the one send", b.puts)
			}
		})
	}
}

// A node that restarts without a quorum also knows what it has delivered.
func TestRestartWithoutQuorumKnowsDeliveredMessages(t *testing.T) {
	conf := simpleConfig("1s", "5m", "4h")
	withCluster(t, 0, conf, func(tc *testCluster) {
		b := newOutboxFile()
		withOutbox, s := b.open(tc)
		n := tc.addNode(0, 1, withOutbox)
		n.apply(1, conf)
		n.respond = func(context.Context, int, *notify.Message) notify.Result {
			n.ledger.mu.Lock()
			n.ledger.unresponsive = true
			n.ledger.mu.Unlock()
			return notify.Result{}
		}
		n.fire("a")
		tc.sleepUntil(2 * sec)
		tc.kill(n, s)
		withOutbox, _ = b.open(tc)
		next := tc.addNode(0, 1, withOutbox)
		next.loseQuorum()
		next.apply(1, conf)
		next.fire("a")
		tc.sleepUntil(time.Minute)
		if got := tc.notifications(); len(got) != 1 {
			t.Errorf("notified %v, want one notification", got)
		}
		if b.len() != 1 {
			t.Error("the outbox record was dropped before the ledger had the settlement")
		}
		next.regainQuorum()
		tc.sleepUntil(2 * time.Minute)
		if got := tc.notifications(); len(got) != 1 || b.len() != 0 {
			t.Errorf("notified %v, %d records left; want one notification and an empty outbox", got, b.len())
		}
	})
}

// Each record is deleted when its message is settled or released.
func TestOutboxIsEmptied(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h")
	withCluster(t, 0, conf, func(tc *testCluster) {
		b := newOutboxFile()
		withOutbox, _ := b.open(tc)
		n := tc.addNode(0, 1, withOutbox)
		n.apply(1, conf)
		tc.respond = failsBefore(tc, 20*sec)
		n.fire("a job=x", "b job=y", "c job=z")
		tc.sleepUntil(time.Minute)
		if b.puts < 6 || b.len() != 0 {
			t.Errorf("%d records were written, %d are left; want at least 6 written and none left", b.puts, b.len())
		}
	})
}
