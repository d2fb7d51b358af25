package config

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	yamlv2 "gopkg.in/yaml.v2"
	"gopkg.in/yaml.v3"
)

// checkDecode decodes a node with Alertmanager's parser, and reports any error at the smallest
// responsible part. If whole is false, the parts with known problems are removed first. An error is
// then reported only if a specific part causes it, because the removal may itself cause errors
// about missing keys.
func (w *walker) checkDecode(p place, whole bool) {
	n := withoutNestedLists(p)
	if !whole {
		n = w.withoutFailed(n)
	}
	try := func(n *yaml.Node) error { return decode(n, p.typ) }
	err := try(n)
	if err == nil || !w.descends(p) && w.checkEntries(n, p, try) {
		return
	}
	at := findCulprit(w.ctx, n, try)
	if at == n && !whole {
		return
	}
	w.reportDecodeError(at, err, p)
}

// reportDecodeError reports the parser's error at a node, or better advice if there is any.
func (w *walker) reportDecodeError(at *yaml.Node, err error, p place) {
	text := explain(err, p)
	if better := advice(at, text, p); better != "" {
		text = withKey(p.key, better)
	}
	w.report(at, "%s", text)
}

// checkEntries decodes each entry of a list separately, and reports whether that found a problem.
func (w *walker) checkEntries(n *yaml.Node, p place, try func(*yaml.Node) error) bool {
	found := false
	for _, e := range elements(n) {
		if w.stopped() {
			return true
		}
		if err := try(listNode(e, e)); err != nil && try(listNode(e)) == nil {
			w.reportDecodeError(e, err, p)
			found = true
		}
	}
	return found
}

// withoutNestedLists returns the node at p without lists whose entries have their own unmarshaler,
// such as a route's routes and a receiver's integrations. Those are checked separately, and
// decoding them again at every level would take time proportional to the depth.
func withoutNestedLists(p place) *yaml.Node {
	s := schemaOf(deref(p.typ))
	if s == nil || p.node.Kind != yaml.MappingNode {
		return p.node
	}
	c := *p.node
	c.Content = nil
	for i := 0; i+1 < len(p.node.Content); i += 2 {
		t := s.typeOf(p.node.Content[i].Value)
		if t != nil && t.Kind() == reflect.Slice && hasUnmarshaler(t.Elem()) && deref(t.Elem()).Kind() == reflect.Struct {
			continue
		}
		c.Content = append(c.Content, p.node.Content[i:i+2]...)
	}
	return &c
}

// withoutFailed returns n without the parts that have their own problems.
func (w *walker) withoutFailed(n *yaml.Node) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	c := *n
	c.Content = nil
	for i := 0; i+width <= len(n.Content); i += width {
		key, value := n.Content[i], n.Content[i+width-1]
		if w.discarded[key] || w.discarded[value] {
			continue
		}
		c.Content = append(c.Content, n.Content[i:i+width]...)
		if w.failed[value] {
			c.Content[len(c.Content)-1] = w.withoutFailed(value)
		}
	}
	return &c
}

// decode decodes a node as a value of type t. It converts a panic to an error.
func decode(n *yaml.Node, t reflect.Type) (err error) {
	text, err := encode(n)
	if err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the parser of Alertmanager breaks on this, most often because a key is missing that another one needs (%v)", p)
		}
	}()
	return yamlv2.UnmarshalStrict(text, reflect.New(t).Interface())
}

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

var (
	parserPrefix = regexp.MustCompile(`(?m)^\s*(yaml: )?(unmarshal errors:)?\s*(line \d+: )?`)
	wrongKind    = regexp.MustCompile("^cannot unmarshal !!(\\w+)(?: `(?s:.*)`)? into ")
)

// kindNames translates the parser's YAML tags for error messages.
var kindNames = map[string]string{
	"str": "a text", "int": "a number", "float": "a number", "bool": "true or false",
	"map": "keys with values", "seq": "a list", "null": "nothing", "timestamp": "a date",
}

// explain rewrites a parser's error for the author of the file.
func explain(err error, p place) string {
	text := strings.TrimSpace(parserPrefix.ReplaceAllString(err.Error(), ""))
	if m := wrongKind.FindStringSubmatch(text); m != nil {
		text = "this may not be " + cmp.Or(kindNames[m[1]], "what it is")
		if p.typ != nil {
			text = fmt.Sprintf("needs %s, not %s", describeType(p.typ), cmp.Or(kindNames[m[1]], "this"))
		}
		return withKey(p.key, text)
	}
	if p.typ != nil && deref(p.typ).Name() == "Duration" {
		text += "; write " + describeType(p.typ)
	}
	return withKey(p.key, text)
}

func withKey(key, text string) string {
	if key == "" {
		return text
	}
	return key + ": " + text
}
