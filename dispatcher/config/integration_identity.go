package config

import (
	"crypto/sha256"
	"encoding/hex"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/catalog"
)

// identities names the integrations of one receiver, so that the ledger recognizes them across
// configuration changes.
//
// An identity is the type and a hash of the entry's destination keys. Defaults and global settings
// are excluded, because they can change with Alertmanager's version. Integrations with the same
// destination also get a hash of their selectors, and a sequence number if their selectors are
// equal too. Most selectors are credentials: if they always counted, rotating one would repeat notifications.
type identities []typeIdentities

// typeIdentities holds the identities of the integrations of one type, in their order.
type typeIdentities struct {
	name string
	list []string
}

// These are the numbers of hex digits that an identity takes from the destination hash and from the
// selector hash. They suffice to test a guess at a secret, so views show notify.PublicName instead.
const (
	identityDigits = 10
	selectorDigits = 4
)

// newIdentities names the integrations of a receiver.
func newIdentities(receiver *yaml.Node) identities {
	var ids identities
	receiverSchema := schemaOf(receiverType)
	for i := 0; i+1 < len(receiver.Content); i += 2 {
		list := receiver.Content[i].Value
		name, ok := integrationKey(list)
		if typ := receiverSchema.typeOf(list); ok && typ != nil {
			ids = append(ids, typeIdentities{name, identify(name, elements(receiver.Content[i+1]), typ.Elem())})
		}
	}
	return ids
}

// lookup returns the identity of the integration with the given type and index.
func (ids identities) lookup(name string, index int) string {
	for _, t := range ids {
		if t.name == name && index < len(t.list) {
			return t.list[index]
		}
	}
	return ""
}

// identify returns the identities of a receiver's integrations of the named type.
func identify(name string, entries []*yaml.Node, typ reflect.Type) (list []string) {
	t := catalog.Lookup(name)
	bases := make([]string, len(entries))
	count := make(map[string]int)
	for i, e := range entries {
		bases[i] = name + "/" + digest(e, typ, t.Destination)[:identityDigits]
		count[bases[i]]++
	}
	occurrences := make(map[string]int)
	for i, e := range entries {
		id := bases[i]
		if count[id] > 1 && t.Selectors != nil {
			id += "-" + digest(e, typ, t.Selectors)[:selectorDigits]
		}
		occurrences[id]++
		if occurrences[id] > 1 {
			id += "#" + strconv.Itoa(occurrences[id])
		}
		list = append(list, id)
	}
	return list
}

// SameDestination reports whether two identities have the same type and destination. It ignores
// their suffixes, because a suffix changes when the receiver gains or loses another integration
// with the same destination.
func SameDestination(a, b string) bool {
	destination := func(identity string) string {
		if i := strings.IndexAny(identity, "-#"); i >= 0 {
			return identity[:i]
		}
		return identity
	}
	return destination(a) == destination(b)
}

// digest returns a hash of an entry's values for the given keys.
func digest(n *yaml.Node, typ reflect.Type, keys []string) string {
	part := &yaml.Node{Kind: yaml.MappingNode}
	for i := 0; i+1 < len(n.Content); i += 2 {
		value := n.Content[i+1]
		isEmpty := isNull(value) || value.Kind == yaml.ScalarNode && value.Value == ""
		if slices.Contains(keys, n.Content[i].Value) && !isEmpty {
			part.Content = append(part.Content, n.Content[i], value)
		}
	}
	var b strings.Builder
	writeCanonical(&b, part, typ)
	sum := sha256.Sum256([]byte(b.String()))
	return hex.EncodeToString(sum[:])
}

// writeCanonical writes n in a form that is independent of key order and quoting.
func writeCanonical(b *strings.Builder, n *yaml.Node, typ reflect.Type) {
	switch n.Kind {
	case yaml.MappingNode:
		writeMapping(b, n, typ)
	case yaml.SequenceNode:
		elem := typ
		if deref(typ).Kind() == reflect.Slice {
			elem = deref(typ).Elem()
		}
		b.WriteByte('[')
		for _, e := range n.Content {
			writeCanonical(b, e, elem)
			b.WriteByte(',')
		}
		b.WriteByte(']')
	default:
		value := n.Value
		if deref(typ).Kind() == reflect.Bool {
			value = strconv.FormatBool(parseBool(n))
		}
		if isSecretURL(typ) {
			sum := sha256.Sum256([]byte(value))
			value = hex.EncodeToString(sum[:])
		}
		b.WriteString(strconv.Quote(value))
	}
}

func writeMapping(b *strings.Builder, n *yaml.Node, typ reflect.Type) {
	t := deref(typ)
	s := schemaOf(t)
	b.WriteByte('{')
	for _, i := range sortedKeys(n) {
		key, value := n.Content[i], n.Content[i+1]
		inner := t
		switch {
		case s != nil:
			inner = s.typeOf(key.Value)
		case t.Kind() == reflect.Map:
			inner = t.Elem()
		}
		if inner == nil {
			continue
		}
		b.WriteString(strconv.Quote(key.Value))
		b.WriteByte(':')
		writeCanonical(b, value, inner)
		b.WriteByte(',')
	}
	b.WriteByte('}')
}
