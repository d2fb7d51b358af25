package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/matcher/compat"
	commoncfg "github.com/prometheus/common/config"
	prommodel "github.com/prometheus/common/model"
	yamlv2 "go.yaml.in/yaml/v2"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify"
)

var extensionsType = reflect.TypeFor[Extensions]()

// decodeAs makes durations and matchers in tocsin.yml use the same syntax as in the main file.
// Buttons are written as text.
var decodeAs = map[reflect.Type]reflect.Type{
	reflect.TypeFor[time.Duration]():   reflect.TypeFor[prommodel.Duration](),
	reflect.TypeFor[Matchers]():        matchersType,
	reflect.TypeFor[[]notify.Button](): reflect.TypeFor[[]string](),
}

// Limits for single values in tocsin.yml.
const (
	maxDuration   = 366 * 24 * time.Hour
	maxLabelBytes = 1024
)

// isBlank reports whether text has nothing but comments and white space.
func isBlank(text []byte) bool {
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var d yaml.Node
		if err := documents.Decode(&d); err != nil || len(d.Content) > 0 && !isNull(d.Content[0]) {
			return errors.Is(err, io.EOF)
		}
	}
}

func tooLarge(file string, size, limit int) Problem {
	return Problem{File: file, Message: fmt.Sprintf("the file has %d bytes; shorten it to at most %d", size, limit)}
}

// valueOf decodes a node. It returns the zero value if n is nil or invalid. It needs no error
// result, because the walker has already reported invalid nodes.
func valueOf[T any](n *yaml.Node) T {
	var value, zero T
	if n == nil {
		return zero
	}
	if text, err := encode(n); err != nil || yamlv2.Unmarshal(text, &value) != nil {
		return zero
	}
	return value
}

// optional returns the value for key, or nil if it is absent or invalid.
func (r *extensionsReader) optional(n *yaml.Node, key string) *yaml.Node {
	if value := lookup(n, key); value != nil && !isNull(value) && !r.w.discarded[value] {
		return value
	}
	return nil
}

// required is like the optional method, but reports a problem if the key is missing. If the mapping
// has an unknown key, it adds no second problem, because the unknown key is probably a misspelling
// of the required one.
func (r *extensionsReader) required(n *yaml.Node, key, example string) *yaml.Node {
	for i := 0; i < len(n.Content); i += 2 {
		if r.w.discarded[n.Content[i]] {
			return r.optional(n, key)
		}
	}
	if value := lookup(n, key); value == nil || isNull(value) {
		r.w.report(n, "%s is missing; add it, as in %s: %s", key, key, example)
	}
	return r.optional(n, key)
}

// items returns the valid entries of the list under key. If the list is longer than the limit, it
// reports a problem and returns nil.
func (r *extensionsReader) items(n *yaml.Node, key string, limit int) []*yaml.Node {
	list := elements(r.optional(n, key))
	if len(list) > limit {
		r.w.report(list[limit], "%s has %d entries; keep at most %d", key, len(list), limit)
		return nil
	}
	return slices.DeleteFunc(slices.Clone(list), func(e *yaml.Node) bool { return r.w.discarded[e] })
}

// pairs is like items, for a mapping.
func (r *extensionsReader) pairs(n *yaml.Node, key string, limit int) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(k, v *yaml.Node) bool) {
		m := r.optional(n, key)
		if m == nil {
			return
		}
		if len(m.Content) > 2*limit {
			r.w.report(m.Content[2*limit], "%s has %d entries; keep at most %d", key, len(m.Content)/2, limit)
			return
		}
		for i := 0; i+1 < len(m.Content); i += 2 {
			if k, v := m.Content[i], m.Content[i+1]; !r.w.discarded[k] && !r.w.discarded[v] && !yield(k, v) {
				return
			}
		}
	}
}

// checkUnique reports duplicate values. It skips nil nodes.
func (r *extensionsReader) checkUnique(texts []*yaml.Node) {
	lines := make(map[string]int)
	for _, n := range texts {
		if n == nil {
			continue
		}
		if line, ok := lines[n.Value]; ok {
			r.w.report(n, "%s already appears in line %d; keep one of the two", n.Value, line)
		}
		lines[n.Value] = n.Line
	}
}

// duration returns the duration at n, or defaultValue if n is nil.
func (r *extensionsReader) duration(n *yaml.Node, defaultValue time.Duration) time.Duration {
	if n == nil {
		return defaultValue
	}
	d := time.Duration(valueOf[prommodel.Duration](n))
	if d < time.Second || d > maxDuration {
		r.w.report(n, "write a duration from 1s to %s, not %s", prommodel.Duration(maxDuration), n.Value)
	}
	return d
}

