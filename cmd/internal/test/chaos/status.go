//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/dispatcher/loop"
)

// clusterView is a node's view of its cluster.
type clusterView struct {
	// name is the node's own name in the cluster. leader is the name of the Raft leader.
	// Alertmanager has no leader, so the peer whose name sorts first is used.
	name, leader string
	// formed is set if the node sees all three members and is ready.
	formed bool
}

// clusterView fetches the node's status.
func (n *Node) clusterView(ctx context.Context) (clusterView, error) {
	if n.sys.Name == Tocsin {
		return n.tocsinView(ctx)
	}
	return n.alertmanagerView(ctx)
}

func (n *Node) tocsinView(ctx context.Context) (clusterView, error) {
	var st testkit.State
	if err := n.Do(ctx, "GET", testkit.StatusPath, nil, &st); err != nil {
		return clusterView{}, err
	}
	v := clusterView{name: st.Node.ID}
	if st.Cluster.Leader != nil {
		v.leader, v.formed = st.Cluster.Leader.ID, st.Cluster.Quorum.Voters == nodeCount
	}
	return v, nil
}

func (n *Node) alertmanagerView(ctx context.Context) (clusterView, error) {
	var st struct {
		Cluster struct {
			Name   string `json:"name"`
			Status string `json:"status"`
			Peers  []struct {
				Name string `json:"name"`
			} `json:"peers"`
		} `json:"cluster"`
	}
	if err := n.Do(ctx, "GET", "/api/v2/status", nil, &st); err != nil {
		return clusterView{}, err
	}
	v := clusterView{name: st.Cluster.Name, formed: st.Cluster.Status == "ready" && len(st.Cluster.Peers) == nodeCount}
	for _, p := range st.Cluster.Peers {
		if v.leader == "" || p.Name < v.leader {
			v.leader = p.Name
		}
	}
	return v, nil
}

// awaitFormed waits until all nodes are members of one cluster.
func (tb *Testbed) awaitFormed(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		formed := 0
		for _, n := range tb.Nodes {
			if v, err := n.clusterView(ctx); err == nil && v.formed && v.leader != "" {
				formed++
			}
		}
		if formed == nodeCount {
			return nil
		}
		if !loop.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("only %d of %d nodes see the full cluster after %v", formed, nodeCount, timeout)
		}
	}
}

// Leader returns the leader according to a majority of the responding nodes.
func (tb *Testbed) Leader(ctx context.Context) (*Node, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	votes, names := map[string]int{}, map[string]*Node{}
	for _, n := range tb.Nodes {
		if v, err := n.clusterView(ctx); err == nil {
			names[v.name] = n
			votes[v.leader]++
		}
	}
	for name, count := range votes {
		if n := names[name]; n != nil && count*2 > len(names) {
			return n, nil
		}
	}
	return nil, fmt.Errorf("no leader that most nodes agree on: %v", votes)
}

// OtherNodes returns all nodes except n.
func (tb *Testbed) OtherNodes(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(tb.Nodes), func(o *Node) bool { return o == n })
}
