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
	withCluster(t, 1, twoReceivers, func(tc *testCluster) {
		n := tc.nodes[0]
		results, err := n.SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "first", By: "ann"})
		if err != nil || len(results) != 1 || results[0].Result.Err != nil || results[0].Integration != "webhook/0" {
			t.Fatalf("SendTest() = %+v, %v; want one success at webhook/0", results, err)
		}
		if text := tc.lastNotification().alerts[0].Alert.Annotations.Get("summary"); text != "TEST of receiver first: nothing is wrong" {
			t.Errorf("summary = %q, want it marked as a test", text)
		}
		tc.expect("0s first firing TocsinTest")
		if _, err := n.SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "first", Resolved: true}); err != nil {
			t.Fatal(err)
		}
		if tc.lastNotification().id == "" || tc.lastNotification().alerts[0].Resolved != true {
			t.Errorf("notified %+v, want a resolved alert and a delivery ID", tc.lastNotification())
		}
		tc.clearNotifications()
		for key := range tc.ledger.entries {
			t.Errorf("the ledger has %v, want no entry", key)
		}
		tc.sleepUntil(time.Hour)
		tc.expect()
		if _, err := n.SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "third"}); !errors.Is(err, dispatcher.ErrNoReceiver) {
			t.Errorf("SendTest(unknown receiver) = %v, want ErrNoReceiver", err)
		}
	})
}

func TestSendTestToOneIntegration(t *testing.T) {
	const twoWebhooks = `
route: {receiver: first}
receivers:
- name: first
  webhook_configs: [{url: 'http://localhost/a'}, {url: 'http://localhost/b'}]
`
	withCluster(t, 1, twoWebhooks, func(tc *testCluster) {
		send := func(integration string) ([]dispatcher.TestResult, error) {
			return tc.nodes[0].SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "first", Integration: integration})
		}
		if results, err := send("webhook/1"); err != nil || len(results) != 1 || results[0].Integration != "webhook/1" || results[0].Result.Err != nil {
			t.Errorf("SendTest(webhook/1) = %+v, %v; want one success there", results, err)
		}
		if _, err := send("webhook/2"); !errors.Is(err, dispatcher.ErrNoIntegration) {
			t.Errorf("SendTest(unknown integration) = %v, want ErrNoIntegration", err)
		}
		if len(tc.requests) != 1 {
			t.Errorf("got %d requests, want 1", len(tc.requests))
		}
		if results, err := send(""); err != nil || len(results) != 2 {
			t.Errorf("SendTest(all) = %+v, %v; want two results", results, err)
		}
	})
}

// Only one test runs at a time, and it has a timeout.
func TestSendTestOneAtATime(t *testing.T) {
	withCluster(t, 1, twoReceivers, func(tc *testCluster) {
		n := tc.nodes[0]
		n.respond = func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
			<-ctx.Done()
			return notify.Result{Err: ctx.Err()}
		}
		done := make(chan error)
		go func() {
			results, err := n.SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "first"})
			done <- errors.Join(err, results[0].Result.Err)
		}()
		synctest.Wait()
		if _, err := n.SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: "second"}); !errors.Is(err, dispatcher.ErrTestInProgress) {
			t.Errorf("concurrent SendTest() = %v, want ErrTestInProgress", err)
		}
		if err := <-done; !errors.Is(err, context.DeadlineExceeded) || time.Since(tc.t0) >= 30*time.Second {
			t.Errorf("SendTest returned after %v with %v, want a timeout before the 30s of the client", time.Since(tc.t0), err)
		}
	})
}

func TestSendTestToRotation(t *testing.T) {
	withCluster(t, 1, rotationConfig("", ""), func(tc *testCluster) {
		tc.sleepUntil(30 * minute)
		for rotation, member := range map[string]string{"ops": "bob", "second": "cem"} {
			tc.clearNotifications()
			results, err := tc.nodes[0].SendTest(tc.t.Context(), dispatcher.TestRequest{Receiver: rotation})
			if err != nil || len(results) != 1 || results[0].Member != member {
				t.Errorf("SendTest(%s) = %+v, %v; want one result for %s", rotation, results, err, member)
			}
			tc.expect("30m0s " + member + " firing TocsinTest")
		}
	})
}
