//go:build system

package e2e_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestTwoOfThreeBootstrap starts two of three nodes that list each other as peers. They must
// bootstrap a cluster and notify, and the third must join when it starts.
func TestTwoOfThreeBootstrap(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "f", "10.51.106")
	config := trioConfig(s.hook.URL)
	s.launch(1, config, 1, 2, 3)
	s.launch(2, config, 1, 2, 3)
	if took := s.awaitCluster(20*time.Second, 2); took < 10*time.Second {
		t.Errorf("two of three bootstrapped a cluster after %v: want a wait of 10 s for the third", took)
	}
	s.postAndAwait("two", 5*time.Second)
	s.launch(3, config, 1, 2, 3)
	s.awaitCluster(10*time.Second, 3)
	s.postAndAwait("three", 5*time.Second)
	time.Sleep(3 * time.Second) // one group interval
	s.awaitNotified("two", 0, 1, 1)
}

// TestPeersNeverStart checks that a node without reachable peers notifies using its local file, and
// that status and doctor explain why.
func TestPeersNeverStart(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "w", "10.51.107")
	n := s.launch(1, trioConfig(s.hook.URL), 1, 2, 3)
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return n.Get("/-/healthy").Code == http.StatusOK }) {
		t.Fatal("the node is not healthy within 10 s")
	}
	s.post("alone", n)
	s.awaitNotified("alone", 30*time.Second, 1, 1)
	if took := s.notifications("alone")[0].At.Sub(n.Started); took < 17*time.Second || took > 22*time.Second {
		t.Errorf("the node notified %v after its start, want 17.5 s", took)
	}
	if r := n.Get("/-/ready"); r.Code != http.StatusOK {
		t.Errorf("GET /-/ready: %v", r)
	}
	for _, args := range [][]string{{"status"}, {"doctor"}} {
		out, _ := runTocsin(t, viaAdminSocket(n, args...)...) // doctor exits with an error here
		for _, want := range []string{"no cluster", s.lan.Addr(12) + ":9094", s.lan.Addr(13) + ":9094"} {
			if !strings.Contains(out, want) {
				t.Errorf("tocsin %s does not contain %q:\n%s", args[0], want, out)
			}
		}
	}
}

// TestWithoutUDP blocks UDP between the nodes. They must still bootstrap promptly, and fail over
// within seconds when the leader dies.
func TestWithoutUDP(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "u", "10.51.108")
	s.lan.RunNFT("add table bridge u\n" +
		"add chain bridge u between { type filter hook forward priority 0; }\n" +
		"add rule bridge u between iifname \"u-p*\" ip protocol udp drop\n")
	config := trioConfig(s.hook.URL)
	for i := 1; i <= 3; i++ {
		s.launch(i, config, 1, 2, 3)
	}
	if took := s.awaitCluster(15*time.Second, 3); took > 8*time.Second {
		t.Errorf("the three nodes took %v to bootstrap a cluster, want at most 8 s", took)
	}
	s.postAndAwait("before", 5*time.Second)
	s.cluster.AwaitSettled(t, 5*time.Second)
	s.leader().Kill()
	s.postAndAwait("after", 10*time.Second)
}
