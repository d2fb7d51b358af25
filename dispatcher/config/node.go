package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/notify/email"
	"gopkg.in/yaml.v3"
)

// isNull reports whether a node is a null, written or left out.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// indexOf is where a key stands in a mapping's content, or -1.
func indexOf(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// lookup is the value of a key, or nil; n may be nil or no mapping at all.
func lookup(n *yaml.Node, key string) *yaml.Node {
	_, value := pair(n, key)
	return value
}

// pair is a key and its value, or nil and nil.
func pair(n *yaml.Node, key string) (k, v *yaml.Node) {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil, nil
	}
	if i := indexOf(n, key); i >= 0 {
		return n.Content[i], n.Content[i+1]
	}
	return nil, nil
}

// elements are the elements of a list; none for anything else.
func elements(n *yaml.Node) []*yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode {
		return nil
	}
	return n.Content
}

// setValue sets a key of a mapping.
func setValue(mapping, key, value *yaml.Node) {
	if i := indexOf(mapping, key.Value); i >= 0 {
		mapping.Content[i], mapping.Content[i+1] = key, value
		return
	}
	mapping.Content = append(mapping.Content, key, value)
}

// without is a mapping or list without the child at i: for a mapping the place
// of the key.
func without(n *yaml.Node, i int) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	c := *n
	c.Content = append(append([]*yaml.Node{}, n.Content[:i]...), n.Content[i+width:]...)
	return &c
}

// text makes a scalar that stands where at does.
func textNode(at *yaml.Node, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: value, Line: at.Line, Column: at.Column}
}

// mappingNode makes a mapping that stands where at does.
func mappingNode(at *yaml.Node, pairs ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: pairs, Line: at.Line, Column: at.Column}
}

// listNode makes a list that stands where at does.
func listNode(at *yaml.Node, items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Content: items, Line: at.Line, Column: at.Column}
}

// encode writes a tree as YAML that both generations of the parser read alike:
// plain scalars stay plain, because what they mean is Alertmanager's parser's to
// say, and texts of several lines are quoted, because the rules for blocks are
// where the two differ.
func encode(n *yaml.Node) ([]byte, error) {
	b, err := yaml.Marshal(quoted(n))
	if err != nil {
		return nil, fmt.Errorf("write YAML: %w", err)
	}
	return b, nil
}

func quoted(n *yaml.Node) *yaml.Node {
	c := *n
	if c.Kind == yaml.ScalarNode && (strings.ContainsAny(c.Value, "\n\r\t") || c.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0) {
		c.Style = c.Style&yaml.TaggedStyle | yaml.DoubleQuotedStyle
	}
	c.Style &^= yaml.FlowStyle
	c.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		c.Content[i] = quoted(child)
	}
	if len(c.Content) == 0 && c.Kind != yaml.ScalarNode {
		c.Style |= yaml.FlowStyle
	}
	return &c
}

// sortedKeys are the places of a mapping's keys in its content, in the order of
// the keys.
func sortedKeys(mapping *yaml.Node) []int {
	var at []int
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		at = append(at, i)
	}
	slices.SortStableFunc(at, func(a, b int) int { return strings.Compare(mapping.Content[a].Value, mapping.Content[b].Value) })
	return at
}

// size counts the nodes of a tree.
func size(n *yaml.Node) int {
	count := 1
	for _, c := range n.Content {
		count += size(c)
	}
	return count
}

// receiverNode is the receiver of a name, or the root if there is none.
func receiverNode(root *yaml.Node, receiver string) *yaml.Node {
	for _, r := range elements(lookup(root, "receivers")) {
		if name := lookup(r, "name"); name != nil && name.Value == receiver {
			return r
		}
	}
	return root
}

// entry is the place of an entry of the list under a key, or else n.
func entry(n *yaml.Node, key string, i int) *yaml.Node {
	if list := elements(lookup(n, key)); i < len(list) {
		return list[i]
	}
	return n
}

