package config

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/match"
)

// walker checks a document against the Go types that it is decoded into.
type walker struct {
	ctx context.Context
	doc *document
	// locatesErrors makes the walker decode each part of the document on its own, to find all errors
	// and their positions. That costs several times as much as decoding the whole document.
	locatesErrors bool
	// gaveUp is set once the walker has stopped early; see the stopped method.
	gaveUp bool
	// work is the total cost of the regular expressions so far. maxWork is its limit, or zero for
	// none.
	work, maxWork match.Work
	problems      Problems
	// costs caches the work of texts, because many routes repeat an expression.
	costs map[costKey]match.Work
	// failed is the set of nodes with a problem at or below them. discarded is the subset that
	// needs no further checks. A discarded node is left out when its parent is decoded.
	failed, discarded map[*yaml.Node]bool
	// secrets are the document's secret values, which are removed from the messages of all
	// problems. redact does that.
	secrets []secret
	redact  func(string) string
	// templates are the values that contain a template. placeholders are the values that refer to
	// an environment variable. masked are the secrets whose value is secretMark.
	templates, placeholders, masked []position
	// removedKeys are the keys for which isRemovedKey holds.
	removedKeys []*yaml.Node
	// forbiddenReason, if set, is called for each known key. It returns the reason why the key at p
	// is forbidden, or "" if it is allowed.
	forbiddenReason func(parent, p position) string
	// decodeAs maps a type to a substitute. Values of the type are checked as if they had the
	// substitute type.
	decodeAs map[reflect.Type]reflect.Type
}

// position is a node in the walk, together with its type and context.
type position struct {
	node *yaml.Node
	typ  reflect.Type
	// key is the node's key, or "" for a list element.
	key string
	// templated is set if strings at and below this node are templates.
	templated bool
	// receiver is the enclosing receiver, or nil.
	receiver *yaml.Node
	// hasFileKey is set if the value can also be given in a file, with the key's _file variant.
	hasFileKey bool
}

func newWalker(ctx context.Context, d *document) *walker {
	return &walker{
		ctx: ctx, doc: d, locatesErrors: true, redact: newRedactor(nil),
		costs: make(map[costKey]match.Work), failed: make(map[*yaml.Node]bool), discarded: make(map[*yaml.Node]bool),
	}
}

// discard marks a node as invalid and excludes it from further checks.
func (w *walker) discard(n *yaml.Node) { w.failed[n], w.discarded[n] = true, true }

// report records a problem at a node.
func (w *walker) report(at *yaml.Node, format string, args ...any) {
	if !w.gaveUp {
		w.problems = append(w.problems, w.doc.problem(at, fmt.Sprintf(format, args...)))
	}
}

// visit checks the subtree at p.
func (w *walker) visit(p position) {
	if substitute, ok := w.decodeAs[p.typ]; ok {
		p.typ = substitute
	}
	if p.node == w.doc.root {
		w.findSecrets(p.typ)
	}
	w.checkMaskedValue(p)
	w.warnRetiredConnector(p)
	if isNull(p.node) || !w.stopped() && w.checkRegexpCost(p) {
		return
	}
	if deref(p.typ) == receiverType {
		p.receiver = p.node
	}
	before := len(w.problems)
	if w.descends(p) {
		if p.node.Kind == yaml.MappingNode {
			w.mapping(p)
		} else {
			w.list(p)
		}
	}
	w.scalar(p)
	if !w.stopped() {
		w.warnTypos(p)
	}
	// Let Alertmanager's parser decode the node, without any parts that are already known to be
	// invalid.
	if w.locatesErrors && w.decodesSeparately(p) && !w.stopped() {
		w.checkDecode(p, len(w.problems) != before)
	}
	if len(w.problems) > before {
		w.failed[p.node] = true
		w.discarded[p.node] = w.decodesSeparately(p)
	}
}

// descends reports whether the walker visits the children of p. The walker skips the children of a
// list that has its own unmarshaler, because their YAML form does not match their Go type.
func (w *walker) descends(p position) bool {
	t := deref(p.typ)
	switch {
	case t.Kind() == reflect.Interface:
		return p.node.Kind != yaml.ScalarNode
	case p.node.Kind == yaml.MappingNode:
		return t.Kind() == reflect.Map || schemaOf(t) != nil
	case p.node.Kind == yaml.SequenceNode:
		return t.Kind() == reflect.Slice && !hasUnmarshaler(p.typ)
	default:
		return false
	}
}

// decodesSeparately reports whether the node at p is decoded on its own. That applies to nodes that
// the walker does not descend into, and to types with their own unmarshaler. The root is decoded
// last, by parseWhole.
func (w *walker) decodesSeparately(p position) bool {
	if p.typ == configType || deref(p.typ).Kind() == reflect.Interface {
		return false
	}
	return hasUnmarshaler(p.typ) || !w.descends(p)
}

func (w *walker) mapping(p position) {
	w.checkDuplicateKeys(p.node)
	t := deref(p.typ)
	s := schemaOf(t)
	for i := 0; i+1 < len(p.node.Content); i += 2 {
		key, value := p.node.Content[i], p.node.Content[i+1]
		inner := position{node: value, key: key.Value, typ: t, templated: p.templated, receiver: p.receiver}
		switch {
		case s != nil:
			inner.typ = s.typeOf(key.Value)
			if inner.typ == nil {
				w.reportUnknownKey(key, p.typ)
				continue
			}
			if w.forbidden(key, p, inner) {
				continue
			}
			inner.templated = templatedBelow(p, key.Value, inner.typ)
			inner.hasFileKey = s.keys[key.Value+"_file"] != nil
		case t.Kind() == reflect.Map:
			inner.typ = t.Elem()
		}
		w.visit(inner)
	}
}

