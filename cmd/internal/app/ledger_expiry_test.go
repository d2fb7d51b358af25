package app_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// newForgetfulNode starts a cluster of one node with a retention of one minute.
func newForgetfulNode(t *testing.T, config string) *testCluster {
	t.Helper()
	return newTestClusterWith(t, 1, func(n *testNode) {
		n.opts.Settings.Retention = time.Minute
		if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
	})
}

// notifyAndSilence fires an alert, silences it after its notification, and returns its labels.
func (tc *testCluster) notifyAndSilence() string {
	tc.t.Helper()
	const labels = `{"alertname":"Down","a":"b"}`
	tc.post(labels, time.Now().Add(time.Hour))
	waitFor(tc.t, time.Minute, "the alert is notified", func() bool { return len(tc.receiver.notifications()) == 1 })
	if w := tc.nodes[0].do(http.MethodPost, "/api/v2/silences", silenceJSON()); w.Code != http.StatusOK {
		tc.t.Fatalf("creating the silence: %d %s", w.Code, w.Body)
	}
	return labels
}

func TestEntryExpiresAfterMutedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newForgetfulNode(t, strings.Replace(testConfig, "/hook\n", "/hook\n        send_resolved: false\n", 1))
		tc.post(tc.notifyAndSilence(), time.Now())
		waitFor(t, 4*time.Minute, "the ledger is empty", func() bool { return !hasEntries(tc.nodes[0]) })
	})
}

// An alert gets its end however long it is silenced. That also holds if a message has omitted it, so
// that the ledger is no longer certain of any alert.
func TestSilencedAlertOutlivesRetention(t *testing.T) {
	for _, omitted := range []bool{false, true} {
		t.Run(fmt.Sprint("omitted=", omitted), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newForgetfulNode(t, testConfig)
				silenced := tc.notifyAndSilence()
				if omitted {
					tc.post(`{"alertname":"Down","a":"other"}`, time.Now().Add(time.Minute))
				}
				time.Sleep(6 * time.Minute)
				before := len(tc.receiver.notifications())
				tc.post(silenced, time.Now())
				time.Sleep(time.Minute)
				got := tc.receiver.notifications()[before:]
				if len(got) != 1 || got[0].Status != "resolved" || got[0].Alerts[0].Labels["a"] != "b" {
					t.Errorf("notifications = %+v, want the end of the silenced alert", got)
				}
			})
		})
	}
}