// The types that the tree of known keys is read off.
var (
	configType   = reflect.TypeFor[amconfig.Config]()
	receiverType = reflect.TypeFor[amconfig.Receiver]()
	routeType    = reflect.TypeFor[amconfig.Route]()
	mailType     = reflect.TypeFor[email.EmailConfig]()
	matchersType = reflect.TypeFor[amcommon.Matchers]()
	regexpType   = reflect.TypeFor[amcommon.Regexp]()
	inhibitType  = reflect.TypeFor[amcommon.InhibitRule]()
)

// unmarshaler is what types implement that read their YAML themselves.
type unmarshaler interface {
	UnmarshalYAML(unmarshal func(any) error) error
}

var unmarshalerType = reflect.TypeFor[unmarshaler]()

// readsItself reports whether values of a type read their YAML themselves.
func readsItself(t reflect.Type) bool {
	return t.Implements(unmarshalerType) || reflect.PointerTo(t).Implements(unmarshalerType)
}

// base is t without its pointers.
func base(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// shape is how a struct type is written: its keys with their types, and the type
// of values under any other key, or nil if there may be none.
type shape struct {
	keys map[string]reflect.Type
	rest reflect.Type
}

// shapeOf is nil if a type shows no keys and so cannot be looked into.
func shapeOf(t reflect.Type) *shape {
	if t.Kind() != reflect.Struct {
		return nil
	}
	s := &shape{keys: make(map[string]reflect.Type)}
	for i := range t.NumField() {
		f := t.Field(i)
		tag, tagged := f.Tag.Lookup("yaml")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case !f.IsExported() || !tagged || name == "-":
		case strings.Contains(options, "inline"):
			s.inline(base(f.Type))
		case name == "":
			s.keys[strings.ToLower(f.Name)] = f.Type
		default:
			s.keys[name] = f.Type
		}
	}
	if len(s.keys) == 0 && s.rest == nil {
		return nil
	}
	return s
}

// inline takes in the keys of a type whose values are written without a key of
// their own.
func (s *shape) inline(t reflect.Type) {
	if t.Kind() == reflect.Map {
		s.rest = t.Elem()
		return
	}
	if inner := shapeOf(t); inner != nil {
		maps.Copy(s.keys, inner.keys)
		if inner.rest != nil {
			s.rest = inner.rest
		}
	}
}

// typeOf is the type of what is written under a key, or nil if the key is not
// known.
func (s *shape) typeOf(key string) reflect.Type {
	if t, ok := s.keys[key]; ok {
		return t
	}
	return s.rest
}

// isSecret reports whether upstream masks values of a type: it calls all such
// types Secret, SecretURL or SecretTemplateURL.
func isSecret(t reflect.Type) bool { return strings.HasPrefix(base(t).Name(), "Secret") }

// isSecretURL reports whether a type is an address that is secret, such as that
// of a webhook.
func isSecretURL(t reflect.Type) bool { return isSecret(t) && base(t).Name() != "Secret" }

// isTransport reports whether a type says how to connect, not what to send:
// those of the HTTP and TLS settings and of AWS's signatures.
func isTransport(t reflect.Type) bool {
	path := base(t).PkgPath()
	return strings.HasSuffix(path, "prometheus/common/config") || strings.HasSuffix(path, "prometheus/sigv4")
}

// integrationKey is the type of integration that a receiver's key lists.
func integrationKey(key string) (name string, ok bool) { return strings.CutSuffix(key, "_configs") }

// wanted says in plain words what a type is written as.
func wanted(t reflect.Type) string {
	t = base(t)
	switch {
	case t.Name() == "Duration" && t.PkgPath() != "":
		return "a duration such as 30s, 5m or 4h"
	case isSecretURL(t) || t.Name() == "URL":
		return "a URL such as https://example.com/path"
	case t.Name() == "HostPort":
		return "an address such as mail.example.com:587"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a whole number"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.String:
		return "a text"
	case reflect.Slice, reflect.Array:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "keys with values"
	default:
		return "something else"
	}
}
