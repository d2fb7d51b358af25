package dispatcher_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// logBuffer collects log output for assertions.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

// count returns the number of lines that contain all the texts.
func (l *logBuffer) count(texts ...string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for line := range strings.Lines(l.buf.String()) {
		has := true
		for _, text := range texts {
			has = has && strings.Contains(line, text)
		}
		if has {
			n++
		}
	}
	return n
}

func (l *logBuffer) use(o *dispatcher.Options) {
	o.Logger = slog.New(slog.NewTextHandler(l, nil))
}

// I3: the cause of each possible duplicate is in the history, and in the log with the delivery ID.
func TestDuplicateHasACause(t *testing.T) {
	for _, c := range []struct {
		name, says string
		first      func(r *rig) func(context.Context, int, *notify.Message) notify.Result
	}{
		{"the receiver accepted it without responding", "an earlier attempt failed", func(*rig) func(context.Context, int, *notify.Message) notify.Result {
			return func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n <= 2 {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
		}},
		{"the receiver accepted it at the sender's second attempt", "an earlier attempt failed", func(*rig) func(context.Context, int, *notify.Message) notify.Result {
			return func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n == 1 {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
		}},
		{"the sender disappeared", "did not report the outcome", func(r *rig) func(context.Context, int, *notify.Message) notify.Result {
			return func(ctx context.Context, n int, _ *notify.Message) notify.Result {
				if n == 1 {
					s := r.nodes[0].ledger
					s.mu.Lock()
					s.unresponsive = true
					s.mu.Unlock()
					<-ctx.Done()
					return notify.Result{Err: ctx.Err()}
				}
				return notify.Result{}
			}
		}},
	} {
		var log logBuffer
		withRig(t, 2, simple("1s", "1m", "4h"), func(r *rig) {
			r.respond = c.first(r)
			r.fire("a")
			r.until(50 * sec)
			got := r.notifications()
			if len(got) != 1 || log.count("perhaps for the second time", got[0].id, c.says) != 1 {
				t.Errorf("%s: notified %v, the log is\n%s", c.name, got, log.buf.String())
			}
			entries := r.ledger.stats().history
			if len(entries) == 0 || entries[len(entries)-1].Reason != model.ReasonDoubt || got[0].reason != model.ReasonFirst {
				t.Errorf("%s: the history is %+v", c.name, entries)
			}
			r.nodes[0].ledger.mu.Lock()
			r.nodes[0].ledger.unresponsive = false
			r.nodes[0].ledger.mu.Unlock()
		}, log.use)
	}
}

// An attempt that failed before anything was sent, as on a refused connection, does not make the
// next attempt a possible duplicate, with or without a quorum. An attempt that may have been
// delivered does.
func TestUnsentAttemptCausesNoDoubt(t *testing.T) {
	for _, c := range []struct {
		name   string
		nodes  int
		lose   bool
		unsent bool
		second int
	}{
		{"one node", 1, false, true, 0},
		{"two nodes", 2, false, true, 0},
		{"without a quorum", 1, true, true, 0},
		{"without a quorum, no answer", 1, true, false, 1},
	} {
		var log logBuffer
		withRig(t, c.nodes, simple("1s", "1m", "4h"), func(r *rig) {
			r.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n <= 5 {
					return notify.Result{Err: errRefused, Retryable: true, Unsent: c.unsent}
				}
				return notify.Result{}
			}
			if c.lose {
				r.nodes[0].loseQuorum()
			}
			r.fire("a")
			r.until(5 * time.Minute)
			got := r.notifications()
			if len(got) != 1 || log.count("Notification failed") == 0 || log.count("perhaps for the second time", "an earlier attempt failed") != c.second {
				t.Errorf("%s: notified %v, the log is\n%s", c.name, got, log.buf.String())
			}
			if entries := r.ledger.stats().history; !c.lose && (len(entries) < 2 || entries[len(entries)-1].Reason != model.ReasonFirst) {
				t.Errorf("%s: the history is %+v", c.name, entries)
			}
		}, log.use)
	}
}

// loseSecond makes the receiver accept the second message, and disconnects its sender until
// reconnect is called.
func loseSecond(r *rig) (reconnect func()) {
	s := r.nodes[0].ledger
	deaf := func(is bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unresponsive = is
	}
	var taken atomic.Int32
	r.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
		if taken.Add(1) != 2 {
			return notify.Result{}
		}
		deaf(true)
		<-ctx.Done()
		return notify.Result{Err: ctx.Err()}
	}
	return func() { deaf(false) }
}