// plainName matches names that are safe in a URL path, a file name and a command line.
var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// name returns the name of a heartbeat, partner or team. n may be nil.
func (r *extensionsReader) name(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if len(n.Value) > 63 || !plainName.MatchString(n.Value) {
		r.w.report(n, "write a name of at most 63 letters, digits, dots, - and _ that begins with a letter or a digit")
	}
	return n.Value
}

// requiredMatchers returns the matchers under key, of which there must be at least one.
func (r *extensionsReader) requiredMatchers(n *yaml.Node, key, example string) Matchers {
	at := r.required(n, key, example)
	list := valueOf[amcommon.Matchers](at)
	if at != nil && (len(list) == 0 || len(list) > maxLabels) {
		r.w.report(at, "%s: write 1 to %d matchers, as in %s", key, maxLabels, example)
	}
	return NewMatchers(list...)
}

func (r *extensionsReader) label(n *yaml.Node) string {
	if len(n.Value) > maxLabelBytes || !compat.IsValidLabelName(prommodel.LabelName(n.Value)) {
		r.w.report(n, "this is not a valid label name; write a name such as cluster")
	}
	return n.Value
}

// labels returns the mapping under the key "labels", or nil.
func (r *extensionsReader) labels(n *yaml.Node) map[string]string {
	var all map[string]string
	for name, value := range r.pairs(n, "labels", maxLabels) {
		if isNull(value) || value.Value == "" || len(value.Value) > maxLabelBytes {
			r.w.report(value, "give the label a value of 1 to %d bytes", maxLabelBytes)
		}
		if all == nil {
			all = make(map[string]string)
		}
		all[r.label(name)] = value.Value
	}
	return all
}

// urls returns the URLs under the key "to". They are displayed to users, so they must not contain
// secrets.
func (r *extensionsReader) urls(n *yaml.Node) []string {
	const example = "https://alerts.example.com:9093"
	if list := r.required(n, "to", "["+example+"]"); list != nil && len(list.Content) == 0 {
		r.w.report(list, "to is empty; add the address of each node, such as %s", example)
	}
	var all []string
	for _, e := range r.items(n, "to", maxAddresses) {
		address := strings.TrimRight(e.Value, "/")
		switch u, err := url.Parse(address); {
		case err != nil || !isHTTPURL(u):
			r.w.report(e, "write a URL such as %s", example)
		case u.User != nil || strings.ContainsAny(address, "?#"):
			r.w.report(e, "write the URL without a user, ? and #; credentials belong in http_config")
		case strings.HasSuffix(u.Path, "/api/v2/alerts"):
			r.w.report(e, "write the URL without /api/v2/alerts")
		case slices.Contains(all, address):
			r.w.report(e, "this URL is already in the list; keep one of the two")
		}
		all = append(all, address)
	}
	return all
}

func isHTTPURL(u *url.URL) bool {
	return u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// client returns the settings under the key "http_config", or the defaults.
func (r *extensionsReader) client(n *yaml.Node) *commoncfg.HTTPClientConfig {
	defaults := commoncfg.DefaultHTTPClientConfig
	return cmp.Or(valueOf[*commoncfg.HTTPClientConfig](r.optional(n, "http_config")), &defaults)
}

// filled is like the optional method, but reports a key that has no value. An unset variable in a
// generated file would otherwise widen a grant to every group or team.
func (r *extensionsReader) filled(n *yaml.Node, key string) *yaml.Node {
	k, v := pair(n, key)
	if v != nil && !r.w.discarded[v] && isEmptyNode(v) {
		r.w.report(k, "%s is empty; fill it in or remove it", key)
		return nil
	}
	return r.optional(n, key)
}

func isEmptyNode(n *yaml.Node) bool {
	return isNull(n) || n.Value == "" && len(n.Content) == 0
}

// text returns the string at n, or "" if n is nil.
func (r *extensionsReader) text(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	isEmpty := isNull(n) || n.Value == ""
	if isEmpty || len(n.Value) > maxAccessText || strings.ContainsFunc(n.Value, unicode.IsControl) {
		r.w.report(n, "write a value of 1 to %d bytes on one line", maxAccessText)
	}
	return n.Value
}

// texts returns the list of strings under key, which must not be empty if it is present.
func (r *extensionsReader) texts(n *yaml.Node, key string, limit int) []string {
	r.filled(n, key)
	var all []string
	for _, e := range r.items(n, key, limit) {
		all = append(all, r.text(e))
	}
	return all
}
