package app_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	failedDeliveriesPath = "/api/tocsin/v1/deliveries?outcome=failed"
	statusPath           = "/api/tocsin/v1/status"
	whyDownPath          = "/api/tocsin/v1/why?filter=alertname%3DDown"
)

// expectText checks that the response for path contains each text, or lacks it if it begins with "!".
func (n *testNode) expectText(t *testing.T, path string, texts ...string) {
	t.Helper()
	got := n.mustDo(t, http.MethodGet, path, "")
	for _, text := range texts {
		if text, isUnwanted := strings.CutPrefix(text, "!"); strings.Contains(got, text) == isUnwanted {
			t.Errorf("%s on %s: contains %q = %t, want %t:\n%s", path, n.ip, text, isUnwanted, !isUnwanted, got)
		}
	}
}

func TestFailuresWithoutAQuorumAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		tc.isolate()
		tc.receiver.RespondWith(http.StatusUnauthorized)
		body := fmt.Sprintf(`[{"labels":{"alertname":"Down"},"startsAt":%q,"endsAt":"2100-01-01T00:00:00Z"}]`, time.Now().Format(time.RFC3339))
		n.mustDo(t, http.MethodPost, "/api/v2/alerts", body) // to one node, so that all attempts are its own
		time.Sleep(3 * time.Minute)
		attempts := len(tc.receiver.Arrivals())
		n.expectText(t, "/notifications", "Some are not delivered.", "Not delivered</h2>", "status code 401", "Firing alerts are retried.", "!next attempt in 0 s")
		n.expectText(t, statusPath, "have been failing for Webhook of team", fmt.Sprintf("%d times", attempts))
		n.expectText(t, "/api/tocsin/v1/doctor", "status code 401")
		n.expectText(t, whyDownPath, "No one reached", fmt.Sprintf("failed %d times on node1", attempts), "status code 401")
		n.expectText(t, failedDeliveriesPath, `"unmerged":true`, fmt.Sprintf(`"tries":%d`, attempts-1))

		tc.receiver.RespondWith(0)
		time.Sleep(time.Minute)
		attempts = len(tc.receiver.Arrivals()) - 1
		n.expectText(t, "/notifications", "None is waiting on this node.", "!have been failing")

		tc.net.Heal()
		time.Sleep(time.Minute)
		for _, n := range tc.nodes {
			n.expectText(t, failedDeliveriesPath, "!unmerged", `"degraded":true`, fmt.Sprintf(`"tries":%d`, attempts-1))
			n.expectText(t, whyDownPath, fmt.Sprintf("failed %d times", attempts))
			n.expectText(t, "/api/tocsin/v1/report", "Webhook of team failed for 3 min")
			n.expectText(t, "/notifications", "All are delivered.", "!have been failing")
		}
	})
}

func TestDeliveryWithoutAQuorumEndsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		tc.receiver.RespondWith(http.StatusUnauthorized)
		tc.post(`{"alertname":"Down"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		n.expectText(t, "/notifications", "have been failing", "Not delivered</h2>")
		tc.isolate()
		tc.receiver.RespondWith(0)
		time.Sleep(2 * time.Minute)
		n.expectText(t, "/notifications", "!have been failing", "!Not delivered</h2>")
		n.expectText(t, statusPath, "!have been failing")
		n.expectText(t, whyDownPath, "!are failing", "!tried again")
	})
}

// Without a quorum, only the node that sent a test knows that it has passed.
func TestOtherNodesDoNotClaimThatARepairedReceiverStillFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		tc.isolate()
		tc.receiver.RespondWith(http.StatusUnauthorized)
		body := fmt.Sprintf(`[{"labels":{"alertname":"Down"},"startsAt":%q,"endsAt":"2100-01-01T00:00:00Z"}]`, time.Now().Format(time.RFC3339))
		n.mustDo(t, http.MethodPost, "/api/v2/alerts", body)
		time.Sleep(2 * time.Minute)
		n.silenceNow(t, "Down")
		time.Sleep(time.Minute)
		tc.receiver.RespondWith(0)
		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/receivers/team/test", "{}")

		tc.net.Heal()
		time.Sleep(time.Minute)
		n.expectText(t, "/notifications", "!have been failing", "!The last notification to")
		for _, other := range tc.nodes[1:] {
			other.expectText(t, "/notifications", "!have been failing", "The last notification to Webhook of team failed")
		}
	})
}
