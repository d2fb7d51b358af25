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
		name, wantCause string
		responder       func(tc *testCluster) func(context.Context, int, *notify.Message) notify.Result
	}{
		{"the receiver accepted the message without responding", "an earlier attempt failed", func(*testCluster) func(context.Context, int, *notify.Message) notify.Result {
			return func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n <= 2 {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
		}},
		{"the receiver accepted the message at the sender's second attempt", "an earlier attempt failed", func(*testCluster) func(context.Context, int, *notify.Message) notify.Result {
			return func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n == 1 {
					return notify.Result{Err: errRefused, Retryable: true}
				}
				return notify.Result{}
			}
		}},
		{"the sender disappeared", "did not report the outcome", func(tc *testCluster) func(context.Context, int, *notify.Message) notify.Result {
			return func(ctx context.Context, n int, _ *notify.Message) notify.Result {
				if n == 1 {
					s := tc.nodes[0].ledger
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
		withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
			tc.respond = c.responder(tc)
			tc.fire("a")
			tc.sleepUntil(50 * sec)
			got := tc.notifications()
			if len(got) != 1 || log.count("perhaps for the second time", got[0].id, c.wantCause) != 1 {
				t.Errorf("%s: notified %v, want one notification with its cause in the log:\n%s", c.name, got, log.buf.String())
			}
			entries := tc.ledger.stats().history
			if len(entries) == 0 || entries[len(entries)-1].Reason != model.ReasonDoubt || got[0].reason != model.ReasonFirst {
				t.Errorf("%s: history = %+v, want ReasonDoubt in the last entry (notified: %v)", c.name, entries, got)
			}
			tc.nodes[0].ledger.mu.Lock()
			tc.nodes[0].ledger.unresponsive = false
			tc.nodes[0].ledger.mu.Unlock()
		}, log.use)
	}
}

// An attempt that failed before anything was sent, as on a refused connection, does not make the
// next attempt a possible duplicate, with or without a quorum. An attempt that may have been
// delivered does.
func TestUnsentAttemptCausesNoDoubt(t *testing.T) {
	for _, c := range []struct {
		name           string
		nodes          int
		noQuorum       bool
		unsent         bool
		wantDuplicates int
	}{
		{"one node", 1, false, true, 0},
		{"two nodes", 2, false, true, 0},
		{"without a quorum", 1, true, true, 0},
		{"without a quorum, no response", 1, true, false, 1},
	} {
		var log logBuffer
		withCluster(t, c.nodes, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
			tc.respond = func(_ context.Context, n int, _ *notify.Message) notify.Result {
				if n <= 5 {
					return notify.Result{Err: errRefused, Retryable: true, Unsent: c.unsent}
				}
				return notify.Result{}
			}
			if c.noQuorum {
				tc.nodes[0].loseQuorum()
			}
			tc.fire("a")
			tc.sleepUntil(5 * time.Minute)
			got := tc.notifications()
			if len(got) != 1 || log.count("Notification failed") == 0 || log.count("perhaps for the second time", "an earlier attempt failed") != c.wantDuplicates {
				t.Errorf("%s: notified %v, want one notification, logged as a duplicate only if an attempt may have arrived:\n%s", c.name, got, log.buf.String())
			}
			if entries := tc.ledger.stats().history; !c.noQuorum && (len(entries) < 2 || entries[len(entries)-1].Reason != model.ReasonFirst) {
				t.Errorf("%s: history = %+v, want failures followed by ReasonFirst", c.name, entries)
			}
		}, log.use)
	}
}

// loseSecondResponse makes the receiver accept the second message, and disconnects the message's
// sender until reconnect is called.
func loseSecondResponse(tc *testCluster) (reconnect func()) {
	s := tc.nodes[0].ledger
	setUnresponsive := func(unresponsive bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unresponsive = unresponsive
	}
	var requests atomic.Int32
	tc.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
		if requests.Add(1) != 2 {
			return notify.Result{}
		}
		setUnresponsive(true)
		<-ctx.Done()
		return notify.Result{Err: ctx.Err()}
	}
	return func() { setUnresponsive(false) }
}

// An alert stays in doubt, with its cause, until a message contains it. Here b is in doubt, and is
// silenced while c is notified.
func TestCauseOutlivesOtherMessages(t *testing.T) {
	var log logBuffer
	withCluster(t, 2, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		defer loseSecondResponse(tc)()
		tc.fire("a")
		tc.sleepUntil(5 * sec)
		tc.fire("b")
		tc.sleepUntil(14 * sec)
		tc.silences.put("s1", "b", tc.t0.Add(14*sec), tc.t0.Add(75*sec))
		tc.sleepUntil(30 * sec)
		tc.fire("c")
		tc.sleepUntil(150 * sec)
		if got := tc.lastNotification(); got.firing != "a,b,c" || log.count("perhaps for the second time", got.id, "did not report the outcome") != 1 {
			t.Errorf("notified %v, want a,b,c last, logged as a possible duplicate:\n%s", tc.notifications(), log.buf.String())
		}
	}, log.use)
}

