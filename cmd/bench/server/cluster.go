package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// Cluster is a set of servers that form a cluster.
type Cluster struct {
	Nodes []*Server
}

// StartCluster starts n servers one by one, and waits until they all see each other. Each new
// server joins through the first one. The caller must call Stop.
func StartCluster(ctx context.Context, p Program, files Files, n int) (*Cluster, error) {
	c := &Cluster{}
	if err := c.start(ctx, p, files, n); err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, p Program, files Files, n int) error {
	flags := []string{"--cluster.listen-address=127.0.0.1:0", "--cluster.settle-timeout=0s"}
	for i := range n {
		s, err := Start(ctx, p, files, flags...)
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, s)
		if err := c.awaitReady(ctx); err != nil {
			return err
		}
		if i == 0 {
			address, err := s.clusterAddress(ctx)
			if err != nil {
				return err
			}
			flags = append(flags, "--cluster.peer="+address)
		}
	}
	return nil
}

// Stop stops all nodes.
func (c *Cluster) Stop() {
	for _, n := range c.Nodes {
		n.Stop()
	}
}

// awaitReady waits until every node is ready and sees all nodes.
func (c *Cluster) awaitReady(ctx context.Context) error {
	deadline := time.Now().Add(startTimeout)
	for _, node := range c.Nodes {
		for {
			err := node.checkReady(ctx, len(c.Nodes))
			if err == nil {
				break
			}
			if ctx.Err() != nil || time.Now().After(deadline) {
				return fmt.Errorf("wait for %d nodes: %w", len(c.Nodes), err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

// checkReady avoids the status API, which is expensive because it renders the whole configuration.
func (s *Server) checkReady(ctx context.Context, nodes int) error {
	if err := s.get(ctx, "/-/ready", nil); err != nil {
		return err
	}
	members, err := s.Metric("alertmanager_cluster_members")
	if err != nil {
		return err
	}
	if int(members) != nodes {
		return fmt.Errorf("%s sees %v nodes", s.URL, members)
	}
	return nil
}

// clusterAddress returns the cluster address of a server that is still alone.
func (s *Server) clusterAddress(ctx context.Context) (string, error) {
	var status testkit.Status
	if err := s.get(ctx, "/api/v2/status", &status); err != nil {
		return "", err
	}
	peers := status.Cluster.Peers
	if len(peers) != 1 {
		return "", fmt.Errorf("%s lists %d nodes, want only itself", s.URL, len(peers))
	}
	return peers[0].Address, nil
}

func (s *Server) get(ctx context.Context, path string, response any) error {
	if err := s.Err(); err != nil {
		return err
	}
	api := testkit.NewClient(s.URL)
	defer api.Close()
	return api.DoJSON(ctx, http.MethodGet, path, nil, response)
}
