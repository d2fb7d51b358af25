package config

import (
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/catalog"
)

// For every key of every integration type, a new value changes the identity exactly if the key is
// listed in Destination. If the receiver has a second integration of that type, keys listed in
// Selectors change the identity too.
func TestOnlyDestinationsChangeIdentity(t *testing.T) {
	for list := range receiverType.Fields() {
		key, _, _ := strings.Cut(list.Tag.Get("yaml"), ",")
		name, ok := integrationKey(key)
		if !ok {
			continue
		}
		record := catalog.Lookup(name)
		identity := func(field, value string, siblings int) string {
			var receiver yaml.Node
			if err := yaml.Unmarshal([]byte(key+": [{"+field+": "+value+"}"+strings.Repeat(", {}", siblings)+"]"), &receiver); err != nil {
				t.Fatal(err)
			}
			return newIdentities(receiver.Content[0]).lookup(name, 0)
		}
		for f := range deref(list.Type.Elem()).Fields() {
			field, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if field == "" {
				continue
			}
			destination, selector := slices.Contains(record.Destination, field), slices.Contains(record.Selectors, field)
			if changes := identity(field, "a", 0) != identity(field, "b", 0); changes != destination {
				t.Errorf("%s: changing %s changes the identity = %v, want true only for a destination key", name, field, changes)
			}
			if changes := identity(field, "a", 1) != identity(field, "b", 1); changes != (destination || selector) {
				t.Errorf("%s with a second integration: changing %s changes the identity = %v, want true only for a destination or selector key", name, field, changes)
			}
		}
	}
}