func (w *walker) forbidden(key *yaml.Node, parent, p position) bool {
	if w.forbiddenReason == nil {
		return false
	}
	reason := w.forbiddenReason(parent, p)
	if reason != "" {
		w.report(key, "%s", reason)
		w.discard(key)
	}
	return reason != ""
}

// templatedBelow reports whether the strings under key are templates.
func templatedBelow(p position, key string, typ reflect.Type) bool {
	switch {
	case deref(p.typ) == receiverType:
		_, ok := integrationKey(key)
		return ok
	case deref(p.typ) == routeType:
		return key == "labels"
	default:
		return p.templated && !isTransport(typ) && !strings.HasSuffix(key, "_file")
	}
}

// isRemovedKey reports whether a key of tocsin.yml is one that a stored version may have, although it
// has no effect. Such a key is a defect. As an unknown key, it would keep the version from loading,
// and an upgraded cluster would notify no one.
func isRemovedKey(parent reflect.Type, key string) bool {
	switch parent {
	case reflect.TypeFor[Access]():
		return key == "loopback"
	case reflect.TypeFor[Policy]():
		return key == "acks_from"
	default:
		return false
	}
}

func (w *walker) reportUnknownKey(key *yaml.Node, typ reflect.Type) {
	if w.stopped() {
		return
	}
	if isRemovedKey(deref(typ), key.Value) {
		w.removedKeys = append(w.removedKeys, key)
		w.discard(key)
		return
	}
	known := slices.Collect(maps.Keys(schemaOf(deref(typ)).keys))
	advice := DidYouMean(key.Value, append(known, extraKeys(typ)...))
	switch hasKey := func(t reflect.Type) bool { return schemaOf(t).typeOf(key.Value) != nil }; {
	case typ == configType && hasKey(extensionsType), deref(typ) == receiverType && hasKey(reflect.TypeFor[Policy]()):
		advice = "; it belongs in " + ExtensionsFile
	case typ == extensionsType && hasKey(configType):
		advice = "; it belongs in " + MainFile
	case advice == "" && deref(typ).PkgPath() == extensionsType.PkgPath():
		slices.Sort(known)
		advice = "; the keys here are " + strings.Join(known, ", ")
	}
	// Without a space after the colon, the value is part of the key, and it may be a secret.
	name, _, hasValue := strings.Cut(key.Value, ":")
	if hasValue {
		name += ":…"
		advice = "; add a space after the colon"
	}
	w.report(key, UnknownKeyPrefix+"%s%s", name, advice)
	w.discard(key)
}

// UnknownKeyPrefix begins the message for an unknown key. Nodes of other releases read it, so it must not change.
const UnknownKeyPrefix = "unknown key "

// checkDuplicateKeys reports keys that occur more than once in a mapping.
func (w *walker) checkDuplicateKeys(n *yaml.Node) {
	first := make(map[string]*yaml.Node)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if w.doc.merged[key] {
			continue
		}
		if before := first[key.Value]; before != nil {
			w.report(key, "key %s already appears in line %d; keep one of the two", key.Value, before.Line)
			w.discard(key)
			continue
		}
		first[key.Value] = key
	}
}

func (w *walker) list(p position) {
	t := deref(p.typ)
	elem := t
	if t.Kind() == reflect.Slice {
		elem = t.Elem()
	}
	for _, n := range p.node.Content {
		if isNull(n) && deref(elem).Kind() == reflect.Struct && deref(elem) != inhibitType {
			w.reportEmptyEntry(n, p.key, elem)
			continue
		}
		w.visit(position{node: n, typ: elem, templated: p.templated, receiver: p.receiver})
	}
}

// reportEmptyEntry reports an empty entry of the list under key. Alertmanager ignores an entry of its
// main file that is not a pointer, so that is only a warning.
func (w *walker) reportEmptyEntry(n *yaml.Node, key string, typ reflect.Type) {
	message := fmt.Sprintf("this entry of %s is empty; fill it in or remove it", cmp.Or(key, "the list"))
	inMainFile := w.forbiddenReason == nil && w.decodeAs == nil
	if inMainFile && typ.Kind() == reflect.Struct {
		w.doc.warn(n, message)
		return
	}
	w.report(n, "%s", message)
	w.discard(n)
}

// scalar warns of an unknown tag, and collects templates and placeholders for later checks.
func (w *walker) scalar(p position) {
	if p.node.Kind != yaml.ScalarNode {
		return
	}
	if hasUnknownTag(p.node) {
		const message = "a string that begins with ! needs quotes; without them, it is empty or lacks its first word"
		w.doc.warn(p.node, withKey(p.key, message))
	}
	if !strings.Contains(p.node.Value, "{{") && placeholder.MatchString(p.node.Value) {
		w.placeholders = append(w.placeholders, p)
	}
	t := deref(p.typ)
	templatableString := t.Kind() == reflect.String && (!isSecret(t) || isSecretURL(t))
	text := templatableString || t.Kind() == reflect.Interface
	if p.templated && text && strings.Contains(p.node.Value, "{{") {
		w.templates = append(w.templates, p)
	}
}
