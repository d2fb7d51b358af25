package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	yamlv2 "go.yaml.in/yaml/v2"
)

// The lists name keys, but the behavior belongs to Alertmanager's types, which an upgrade can change.
func TestReplacedMappingsAreAlertmanagers(t *testing.T) {
	seen := make(map[reflect.Type]bool)
	var visit func(typ reflect.Type)
	visit = func(typ reflect.Type) {
		for typ = deref(typ); typ.Kind() == reflect.Slice; {
			typ = deref(typ.Elem())
		}
		if seen[typ] || schemaOf(typ) == nil {
			return
		}
		seen[typ] = true
		for key, inner := range schemaOf(typ).keys {
			if key == "headers" && typ != mailType {
				continue // those of tracing share the key with an email's, and affect no notification
			}
			if got, want := slices.Contains(appendedLists, key), inner == matchersType; got != want {
				t.Errorf("%s of %s: appended = %t, want %t", key, typ, got, want)
			}
			if want, ok := forgetsFirstMapping(deref(inner)); ok && slices.Contains(replacedMappings, key) != want {
				t.Errorf("%s of %s: replaced = %t, want %t", key, typ, !want, want)
			}
			visit(inner)
		}
	}
	visit(configType)
}

// forgetsFirstMapping reports whether decoding an empty mapping into a value of typ undoes an earlier mapping.
// ok is false if no sample fits the type.
func forgetsFirstMapping(typ reflect.Type) (forgets, ok bool) {
	samples := []string{"a: b", "a: {}"}
	if s := schemaOf(typ); s != nil {
		for key := range s.keys {
			samples = append(samples, key+": a", key+": true", key+": [{}]")
		}
	}
	// The errors are ignored, because a sample is rarely a complete setting.
	decode := func(texts ...string) any {
		v := reflect.New(typ).Interface()
		for _, text := range texts {
			_ = yamlv2.Unmarshal([]byte(text), v)
		}
		return v
	}
	for _, sample := range samples {
		if !reflect.DeepEqual(decode(sample), decode("{}")) {
			ok, forgets = true, forgets || reflect.DeepEqual(decode(sample, "{}"), decode("{}"))
		}
	}
	return forgets, ok
}

func TestMergedValues(t *testing.T) {
	const text = "<<: {match: {a: b}, matchers: [c]}\nmatch: {d: e, d: f}\nmatchers: [g]"
	for name, c := range map[string]struct {
		limits limits
		want   string
	}{
		"main file":  {mainLimits, "a: b d: e d: f matchers: - c - g"},
		"team":       {teamLimits, "a: b d: e d: f matchers: - c - g"},
		"tocsin.yml": {ownLimits, "d: e d: f matchers: - g"},
	} {
		d, _ := parseTrees([]byte(text)).resolve(name, c.limits)
		encoded, err := encode(d.root)
		if got := strings.Join(strings.Fields(string(encoded)), " "); err != nil || got != "match: "+c.want {
			t.Errorf("%s: the tree is %q, %v; want match: %s", name, got, err, c.want)
		}
	}
}
