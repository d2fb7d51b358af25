package config

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/pkg/labels"
	yamlv2 "go.yaml.in/yaml/v2"
	"gopkg.in/yaml.v3"
)

// checkDecode decodes a node with Alertmanager's parser. If that fails, it reports the error at the
// smallest part of the node that causes it.
//
// If skipFailed is set, the children that already have a problem are left out. Leaving them out can
// itself cause errors about missing keys. In this mode, an error is therefore reported only if it
// can be traced to one child.
func (w *walker) checkDecode(p position, skipFailed bool) {
	n := withoutNestedLists(p)
	if skipFailed {
		n = w.withoutFailed(n)
	}
	try := func(n *yaml.Node) error { return decode(n, p.typ) }
	err := try(n)
	if err == nil || !w.descends(p) && w.checkEntries(n, p, try) {
		return
	}
	at := findCulprit(w.ctx, n, try)
	if at == n && skipFailed {
		return
	}
	w.reportDecodeError(at, err, p)
}

// reportDecodeError reports the parser's error at the node that caused it. For a common mistake, it
// replaces the parser's text with advice.
func (w *walker) reportDecodeError(culprit *yaml.Node, err error, p position) {
	text := explain(err, p)
	if better := advice(culprit, text, p); better != "" {
		text = withKey(p.key, better)
	}
	w.report(culprit, "%s", text)
}

// checkEntries decodes each entry of a list separately, and reports whether that found a problem.
func (w *walker) checkEntries(n *yaml.Node, p position, try func(*yaml.Node) error) bool {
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

// withoutNestedLists returns the node at p, minus any list whose entries have their own
// unmarshaler. Examples are a route's child routes and a receiver's integrations. The entries are
// checked separately. If they were left in, each would be decoded again for every one of its
// ancestors.
func withoutNestedLists(p position) *yaml.Node {
	s := schemaOf(deref(p.typ))
	if s == nil || p.node.Kind != yaml.MappingNode {
		return p.node
	}
	c := *p.node
	c.Content = nil
	for i := 0; i+1 < len(p.node.Content); i += 2 {
		t := s.typeOf(p.node.Content[i].Value)
		isList := t != nil && t.Kind() == reflect.Slice
		if isList && hasUnmarshaler(t.Elem()) && deref(t.Elem()).Kind() == reflect.Struct {
			continue
		}
		c.Content = append(c.Content, p.node.Content[i:i+2]...)
	}
	return &c
}

// withoutFailed returns a copy of n without the parts for which a problem has already been
// reported.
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
			err = parserPanicError(p)
		}
	}()
	return yamlv2.UnmarshalStrict(text, reflect.New(t).Interface())
}

// parserPanicError returns the error for a panic of Alertmanager's parser.
func parserPanicError(recovered any) error {
	return fmt.Errorf("this crashed Alertmanager's parser, probably because a required key is missing (%v)", recovered)
}

var (
	parserPrefix = regexp.MustCompile(`(?m)^\s*(yaml: )?(unmarshal errors:)?\s*(line \d+: )?`)
	// wrongKind matches "cannot unmarshal !!str `abc` into ". The tag may also be an unquoted !password.
	wrongKind = regexp.MustCompile("^cannot unmarshal !!?(\\S+)(?: `(?s:.*)`)? into ")
	// invalidURL matches an error of the URL parser, and captures its cause without the quoted parts. An
	// example is: parse "https://ann:pass": invalid port ":pass" after host.
	invalidURL = regexp.MustCompile(`parse "(?:\\.|[^"])*": ([^"]*[^" ]).*`)
)

// kindNames translates the parser's YAML tags for error messages.
var kindNames = map[string]string{
	"str": "a string", "int": "a number", "float": "a number", "bool": "true or false",
	"map": "a mapping", "seq": "a list", "null": "null", "timestamp": "a date",
}