// A repeat that may have been delivered is a cause of a duplicate too.
func TestLostRepeatCausesDoubt(t *testing.T) {
	var log logBuffer
	withCluster(t, 2, simpleConfig("1s", "10s", "30s"), func(tc *testCluster) {
		defer loseSecondResponse(tc)()
		tc.fire("a")
		tc.sleepUntil(62 * sec)
		if log.count("perhaps for the second time", "did not report the outcome") != 1 {
			t.Errorf("notified %v, want one repeat logged as a possible duplicate:\n%s", tc.notifications(), log.buf.String())
		}
	}, log.use)
}

// A resolved notification that could not be sent without a quorum changes nothing, so the alert is
// not notified when it fires again.
func TestUnsentResolutionChangesNothing(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		withCluster(t, nodes, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(5 * sec)
			tc.expect("1s hook firing a")
			var unreachable atomic.Bool
			unreachable.Store(true)
			tc.respond = unsentWhile(&unreachable)
			for _, n := range tc.nodes {
				n.loseQuorum()
			}
			tc.sleepUntil(12 * sec)
			tc.resolve("a")
			tc.sleepUntil(30 * sec)
			if len(tc.requestTimes()) < 2 {
				t.Error("no node tried to send the resolved notification")
			}
			tc.fire("a")
			for _, n := range tc.nodes {
				n.regainQuorum()
			}
			unreachable.Store(false)
			tc.sleepUntil(5 * time.Minute)
			tc.expect()
		})
	}
}

// A message without a quorum is marked as degraded in its payload, the log and its overlay.
func TestDegradedMessageIsMarked(t *testing.T) {
	var log logBuffer
	withCluster(t, 1, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.loseQuorum()
		lost := time.Now()
		n.fire("a")
		tc.sleepUntil(50 * sec)
		got := tc.notifications()
		if len(got) != 1 || !got[0].degraded || log.count("sent without a quorum", got[0].id) != 1 || log.count("No quorum") != 1 {
			t.Errorf("notified %v, want one degraded notification, logged once as such:\n%s", got, log.buf.String())
		}
		for _, o := range n.overlays.Overlays(model.DeliveryKey{Group: "{}:{}", Receiver: "hook", Integration: "webhook/0"}) {
			if d := o.Delivery; !d.Degraded || d.ID != got[0].id || d.At == 0 || d.Outcome != model.OutcomeSent {
				t.Errorf("the overlay's history entry is %+v, want this degraded message with the outcome sent", d)
			}
		}
		if since := n.DegradedSince(); !since.After(lost) || since.Sub(lost) > 5*sec {
			t.Errorf("DegradedSince() = %v, want within 5s after the loss at %v", since, lost)
		}
		n.regainQuorum()
		tc.sleepUntil(60 * sec)
		if !n.DegradedSince().IsZero() || log.count("Quorum restored") != 1 {
			t.Errorf("still degraded; the log is\n%s", log.buf.String())
		}
	}, log.use)
}

// I3: a retry after a plain error response is not in doubt, unless an earlier attempt was.
func TestRetryAfterRejection(t *testing.T) {
	for _, c := range []struct {
		statuses []int
		want     model.Reason
	}{
		{[]int{503}, model.ReasonRetry},
		{[]int{503, 503, 503}, model.ReasonRetry},
		{[]int{504}, model.ReasonDoubt},
		{[]int{0, 503, 503, 503}, model.ReasonDoubt},
		{[]int{503, 503, 0}, model.ReasonDoubt},
	} {
		withCluster(t, 1, simpleConfig("10s", "1m", "4h"), func(tc *testCluster) {
			statuses := c.statuses
			tc.breakReceiver("hook", 0, time.Hour, func(context.Context, int, *notify.Message) (res notify.Result) {
				if len(statuses) > 0 {
					res, statuses = notify.Result{Err: errRefused, Retryable: true, Status: statuses[0]}, statuses[1:]
				}
				return res
			})
			tc.fire("a")
			tc.sleepUntil(5 * minute)
			history := tc.ledger.stats().history
			if last := history[len(history)-1]; last.Outcome != model.OutcomeSent || last.Reason != c.want {
				t.Errorf("after the statuses %v, the history says %v because of %v, want sent because of %v", c.statuses, last.Outcome, last.Reason, c.want)
			}
		})
	}
}
