package config

import (
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

// For every key of every integration type, a new value changes the identity exactly if the key is
// listed in destinations. If the receiver has a second integration of that type, keys listed in
// selectors change the identity too.
func TestOnlyDestinationsChangeIdentity(t *testing.T) {
	types := 0
	for list := range receiverType.Fields() {
		key, _, _ := strings.Cut(list.Tag.Get("yaml"), ",")
		name, ok := integrationKey(key)
		if !ok {
			continue
		}
		types++
		identity := func(field, value string, siblings int) string {
			var receiver yaml.Node
			if err := yaml.Unmarshal([]byte(key+": [{"+field+": "+value+"}"+strings.Repeat(", {}", siblings)+"]"), &receiver); err != nil {
				t.Fatal(err)
			}
			return newIdentities(receiver.Content[0]).lookup(name, 0)
		}
		found := 0
		for f := range deref(list.Type.Elem()).Fields() {
			field, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if field == "" {
				continue
			}
			destination, selector := slices.Contains(destinations[name], field), slices.Contains(selectors[name], field)
			if destination || selector {
				found++
			}
			if changes := identity(field, "a", 0) != identity(field, "b", 0); changes != destination {
				t.Errorf("%s: changing %s changes the identity = %v, want true only for a destination key", name, field, changes)
			}
			if changes := identity(field, "a", 1) != identity(field, "b", 1); changes != (destination || selector) {
				t.Errorf("%s with a second integration: changing %s changes the identity = %v, want true only for a destination or selector key", name, field, changes)
			}
		}
		if len(destinations[name]) == 0 || found != len(destinations[name])+len(selectors[name]) {
			t.Errorf("%s has no destination, or a listed key that does not exist", name)
		}
	}
	if types != len(destinations) {
		t.Errorf("destinations has %d types, want %d", len(destinations), types)
	}
}
