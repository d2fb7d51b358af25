package dispatcher_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
)

// SendTest notifies a receiver once, and leaves no claim and no history entry.
func TestSendTest(t *testing.T) {
	withRig(t, 1, twoReceivers, func(r *rig) {
		n := r.nodes[0]
		tried, err := n.SendTest(r.t.Context(), dispatcher.TestRequest{Receiver: "first", By: "ann"})
		if err != nil || len(tried) != 1 || tried[0].Result.Err != nil || tried[0].Integration != "webhook/0" {
			t.Fatalf("%+v, %v", tried, err)
		}
		if text := r.last().alerts[0].Alert.Annotations.Get("summary"); text != "TEST of receiver first: nothing is wrong" {
			t.Errorf("the message says %q", text)
		}
		r.expect("0s first firing TocsinTest")
		if _, err := n.SendTest(r.t.Context(), dispatcher.TestRequest{Receiver: "first", Resolved: true}); err != nil {
			t.Fatal(err)
		}
		if r.last().id == "" || r.last().alerts[0].Resolved != true {
			t.Errorf("notified %+v", r.last())
		}
		r.clear()
		for key := range r.ledger.entries {
			t.Errorf("the ledger has %v", key)
		}
		r.until(time.Hour)
		r.expect()
		if _, err := n.SendTest(r.t.Context(), dispatcher.TestRequest{Receiver: "third"}); !errors.Is(err, dispatcher.ErrNoReceiver) {
			t.Errorf("a receiver that is not there: %v", err)
		}
	})
}

// Only one test runs at a time, and it has a timeout.
func TestSendTestOneAtATime(t *testing.T) {
	withRig(t, 1, twoReceivers, func(r *rig) {
		n := r.nodes[0]
		n.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-ctx.Done()
			return notify.Result{Err: ctx.Err()}
		}
		done := make(chan error)
		go func() {
			tried, err := n.SendTest(r.t.Context(), dispatcher.TestRequest{Receiver: "first"})
			done <- errors.Join(err, tried[0].Result.Err)
		}()
		synctest.Wait()
		if _, err := n.SendTest(r.t.Context(), dispatcher.TestRequest{Receiver: "second"}); !errors.Is(err, dispatcher.ErrTestInProgress) {
			t.Errorf("a second test at once: %v", err)
		}
		if err := <-done; !errors.Is(err, context.DeadlineExceeded) || time.Since(r.zero) > 20*time.Second {
			t.Errorf("after %v: %v", time.Since(r.zero), err)
		}
	})
}
