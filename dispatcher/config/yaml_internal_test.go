package config

import (
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

func TestEncodeLargeLists(t *testing.T) {
	entries := strings.Repeat("{receiver: '*entries', group_by: [a, '- *entries'], routes: [{a: {b: []}}]},", 200)
	d, problems := newDocument(MainFile, []byte("route: {routes: [{routes: ["+entries+"], z: 1}, "+entries+"]}\nreceivers: ["+entries+"]"))
	if d == nil {
		t.Fatal(problems)
	}
	var inBlocks func(n *yaml.Node)
	inBlocks = func(n *yaml.Node) {
		n.Style &^= yaml.FlowStyle
		for _, child := range n.Content {
			inBlocks(child)
		}
	}
	inBlocks(d.root)
	want, _ := yaml.Marshal(d.root)
	if got, err := encode(d.root); err != nil || string(got) != string(want) {
		t.Errorf("encode() = %.500s, %v; want the library's text, %.500s", got, err, want)
	}
}
