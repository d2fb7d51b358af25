package app_test

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The status names a mistyped peer even if the node found its cluster through the other peers.
func TestStatusNamesAMistypedPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, func(n *testNode) {
			if n.ip == "10.0.0.1" {
				n.opts.Settings.Cluster.Peers = append(n.opts.Settings.Cluster.Peers, "nod2:9094")
			}
		})
		status := func(n *testNode) string { return n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String() }
		waitFor(t, 30*time.Second, "the status names the peer", func() bool {
			return strings.Contains(status(tc.nodes[0]), "--cluster.peer: nod2:9094 does not resolve")
		})
		if other := status(tc.nodes[1]); strings.Contains(other, "warnings") {
			t.Errorf("status of a node with correct peers = %s, want no warnings", other)
		}
	})
}

// The warning about a failing receiver ends when the receiver is removed or its address is
// corrected.
func TestWarningEndsWithRemovedReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		reloadWithHook := func(hook string) {
			text := strings.Replace(testConfig, "10.0.0.100:80", hook, 1)
			if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if w := n.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
				t.Fatal(w.Body)
			}
		}
		warned := func() bool {
			return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String(), "notifications have been failing for Webhook of team ")
		}
		reloadWithHook("10.0.0.99:80")
		tc.post(`{"alertname":"a"}`, time.Now().Add(time.Hour))
		waitFor(t, 5*time.Minute, "the status warns about the receiver", warned)
		reloadWithHook("10.0.0.100:80")
		waitFor(t, 11*time.Second, "the status is silent about an address that is no longer used", func() bool { return !warned() })
	})
}

// Without a cluster port nobody can join, so neither the status nor doctor warns about it.
func TestNoJoinWarningWithoutClustering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestClusterWith(t, 1, func(n *testNode) { n.opts.Settings.Cluster.ListenAddress = "" }).nodes[0]
		if status := n.mustDo(t, http.MethodGet, "/api/tocsin/v1/status", ""); strings.Contains(status, "may join") {
			t.Errorf("status = %s, want no warning about joining", status)
		}
		if got := n.Examine(t.Context())[0].Facts.JoinWarnings; len(got) > 0 {
			t.Errorf("doctor warns %q, want no warning about joining", got)
		}
	})
}
