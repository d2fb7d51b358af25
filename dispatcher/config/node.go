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

// isNull reports whether n is an explicit or implicit null.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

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

// without returns a copy of a list without element i, or of a mapping without the pair whose key is
// at index i.
func without(n *yaml.Node, i int) *yaml.Node {
	width := 1
	if n.Kind == yaml.MappingNode {
		width = 2
	}
	c := *n
	c.Content = append(append([]*yaml.Node{}, n.Content[:i]...), n.Content[i+width:]...)
	return &c
}

// textNode returns a string scalar with the position of at.
func textNode(at *yaml.Node, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: value, Line: at.Line, Column: at.Column}
}

// mappingNode returns a mapping with the position of at.
func mappingNode(at *yaml.Node, pairs ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: pairs, Line: at.Line, Column: at.Column}
}

// listNode returns a list with the position of at.
func listNode(at *yaml.Node, items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Content: items, Line: at.Line, Column: at.Column}
}

// encode returns YAML that yaml.v2 and yaml.v3 parse identically. Plain scalars stay plain, so that
// Alertmanager's parser decides their type. Multi-line strings are quoted, because the two parsers
// differ on block scalars.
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

// sortedKeys returns the indexes of the keys in mapping.Content, sorted by key.
func sortedKeys(mapping *yaml.Node) []int {
	var at []int
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		at = append(at, i)
	}
	slices.SortStableFunc(at, func(a, b int) int { return strings.Compare(mapping.Content[a].Value, mapping.Content[b].Value) })
	return at
}

// countNodes returns the number of nodes in a tree.
func countNodes(n *yaml.Node) int {
	count := 1
	for _, c := range n.Content {
		count += countNodes(c)
	}
	return count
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

// Alertmanager's types, from which the known keys are derived.
var (
	configType   = reflect.TypeFor[amconfig.Config]()
	receiverType = reflect.TypeFor[amconfig.Receiver]()
	routeType    = reflect.TypeFor[amconfig.Route]()
	mailType     = reflect.TypeFor[email.EmailConfig]()
	matchersType = reflect.TypeFor[amcommon.Matchers]()
	regexpType   = reflect.TypeFor[amcommon.Regexp]()
	inhibitType  = reflect.TypeFor[amcommon.InhibitRule]()
)

// unmarshaler is the interface of types with custom YAML decoding.
type unmarshaler interface {
	UnmarshalYAML(unmarshal func(any) error) error
}

var unmarshalerType = reflect.TypeFor[unmarshaler]()

// hasUnmarshaler reports whether t has custom YAML decoding.
func hasUnmarshaler(t reflect.Type) bool {
	return t.Implements(unmarshalerType) || reflect.PointerTo(t).Implements(unmarshalerType)
}

// deref returns t without any pointer indirections.
func deref(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// schema describes the YAML form of a struct type. rest is the type of the values of all other
// keys, or nil if other keys are not allowed.
type schema struct {
	keys map[string]reflect.Type
	rest reflect.Type
}

// schemaOf returns the schema of t, or nil if t has no YAML keys.
func schemaOf(t reflect.Type) *schema {
	if t.Kind() != reflect.Struct {
		return nil
	}
	s := &schema{keys: make(map[string]reflect.Type)}
	for i := range t.NumField() {
		f := t.Field(i)
		tag, tagged := f.Tag.Lookup("yaml")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case !f.IsExported() || !tagged || name == "-":
		case strings.Contains(options, "inline"):
			s.inline(deref(f.Type))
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

// inline adds the keys of an inlined type.
func (s *schema) inline(t reflect.Type) {
	if t.Kind() == reflect.Map {
		s.rest = t.Elem()
		return
	}
	if inner := schemaOf(t); inner != nil {
		maps.Copy(s.keys, inner.keys)
		if inner.rest != nil {
			s.rest = inner.rest
		}
	}
}

// typeOf returns the type of the value for key, or nil if the key is unknown.
func (s *schema) typeOf(key string) reflect.Type {
	if t, ok := s.keys[key]; ok {
		return t
	}
	return s.rest
}

// isSecret reports whether Alertmanager masks values of type t. Such types are all named Secret,
// SecretURL or SecretTemplateURL.
func isSecret(t reflect.Type) bool { return strings.HasPrefix(deref(t).Name(), "Secret") }

// isSecretURL reports whether t is a secret URL, such as that of a webhook.
func isSecretURL(t reflect.Type) bool { return isSecret(t) && deref(t).Name() != "Secret" }

// isTransport reports whether t configures the connection rather than the message: HTTP, TLS or AWS
// signatures.
func isTransport(t reflect.Type) bool {
	path := deref(t).PkgPath()
	return strings.HasSuffix(path, "prometheus/common/config") || strings.HasSuffix(path, "prometheus/sigv4")
}

// integrationKey returns the integration type for a receiver key such as webhook_configs.
func integrationKey(key string) (name string, ok bool) { return strings.CutSuffix(key, "_configs") }

// describeType describes the values of t for an error message.
func describeType(t reflect.Type) string {
	t = deref(t)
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
