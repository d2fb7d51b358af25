package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// isNull reports whether n is an explicit or implicit null.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// hasUnknownTag reports whether n is a scalar with a tag that the parser ignores, such as an unquoted
// !password.
func hasUnknownTag(n *yaml.Node) bool {
	known := []string{"!!binary", "!!bool", "!!float", "!!int", "!!merge", "!!null", "!!str", "!!timestamp"}
	return n.Kind == yaml.ScalarNode && !slices.Contains(known, n.ShortTag())
}

// indexOf returns the index of key in mapping.Content, or -1.
func indexOf(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// lookup returns the value for key, or nil. n may be nil or not a mapping.
func lookup(n *yaml.Node, key string) *yaml.Node {
	_, value := pair(n, key)
	return value
}

// pair is like lookup, but also returns the key's node.
func pair(n *yaml.Node, key string) (k, v *yaml.Node) {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil, nil
	}
	if i := indexOf(n, key); i >= 0 {
		return n.Content[i], n.Content[i+1]
	}
	return nil, nil
}

// elements returns the elements of n, or nil if n is not a list.
func elements(n *yaml.Node) []*yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode {
		return nil
	}
	return n.Content
}

// setValue sets a key in a mapping.
func setValue(mapping, key, value *yaml.Node) {
	if i := indexOf(mapping, key.Value); i >= 0 {
		mapping.Content[i], mapping.Content[i+1] = key, value
		return
	}
	mapping.Content = append(mapping.Content, key, value)
}

// without returns a copy of n with one item removed: element i of a list, or the pair of a mapping
// whose key is at index i.
func without(n *yaml.Node, i int) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	c := *n
	c.Content = append(append([]*yaml.Node{}, n.Content[:i]...), n.Content[i+width:]...)
	return &c
}

// textNode returns a string scalar with the position of the node pos.
func textNode(pos *yaml.Node, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: value, Line: pos.Line, Column: pos.Column}
}

// mappingNode returns a mapping with the position of the node pos.
func mappingNode(pos *yaml.Node, pairs ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: pairs, Line: pos.Line, Column: pos.Column}
}

// listNode returns a list with the position of the node pos.
func listNode(pos *yaml.Node, items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Content: items, Line: pos.Line, Column: pos.Column}
}

// encode returns YAML that yaml.v2 and yaml.v3 parse identically. Plain scalars stay plain, so that
// Alertmanager's parser decides their type. Multi-line strings are quoted, because the two parsers
// differ on block scalars.
func encode(n *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	err := encodeIndented(&out, n, nil)
	return out.Bytes(), err
}

// A list with more than maxNodesAtOnce nodes is written in parts of entriesAtOnce entries, because the
// library keeps about a kilobyte for each node until it is done.
const (
	maxNodesAtOnce = 1000
	entriesAtOnce  = 8
)

// largeLists names the lists that can be that large.
var largeLists = []string{"routes", "receivers", "inhibit_rules"}

// listMark stands for the entries of such a list. A resolved tree has no other aliases.
var listMark = &yaml.Node{Kind: yaml.AliasNode, Value: "entries"}

func encodeIndented(out *bytes.Buffer, n *yaml.Node, indent []byte) error {
	var lists []*yaml.Node
	text, err := yaml.Marshal(quoted(n, &lists))
	if err != nil {
		return fmt.Errorf("write YAML: %w", err)
	}
	for line := range bytes.Lines(text) {
		margin, isMark := bytes.CutSuffix(line, []byte("- *entries\n"))
		if !isMark || len(bytes.TrimLeft(margin, " ")) > 0 {
			out.Write(indent)
			out.Write(line)
			continue
		}
		for entries := range slices.Chunk(lists[0].Content, entriesAtOnce) {
			if err := encodeIndented(out, listNode(lists[0], entries...), slices.Concat(indent, margin)); err != nil {
				return err
			}
		}
		lists = lists[1:]
	}
	return nil
}

// quoted returns a copy of n in the styles that encode needs. It moves the large lists to lists.
func quoted(n *yaml.Node, lists *[]*yaml.Node) *yaml.Node {
	c := *n
	// To the library, the last three also break a line.
	if c.Kind == yaml.ScalarNode &&
		(strings.ContainsAny(c.Value, "\n\r\t\u0085\u2028\u2029") || c.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0) {
		c.Style = c.Style&yaml.TaggedStyle | yaml.DoubleQuotedStyle
	}
	c.Style &^= yaml.FlowStyle
	c.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		isValue := n.Kind == yaml.MappingNode && i%2 == 1
		if isValue && child.Kind == yaml.SequenceNode && slices.Contains(largeLists, n.Content[i-1].Value) && countNodes(child) > maxNodesAtOnce {
			c.Content[i] = listNode(child, listMark)
			*lists = append(*lists, child)
		} else {
			c.Content[i] = quoted(child, lists)
		}
	}
	if len(c.Content) == 0 && c.Kind != yaml.ScalarNode {
		c.Style |= yaml.FlowStyle
	}
	return &c
}

// sortedKeys returns the indexes of the keys in mapping.Content, sorted by key.
func sortedKeys(mapping *yaml.Node) []int {
	var indexes []int
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		indexes = append(indexes, i)
	}
	slices.SortStableFunc(indexes, func(a, b int) int { return strings.Compare(mapping.Content[a].Value, mapping.Content[b].Value) })
	return indexes
}

// countNodes returns the number of nodes in a tree.
func countNodes(n *yaml.Node) int {
	count := 1
	for _, c := range n.Content {
		count += countNodes(c)
	}
	return count
}

// hasType reports whether a receiver has an integration of the given type.
func hasType(receiver *yaml.Node, kind string) bool {
	return len(elements(lookup(receiver, kind+"_configs"))) > 0
}

// receiverNode returns the node of the named receiver, or root if there is none.
func receiverNode(root *yaml.Node, receiver string) *yaml.Node {
	for _, r := range elements(lookup(root, "receivers")) {
		if name := lookup(r, "name"); name != nil && name.Value == receiver {
			return r
		}
	}
	return root
}

// entry returns element i of the list under key, or n if there is none.
func entry(n *yaml.Node, key string, i int) *yaml.Node {
	if list := elements(lookup(n, key)); i < len(list) {
		return list[i]
	}
	return n
}

// findValue returns the first scalar below n whose value is the given path, or a relative form of
// that path. It returns nil if there is none.
func findValue(n *yaml.Node, path string) *yaml.Node {
	if n.Kind == yaml.ScalarNode {
		if n.Value == path || n.Value != "" && strings.HasSuffix(path, "/"+filepath.Clean(n.Value)) {
			return n
		}
		return nil
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			continue // a key
		}
		if found := findValue(child, path); found != nil {
			return found
		}
	}
	return nil
}