// explain rewrites a parser's error for the author of the file.
func explain(err error, p position) string {
	text := strings.TrimSpace(parserPrefix.ReplaceAllString(err.Error(), ""))
	if m := wrongKind.FindStringSubmatch(text); m != nil {
		text = "this must not be " + cmp.Or(kindNames[m[1]], "a value of this type")
		if p.typ != nil {
			text = fmt.Sprintf("must be %s, not %s", describeType(p.typ), cmp.Or(kindNames[m[1]], "a value of this type"))
		}
		return withKey(p.key, text)
	}
	text = invalidURL.ReplaceAllString(text, "$1; if the URL has a password, percent-encode it")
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

var boolType = reflect.TypeFor[bool]()

// parseBool returns the value of a scalar as Alertmanager's parser reads it. That parser accepts
// more spellings of true than yaml.v3.
func parseBool(n *yaml.Node) bool {
	text, err := encode(n)
	if err != nil {
		return false
	}
	var b bool
	return yamlv2.Unmarshal(text, &b) == nil && b
}

// checkIntegrations runs Alertmanager's parser on the global settings alone, and then on each
// integration combined with the global settings. The parser stops at its first error, so parsing
// one integration at a time is the way to find the problems in all of them. Parts that already have
// a problem are skipped.
func (w *walker) checkIntegrations(isTeam bool) {
	key, global := pair(w.doc.root, "global")
	if global != nil {
		if w.failed[global] {
			return
		}
		if err := parseIntegration(global, "", nil); err != nil {
			at := findCulprit(w.ctx, global, func(n *yaml.Node) error { return parseIntegration(n, "", nil) })
			if at == global {
				at = key
			}
			w.report(at, "%s", explain(err, position{}))
			w.discard(global)
			return
		}
	}
	w.eachIntegration(func(list string, entry *yaml.Node) {
		if w.failed[entry] || isNull(entry) {
			return
		}
		err := parseIntegration(global, list, entry)
		if err == nil {
			return
		}
		at := findCulprit(w.ctx, entry, func(n *yaml.Node) error { return parseIntegration(global, list, n) })
		text := explain(err, position{})
		if isTeam && lacksGlobalDefault.MatchString(text) {
			text += "; a team's file doesn't inherit the main file's global section, so set it in this integration"
		}
		w.report(at, "%s", text)
		w.discard(entry)
	})
}

// eachIntegration visits every integration of every receiver.
func (w *walker) eachIntegration(visit func(list string, entry *yaml.Node)) {
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		if r.Kind != yaml.MappingNode {
			continue
		}
		for i := 0; i+1 < len(r.Content); i += 2 {
			if _, ok := integrationKey(r.Content[i].Value); !ok || w.failed[r.Content[i]] {
				continue
			}
			for _, entry := range elements(r.Content[i+1]) {
				visit(r.Content[i].Value, entry)
			}
		}
	}
}

// parseIntegration parses a minimal configuration with the given global settings and one
// integration. Either may be nil.
func parseIntegration(global *yaml.Node, list string, entry *yaml.Node) error {
	at := &yaml.Node{Line: 1, Column: 1}
	key := func(k string) *yaml.Node { return textNode(at, k) }
	receiver := mappingNode(at, key("name"), key("r"))
	if entry != nil {
		receiver.Content = append(receiver.Content, key(list), listNode(at, entry))
	}
	doc := mappingNode(at,
		key("route"), mappingNode(at, key("receiver"), key("r")),
		key("receivers"), listNode(at, receiver))
	if global != nil {
		doc.Content = append(doc.Content, key("global"), global)
	}
	text, err := encode(doc)
	if err != nil {
		return err
	}
	_, err = parseUpstream(text)
	return err
}

// parseUpstream calls Alertmanager's parser. That parser panics on some invalid input, so
// parseUpstream converts panics to errors.
func parseUpstream(text []byte) (c *amconfig.Config, err error) {
	defer func() {
		if p := recover(); p != nil {
			c, err = nil, parserPanicError(p)
		}
	}()
	c, err = amconfig.Load(string(text))
	if err == nil && c.Global.HTTPConfig == nil {
		restoreDefaultHTTPConfig(c)
	}
	return c, err
}

// parseWhole runs Alertmanager's parser on the whole file, to catch any error that the earlier
// checks missed. It returns nil for an error. With locatesErrors, it reports the error at the smallest
// node that causes it, or else at the start of the file.
func (w *walker) parseWhole() *amconfig.Config {
	cfg, err := parseUpstream(w.doc.text)
	if err == nil {
		w.checkReservedLabels(cfg.Route, cmp.Or(lookup(w.doc.root, "route"), w.doc.root))
		if len(w.problems) > 0 {
			return nil
		}
		shareMatchers(cfg.Route, make(map[matcherKey]*labels.Matcher))
		return cfg
	}
	if !w.locatesErrors {
		return nil
	}
	at := findCulprit(w.ctx, w.doc.root, func(n *yaml.Node) error {
		text, err := encode(n)
		if err == nil {
			_, err = parseUpstream(text)
		}
		return err
	})
	w.report(at, "%s", explain(err, position{}))
	return nil
}
