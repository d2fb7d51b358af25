//go:build system

package acceptance_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestClosedCluster bootstraps three nodes with one join token, admits a fourth only with a token,
// rotates the key, sends random bytes to the cluster port, and restarts all nodes without a token.
func TestClosedCluster(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "join tokens")
	dir := t.TempDir()
	bootstrapToken := filepath.Join(dir, "bootstrap-token")
	mustRunTocsin(t, "raft", "token", "create", "--offline", "--out", bootstrapToken)
	if info, err := os.Stat(bootstrapToken); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("token file: %v, %v; want mode 0600", info, err)
	}
	hook := testkit.NewSink(t, "hook")
	c, hosts := &testkit.Cluster{}, []string{testkit.Loopback(), testkit.Loopback(), testkit.Loopback()}
	flagsOf := func(host string, extraFlags ...string) []string {
		return append([]string{
			"--web.listen-address=" + host + ":9093", "--cluster.listen-address=" + host + ":9094",
			"--cluster.peer=" + hosts[0] + ":9094", "--cluster.peer=" + hosts[1] + ":9094", "--cluster.peer=" + hosts[2] + ":9094",
		}, extraFlags...)
	}
	for i, host := range hosts {
		c.Nodes = append(c.Nodes, testkit.Launch(t, testkit.NodeOptions{
			Name: fmt.Sprint("n", i+1), Config: config(hook, routing{}),
			Flags: flagsOf(host, "--raft.bootstrap-expect=3", "--cluster.join-token-file="+bootstrapToken),
		}))
	}
	for _, n := range c.Nodes {
		n.AwaitServing(t)
	}
	c.AwaitMembers(t, 3, 10*time.Second)
	api := c.Nodes[0].AdminAddress()

	host := testkit.Loopback()
	outsider := testkit.Launch(t, testkit.NodeOptions{Name: "outsider", Config: config(hook, routing{}), Flags: flagsOf(host)})
	if !testkit.Eventually(20*time.Second, 50*time.Millisecond, func() bool {
		return strings.Contains(outsider.Log.Text(), "the cluster requires a join token")
	}) {
		t.Errorf("the outsider does not log why it was rejected:\n%s", outsider.Log.Text())
	}
	singleUseToken := filepath.Join(dir, "once")
	mustRunTocsin(t, "raft", "token", "create", "--out", singleUseToken, "--address", api)
	for _, want := range []string{"is a member of cluster", "is already a member of cluster"} {
		if out := mustRunTocsin(t, "raft", "join", hosts[1], "--join-token-file", singleUseToken, "--address", outsider.AdminAddress()); !strings.Contains(out, want) {
			t.Errorf("raft join printed %q, want %q", out, want)
		}
	}
	outsider.AwaitServing(t)
	c.Nodes = append(c.Nodes, outsider)
	c.AwaitMembers(t, 4, 10*time.Second)
	list := mustRunTocsin(t, "raft", "token", "list", "--address", api, "-o", "json")
	for _, file := range []string{bootstrapToken, singleUseToken} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		secret := strings.TrimSpace(string(text))[60:]
		for _, n := range c.Nodes {
			if strings.Contains(list, secret) || strings.Contains(n.Log.Text(), secret) {
				t.Errorf("a token's secret appears in the log of %s or in the token list", n.Name)
			}
		}
	}
	oldKey := showKeys(t, api).Key.Using
	mustRunTocsin(t, "raft", "keys", "rotate", "--address", api)
	sendNoise(t, hosts[0])
	c.AwaitAgreement(t, 5*time.Second)

	// Kill all nodes and restart them without a token.
	if err := os.Remove(bootstrapToken); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Relaunch(t)
	}
	for _, n := range c.Nodes {
		n.AwaitServing(t)
	}
	c.AwaitMembers(t, 4, 15*time.Second)
	c.Nodes[3].MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
	if got := showKeys(t, api); got.Join.Require != "token" || got.Key.Changing || got.Key.Using == oldKey {
		t.Errorf("raft keys show = %+v, want a token required, a new key and no rotation in progress", got)
	}
	c.Terminate(t)
}

type keyStatus struct {
	Join struct{ Require string }
	Key  struct {
		Using    string
		Changing bool
	}
}

func showKeys(t *testing.T, api string) (s keyStatus) {
	t.Helper()
	if err := json.Unmarshal([]byte(mustRunTocsin(t, "raft", "keys", "show", "--address", api, "-o", "json")), &s); err != nil || s.Key.Using == "" {
		t.Fatalf("raft keys show = %+v, %v; want a key", s, err)
	}
	return s
}

// sendNoise sends random bytes to the cluster port over TCP and UDP.
func sendNoise(t *testing.T, host string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(7, 7))
	noise := func() []byte {
		b := make([]byte, 1+rng.IntN(1200))
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		return b
	}
	udp, err := net.Dial("udp", host+":9094")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for range 300 {
		_, _ = udp.Write(noise())
		tcp, err := net.DialTimeout("tcp", host+":9094", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = tcp.Write(noise())
		_ = tcp.Close()
	}
}
