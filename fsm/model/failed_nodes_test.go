package model

import "testing"

func TestFailedNodes(t *testing.T) {
	peers := []Peer{{ID: "a", Name: "node1"}, {ID: "b", Name: "node2"}}
	for name, c := range map[string]struct {
		failures []Delivery
		want     string
	}{
		"one node":       {[]Delivery{{Node: "a", At: 1}, {Node: "a", At: 2, RetriedSince: 2}}, " on node1"},
		"two nodes":      {[]Delivery{{Node: "b", At: 2}, {Node: "a", At: 1}}, ", last on node2"},
		"merged retries": {[]Delivery{{Node: "a", At: 1}, {Node: "a", At: 9, RetriedSince: 2}}, ", last on node1"},
		"former member":  {[]Delivery{{Node: "x", At: 1}}, " on x"},
	} {
		var nodes FailedNodes
		for i := range c.failures {
			nodes.Add(NodesOf(&c.failures[i]))
		}
		if got := nodes.Describe(peers); got != c.want {
			t.Errorf("%s: Describe() = %q, want %q", name, got, c.want)
		}
		if got := nodes.Describe(peers[:1]); got != "" {
			t.Errorf("%s: Describe() for a single node = %q, want no text", name, got)
		}
	}
}
