package config

import (
	"context"

	"gopkg.in/yaml.v3"
)

// culpritSearch finds the smallest part of a document that causes an error.
type culpritSearch struct {
	ctx context.Context
	// try parses a variant of the document and returns the parser's error.
	try func(*yaml.Node) error
	// cost is the number of nodes that each attempt parses. budget is the number of nodes that the
	// remaining attempts may parse in total. Without a budget, the search would take time quadratic
	// in the size of the document.
	cost, budget int
}

// culpritBudget is the total number of nodes that a search may read.
const culpritBudget = 1 << 17

// bytesPerNode is the number of bytes that take as long to parse as one node.
const bytesPerNode = 64

// textBytes returns the total length of the scalars in a tree.
func textBytes(n *yaml.Node) int {
	total := len(n.Value)
	for _, c := range n.Content {
		total += textBytes(c)
	}
	return total
}

// findCulprit returns the part of n that causes the try function to fail. See culpritSearch.narrow.
func findCulprit(ctx context.Context, n *yaml.Node, try func(*yaml.Node) error) *yaml.Node {
	return (&culpritSearch{ctx: ctx, try: try, cost: countNodes(n) + textBytes(n)/bytesPerNode, budget: culpritBudget}).narrow(n)
}

// passes reports whether s.try succeeds for n. It returns false once the budget is exhausted.
func (s *culpritSearch) passes(n *yaml.Node) bool {
	s.budget -= s.cost
	return s.budget >= 0 && s.ctx.Err() == nil && s.try(n) == nil
}

// narrow returns the smallest part of n whose removal fixes the error. It prefers the last such key
// or entry, because the later of two conflicting settings is usually the mistake. If that part is a
// scalar value in a mapping, narrow returns its key. If no single part is responsible, for example
// because a key is missing, narrow returns n itself.
func (s *culpritSearch) narrow(n *yaml.Node) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	for i := len(n.Content) - width; i >= 0 && s.budget >= 0; i -= width {
		if !s.passes(without(n, i)) {
			continue
		}
		child := n.Content[i+width-1]
		outerTry := s.try
		s.try = func(smaller *yaml.Node) error {
			c := *n
			c.Content = append([]*yaml.Node{}, n.Content...)
			c.Content[i+width-1] = smaller
			return outerTry(&c)
		}
		inner := s.narrow(child)
		s.try = outerTry
		if inner == child {
			return n.Content[i]
		}
		return inner
	}
	return n
}
