package testkit

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// StatusPath is the admin API endpoint that returns a State.
const StatusPath = "/api/tocsin/v1/status"

// State is a node's view of the cluster.
type State struct {
	Node struct {
		ID      string `json:"id"`
		Applied uint64 `json:"applied_index"`
		Hash    string `json:"state_hash"`
	} `json:"node"`
	Cluster struct {
		Leader *struct {
			ID string `json:"id"`
		} `json:"leader"`
		Quorum struct {
			Voters    int `json:"voters"`
			Reachable int `json:"reachable"`
		} `json:"quorum"`
	} `json:"cluster"`
	Peers []struct {
		Alive     bool   `json:"alive"`
		Voter     bool   `json:"voter"`
		Silent    bool   `json:"silent"`
		Degraded  bool   `json:"degraded"`
		ConfigRev uint64 `json:"config_rev"`
	} `json:"peers"`
}

// senders returns the number of voters that the node includes in the sending order.
func (s State) senders() (n int) {
	var newest uint64
	for _, p := range s.Peers {
		newest = max(newest, p.ConfigRev)
	}
	for _, p := range s.Peers {
		if p.Alive && p.Voter && !p.Silent && !p.Degraded && p.ConfigRev == newest {
			n++
		}
	}
	return n
}

func (c *Client) state() (State, error) {
	var out State
	err := c.getJSON(StatusPath, &out)
	return out, err
}

// AwaitVoters waits until all running nodes know the leader and report the given number of voters.
// Call it before stopping a node: while some nodes are not voters yet, losing one node may break
// the quorum.
//
// It then waits until gossip has told every node that the voters are ready to send. Until then, the
// sending order and the listener for button presses may still change.
func (c *Cluster) AwaitVoters(t testing.TB, want int, timeout time.Duration) {
	t.Helper()
	ok := Eventually(timeout, 50*time.Millisecond, func() bool {
		for _, n := range c.Running() {
			st, err := n.state()
			if err != nil || st.Cluster.Leader == nil || st.Cluster.Quorum.Voters != want {
				return false
			}
		}
		return true
	})
	if !ok {
		t.Fatalf("not all nodes count %d voters within %v", want, timeout)
	}
	var last State
	ok = Eventually(timeout, 50*time.Millisecond, func() bool {
		running := c.Running()
		return !slices.ContainsFunc(running, func(n *Node) bool {
			last, _ = n.state()
			return last.senders() < min(want, len(running))
		})
	})
	if !ok {
		t.Fatalf("node %s does not see all voters ready to send within %v: %+v", last.Node.ID, timeout, last.Peers)
	}
}

// AwaitReachable waits until all running nodes report the given number of reachable voters.
// Followers learn that number from the leader every two seconds.
func (c *Cluster) AwaitReachable(t testing.TB, want int, timeout time.Duration) {
	t.Helper()
	ok := Eventually(timeout, 50*time.Millisecond, func() bool {
		for _, n := range c.Running() {
			if st, err := n.state(); err != nil || st.Cluster.Quorum.Reachable != want {
				return false
			}
		}
		return true
	})
	if !ok {
		t.Fatalf("not all nodes report %d reachable voters within %v", want, timeout)
	}
}

// AwaitSettled waits until every running node's ledger contains all notifications sent so far. That
// is the case once no claim is live and all nodes have applied the same entries.
func (c *Cluster) AwaitSettled(t testing.TB, timeout time.Duration) {
	t.Helper()
	if !Eventually(timeout, 50*time.Millisecond, func() bool { return !slices.ContainsFunc(c.Running(), (*Node).hasLiveClaims) }) {
		t.Errorf("a claim is still live after %v", timeout)
	}
	c.AwaitAgreement(t, timeout)
}

// hasLiveClaims reports whether the node knows of a notification in progress. On the sending node,
// a claim is live from before the send until the result has been recorded.
func (n *Node) hasLiveClaims() bool {
	live, ok := n.Metric("tocsin_claims_live")
	return !ok || live > 0
}

// AwaitAgreement waits until all running nodes have applied the same entries, and checks that their
// states are equal.
func (c *Cluster) AwaitAgreement(t testing.TB, timeout time.Duration) {
	t.Helper()
	var summary string
	ok := Eventually(timeout, 50*time.Millisecond, func() bool {
		summary = ""
		byIndex, nodes := map[uint64]string{}, c.Running()
		for _, n := range nodes {
			st, err := n.state()
			if err != nil {
				summary += fmt.Sprintf(" %s: %v;", n.Name, err)
				return false
			}
			summary += fmt.Sprintf(" %s: %s at %d;", n.Name, st.Node.Hash, st.Node.Applied)
			if otherHash, had := byIndex[st.Node.Applied]; had && otherHash != st.Node.Hash {
				t.Fatalf("the nodes have applied the same entries, but their states differ:%s", summary)
			}
			byIndex[st.Node.Applied] = st.Node.Hash
		}
		return len(byIndex) == 1
	})
	if !ok {
		t.Errorf("the nodes did not converge within %v:%s", timeout, summary)
	}
}

// Eventually polls the given function and reports whether it returned true before the timeout.
func Eventually(timeout, interval time.Duration, check func() bool) bool {
	deadline := time.Now().Add(timeout)
	for {
		if check() {
			return true
		}
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(interval)
	}
}