// An alert stays in doubt, with its cause, until a message contains it. Here that is b, which is
// silenced while c is notified.
func TestCauseOutlivesOtherMessages(t *testing.T) {
	var log logBuffer
	withRig(t, 2, simple("1s", "10s", "4h"), func(r *rig) {
		defer loseSecond(r)()
		r.fire("a")
		r.until(5 * sec)
		r.fire("b")
		r.until(14 * sec)
		r.silences.put("s1", "b", r.zero.Add(14*sec), r.zero.Add(75*sec))
		r.until(30 * sec)
		r.fire("c")
		r.until(150 * sec)
		if got := r.last(); got.firing != "a,b,c" || log.count("perhaps for the second time", got.id, "did not report the outcome") != 1 {
			t.Errorf("notified %v, the log is\n%s", r.notifications(), log.buf.String())
		}
	}, log.use)
}

// A repeat that may have been delivered is a cause of a duplicate too.
func TestLostRepeatCausesDoubt(t *testing.T) {
	var log logBuffer
	withRig(t, 2, simple("1s", "10s", "30s"), func(r *rig) {
		defer loseSecond(r)()
		r.fire("a")
		r.until(62 * sec)
		if log.count("perhaps for the second time", "did not report the outcome") != 1 {
			t.Errorf("notified %v, the log is\n%s", r.notifications(), log.buf.String())
		}
	}, log.use)
}

// A resolved notification that could not be sent without a quorum changes nothing, so the alert is
// not notified when it fires again.
func TestUnsentResolutionChangesNothing(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		withRig(t, nodes, simple("1s", "10s", "4h"), func(r *rig) {
			r.fire("a")
			r.until(5 * sec)
			r.expect("1s hook firing a")
			var unreachable atomic.Bool
			unreachable.Store(true)
			r.respond = unsentWhile(&unreachable)
			for _, n := range r.nodes {
				n.loseQuorum()
			}
			r.until(12 * sec)
			r.resolve("a")
			r.until(30 * sec)
			if len(r.requestTimes()) < 2 {
				t.Error("no node tried to send the resolved notification")
			}
			r.fire("a")
			for _, n := range r.nodes {
				n.regainQuorum()
			}
			unreachable.Store(false)
			r.until(5 * time.Minute)
			r.expect()
		})
	}
}

// A message without a quorum is marked as degraded in its payload, the log and its overlay.
func TestDegradedMessageIsMarked(t *testing.T) {
	var log logBuffer
	withRig(t, 1, simple("1s", "1m", "4h"), func(r *rig) {
		n := r.nodes[0]
		n.loseQuorum()
		lost := time.Now()
		n.fire("a")
		r.until(50 * sec)
		got := r.notifications()
		if len(got) != 1 || !got[0].degraded || log.count("sent without a quorum", got[0].id) != 1 || log.count("No quorum") != 1 {
			t.Errorf("notified %v, the log is\n%s", got, log.buf.String())
		}
		for _, o := range n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"}) {
			if d := o.Delivery; !d.Degraded || d.ID != got[0].id || d.At == 0 || d.Outcome != model.OutcomeSent {
				t.Errorf("the overlay's history entry is %+v", d)
			}
		}
		if since := n.DegradedSince(); !since.After(lost) || since.Sub(lost) > 5*sec {
			t.Errorf("degraded since %v, lost at %v", since, lost)
		}
		n.regainQuorum()
		r.until(60 * sec)
		if !n.DegradedSince().IsZero() || log.count("Quorum restored") != 1 {
			t.Errorf("still degraded; the log is\n%s", log.buf.String())
		}
	}, log.use)
}
