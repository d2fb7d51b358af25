package catalog_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/render"
)

// A type that Alertmanager adds would never be notified, and a field that it renames would silently lose its limit.
func TestEveryTypeHasCompleteRecord(t *testing.T) {
	var upstream []string
	for list := range reflect.TypeFor[amconfig.Receiver]().Fields() {
		name, ok := strings.CutSuffix(render.YAMLKey(list), "_configs")
		if !ok {
			continue
		}
		upstream = append(upstream, name)
		t.Run(name, func(t *testing.T) {
			record, conf := catalog.Lookup(name), list.Type.Elem().Elem()
			if record.Name != name {
				t.Fatalf("Alertmanager has %s_configs, but the type has no record; add one to Types in types.go", name)
			}
			hasTexts := name != "incidentio"
			if record.Destination == nil || hasTexts && record.Limits == nil {
				t.Error("the record needs a Destination and Limits")
			}
			if (record.Variant == nil) != (record.Variants == nil) {
				t.Error("the record needs both Variant and Variants, or neither")
			}
			checkKeys(t, record, conf)
			checkFields(t, record, conf)
			for _, rule := range record.Responses {
				if rule.Body != nil && rule.Body().MatchString("") { // an invalid pattern panics
					t.Errorf("the pattern %q matches every body", rule.Body())
				}
			}
		})
	}
	slices.Sort(upstream)
	if len(catalog.Types) != len(upstream) || !slices.Equal(catalog.Names(), upstream) {
		t.Errorf("%d records for %v, want one for each of %v", len(catalog.Types), catalog.Names(), upstream)
	}
}

func checkKeys(t *testing.T, record *catalog.Type, conf reflect.Type) {
	t.Helper()
	for _, key := range slices.Concat(record.Destination, record.Selectors, record.Account) {
		if !slices.ContainsFunc(reflect.VisibleFields(conf), func(f reflect.StructField) bool { return render.YAMLKey(f) == key }) {
			t.Errorf("%s has no key %s", conf, key)
		}
	}
	for _, key := range record.ServiceKeys {
		if !slices.Contains(record.Account, key) {
			t.Errorf("the service key %s is not in Account, so no address has its value", key)
		}
	}
}

func checkFields(t *testing.T, record *catalog.Type, conf reflect.Type) {
	t.Helper()
	paths := slices.Concat(
		record.IncidentKeys, record.Unsandboxed, record.Required, record.Optional, record.Routing, record.Recipient, record.Priority)
	for _, limits := range append(slices.Collect(maps.Values(record.Variants)), record.Limits) {
		paths = slices.AppendSeq(paths, maps.Keys(limits))
	}
	for _, path := range paths {
		isHeader := record.Name == "email" && (path == "Subject" || path == "Header") // entries of a map
		if !isHeader && !hasPath(conf, path) {
			t.Errorf("%s has no field %s", conf, path)
		}
	}
}

func hasPath(typ reflect.Type, path string) bool {
	for name := range strings.SplitSeq(path, ".") {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct {
			return false
		}
		f, ok := typ.FieldByName(name)
		if !ok {
			return false
		}
		typ = f.Type
	}
	return true
}

func TestLookup(t *testing.T) {
	for name, want := range map[string]string{"slack": "slack", "msteamsv2/4be1c2-09af#2": "msteamsv2", "forward/4be1c2": "", "": ""} {
		if got := catalog.Lookup(name).Name; got != want {
			t.Errorf("Lookup(%q).Name = %q, want %q", name, got, want)
		}
	}
}
