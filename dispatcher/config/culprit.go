package config

import (
	"context"

	"gopkg.in/yaml.v3"
)

// culpritSearch finds the smallest part of a document that causes an error.
type culpritSearch struct {
	ctx context.Context
	try func(*yaml.Node) error
	// cost is the number of nodes that one call of try reads, and left is the remaining budget.
	// Without a budget, the search would take time quadratic in the size of the document.
	cost, left int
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

// findCulprit returns the part of n that makes try fail. See culpritSearch.narrow.
func findCulprit(ctx context.Context, n *yaml.Node, try func(*yaml.Node) error) *yaml.Node {
	return (&culpritSearch{ctx: ctx, try: try, cost: countNodes(n) + textBytes(n)/bytesPerNode, left: culpritBudget}).narrow(n)
}

// passes reports whether try succeeds for n. It returns false once the budget is exhausted.
func (b *culpritSearch) passes(n *yaml.Node) bool {
	b.left -= b.cost
	return b.left >= 0 && b.ctx.Err() == nil && b.try(n) == nil
}

// narrow returns the smallest part of n whose removal fixes the error. It prefers the last such key
// or entry, because the later of two conflicting settings is usually the mistake. It returns n
// itself if no single part is responsible, for example if a key is missing. For a scalar value, it
// returns the key.
func (b *culpritSearch) narrow(n *yaml.Node) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	for i := len(n.Content) - width; i >= 0 && b.left >= 0; i -= width {
		if !b.passes(without(n, i)) {
			continue
		}
		whole := n.Content[i+width-1]
		outer := b.try
		b.try = func(smaller *yaml.Node) error {
			c := *n
			c.Content = append([]*yaml.Node{}, n.Content...)
			c.Content[i+width-1] = smaller
			return outer(&c)
		}
		inner := b.narrow(whole)
		b.try = outer
		if inner == whole {
			return n.Content[i]
		}
		return inner
	}
	return n
}
