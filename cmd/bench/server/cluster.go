package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// Cluster is a set of servers that form a cluster.
type Cluster struct{ Nodes []*Server }

// clusterFlags select a free port and skip the settle time.
var clusterFlags = []string{"--cluster.listen-address=127.0.0.1:0", "--cluster.settle-timeout=0s"}

// StartCluster starts n servers one by one, and waits until they all see each other. Each new
// server joins through the first one. The caller must call Stop.
func StartCluster(ctx context.Context, p Program, config string, n int) (*Cluster, error) {
	c := &Cluster{}
	flags := clusterFlags
	for range n {
		s, err := Start(ctx, p, config, flags...)
		if err != nil {
			c.Stop()
			return nil, err
		}
		c.Nodes = append(c.Nodes, s)
		peers, err := c.awaitPeers(ctx)
		if err != nil {
			c.Stop()
			return nil, err
		}
		if len(c.Nodes) == 1 {
			flags = append(clusterFlags[:len(clusterFlags):len(clusterFlags)], "--cluster.peer="+peers[0])
		}
	}
	return c, nil
}

// Stop stops all nodes at once.
func (c *Cluster) Stop() {
	done := make(chan struct{})
	for _, n := range c.Nodes {
		go func() { n.Stop(); done <- struct{}{} }()
	}
	for range c.Nodes {
		<-done
	}
}

// CPU returns the total CPU time of all nodes.
func (c *Cluster) CPU() (time.Duration, error) {
	var sum time.Duration
	for _, n := range c.Nodes {
		used, err := n.CPU()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// awaitPeers waits until every node is ready and lists all nodes, and returns their addresses.
func (c *Cluster) awaitPeers(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var lastErr error
	for {
		peers, err := c.peers(ctx)
		if err == nil {
			return peers, nil
		}
		if ctx.Err() == nil {
			lastErr = err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for %d nodes: %w", len(c.Nodes), lastErr)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (c *Cluster) peers(ctx context.Context) ([]string, error) {
	var peers []string
	for _, n := range c.Nodes {
		if err := n.Err(); err != nil {
			return nil, err
		}
		var err error
		if peers, err = n.peers(ctx); err != nil {
			return nil, err
		}
		if len(peers) != len(c.Nodes) {
			return nil, fmt.Errorf("%s sees %d of %d nodes", n.URL, len(peers), len(c.Nodes))
		}
	}
	return peers, nil
}

// peers returns the cluster addresses of the peers in the server's status. It fails if the server
// is not ready.
func (s *Server) peers(ctx context.Context) ([]string, error) {
	api := testkit.NewClient(s.URL)
	defer api.Close()
	var status testkit.Status
	if err := api.DoJSON(ctx, http.MethodGet, "/api/v2/status", nil, &status); err != nil {
		return nil, err
	}
	var out []string
	for _, p := range status.Cluster.Peers {
		out = append(out, p.Address)
	}
	return out, api.DoJSON(ctx, http.MethodGet, "/-/ready", nil, nil)
}
