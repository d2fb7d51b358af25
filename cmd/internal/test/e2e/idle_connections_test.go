//go:build system

package e2e_test

import (
	"context"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestIdleConnections holds 16 idle connections from each of 20 addresses to every node's cluster
// port. They must not delay bootstrapping or joining.
func TestIdleConnections(t *testing.T) {
	t.Parallel()
	s := newEmptyFixture(t, "i", "10.51.109")
	var sources []net.IP
	for i := range 20 {
		s.lan.RunIP("addr", "add", s.lan.Addr(100+i)+"/24", "dev", s.lan.Bridge())
		sources = append(sources, net.ParseIP(s.lan.Addr(100+i)))
	}
	for i := 1; i <= 3; i++ {
		holdConnections(t, sources, 16, s.lan.Addr(10+i)+":9094")
	}
	config := configWithSecrets(s.hook.URL, secrets)
	s.launch(1, config, 1, 2)
	s.launch(2, config, 1, 2)
	if took := s.awaitCluster(20*time.Second, 2); took > 10*time.Second {
		t.Errorf("bootstrapping took %v, want at most 10 s", took)
	}
	// No member lists the third node, so its connections get no preference.
	token := filepath.Join(t.TempDir(), "token")
	s.mustRun(viaAdminSocket(s.cluster.Nodes[0], "raft", "token", "create", "--out", token)...)
	o := testkit.NodeOptions{Name: "n3", Config: config, Flags: []string{"--cluster.join-token-file=" + token}}
	s.cluster.Nodes = append(s.cluster.Nodes, s.launchAt(s.lan.AddHost("n3", 13), 13, o, 1, 2))
	if took := s.awaitCluster(20*time.Second, 3); took > 10*time.Second {
		t.Errorf("joining took %v, want at most 10 s", took)
	}
	s.postAndAwait("page", 5*time.Second)
}

// holdConnections keeps perSource idle connections to target open from every source address, until
// the test ends. It replaces connections that are closed.
func holdConnections(t *testing.T, sources []net.IP, perSource int, target string) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait) // t.Context() has ended by then
	for _, ip := range sources {
		for range perSource {
			wg.Go(func() {
				for t.Context().Err() == nil {
					holdConnection(t.Context(), ip, target)
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
	}
}

// holdConnection keeps one connection idle until it is closed or ctx ends.
func holdConnection(ctx context.Context, from net.IP, target string) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: time.Second}
	c, err := d.DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_, _ = c.Read(make([]byte, 1))
}
