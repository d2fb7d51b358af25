package dispatcher_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

var hookIntegration = []model.DeliveryKey{{Receiver: "hook", Integration: "webhook/0"}}

func rejectsToken(context.Context, int, *notify.Message) notify.Result {
	return notify.Result{Err: errors.New("token revoked"), Status: http.StatusUnauthorized}
}

// expectDeliveredBy checks that n has delivered the only message about the alert "a" since the last check.
func (tc *testCluster) expectDeliveredBy(n *node) {
	tc.t.Helper()
	got := slices.DeleteFunc(tc.notifications(), func(m notification) bool { return m.firing != "a" })
	if len(got) != 1 || got[0].node != n.id {
		tc.t.Errorf("notified %v, want one message from %s", got, n.id)
	}
}

// The only node with the new secret sends at once, whatever its rank and its clock.
func TestRetryNowOnOneNode(t *testing.T) {
	config := simpleConfig("1s", "5m", "4h")
	for name, before := range map[string]func(*node){
		"no reload":    func(*node) {},
		"reload":       func(n *node) { n.apply(1, config) },
		"clock ahead":  func(n *node) { n.clockOffset.Store(int64(30 * sec)) },
		"clock behind": func(n *node) { n.clockOffset.Store(int64(-30 * sec)) },
	} {
		for i := range 3 {
			t.Run(name, func(t *testing.T) {
				withCluster(t, 3, config, func(tc *testCluster) {
					tc.respond = rejectsToken
					tc.fire("a")
					tc.sleepUntil(45 * sec)
					n := tc.nodes[i]
					n.respond = succeedsAfter(0)
					before(n)
					n.RetryNow(hookIntegration)
					tc.sleepUntil(50 * sec)
					tc.expectDeliveredBy(n)
				})
			})
		}
	}
}

// A repair that has not helped costs one request, and that of another integration costs none.
func TestRetryNowTriesOnce(t *testing.T) {
	for _, hasQuorum := range []bool{true, false} {
		withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
			n := tc.nodes[0]
			if !hasQuorum {
				n.loseQuorum()
			}
			tc.respond = rejectsToken
			tc.fire("a")
			tc.sleepUntil(30 * sec)
			n.RetryNow([]model.DeliveryKey{{Receiver: "hook", Integration: "webhook/1"}, {Receiver: "other", Integration: "webhook/0"}})
			tc.sleepUntil(time.Minute)
			n.RetryNow(hookIntegration)
			tc.sleepUntil(4 * time.Minute)
			if got := tc.requestTimes(); len(got) != 2 || got[1] != time.Minute {
				t.Errorf("quorum = %t: requests at %v, want two, the second at 1m", hasQuorum, got)
			}
		})
	}
}

// A request that is under way during the repair still has the old secret.
func TestRetryNowDuringASend(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		tc.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n > 1 {
				return notify.Result{}
			}
			tc.nodes[0].RetryNow(hookIntegration)
			return rejectsToken(ctx, n, m)
		}
		tc.fire("a")
		tc.sleepUntil(5 * sec)
		tc.expectDeliveredBy(tc.nodes[0])
	})
}

// A node that did not need its early retry must not use it against a later Retry-After.
func TestUnusedEarlyRetryIsForgotten(t *testing.T) {
	withCluster(t, 3, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		tc.respond = rejectsToken
		tc.fire("a")
		tc.sleepUntil(time.Minute)
		tc.respond = nil
		for _, n := range tc.nodes {
			n.RetryNow(hookIntegration)
		}
		tc.sleepUntil(2 * time.Minute)
		before := len(tc.requestTimes())
		tc.respond = func(context.Context, int, *notify.Message) notify.Result {
			return notify.Result{Err: errRefused, Retryable: true, Status: http.StatusTooManyRequests, RetryAfter: time.Minute}
		}
		tc.resolve("a")
		tc.sleepUntil(5*time.Minute + 30*sec)
		if got := tc.requestTimes()[before:]; len(got) != 1 {
			t.Errorf("requests for the end at %v, want one", got)
		}
	})
}

// testPeers implements oncall.Peers and oncall.AuditLog.
type testPeers []*node

func (peers testPeers) RetryOnPeers(_ context.Context, integrations []model.DeliveryKey) {
	for _, n := range peers {
		n.RetryNow(integrations)
	}
}

func (testPeers) RecordOrLog(context.Context, model.Actor, command.Signed) {}

// Only a successful test sends the waiting message, even if the tested node does not have it.
func TestReceiverTestSendsWaitingMessages(t *testing.T) {
	for holder := range 2 {
		withCluster(t, 2, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
			receivers := oncall.NewReceivers(tc.nodes[0].Dispatcher, testPeers(tc.nodes[1:]), testPeers{}, func(model.DeliveryKey) {})
			test := func(dryRun bool) {
				if _, err := receivers.SendTest(tc.t.Context(), model.Actor{}, dispatcher.TestRequest{Receiver: "hook", DryRun: dryRun}); err != nil {
					tc.t.Fatal(err)
				}
				tc.sleepUntil(time.Since(tc.t0) + 5*sec)
			}
			tc.respond = rejectsToken
			tc.nodes[holder].fire("a")
			tc.sleepUntil(time.Minute)
			before := len(tc.requestTimes())
			test(false)
			tc.respond = nil
			test(true)
			if got := tc.requestTimes()[before:]; len(got) != 2 {
				t.Errorf("requests at %v, want only the failed test and the dry run", got)
			}
			test(false)
			tc.expectDeliveredBy(tc.nodes[holder])
		})
	}
}
