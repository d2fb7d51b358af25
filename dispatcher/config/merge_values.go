package config

import (
	"slices"

	"gopkg.in/yaml.v3"
)

// With <<, a key can get two values. In standard YAML, one replaces the other. Alertmanager's parser decodes
// both into the same field, so it combines most mappings, and the lists of matchers. The tree must show that
// result, because it is what is checked and compared, and for some files also what runs.

// In Alertmanager's format, a second list is appended only for the keys in appendedLists, and a second
// mapping replaces the first only for those in replacedMappings.
var (
	appendedLists    = []string{"matchers", "source_matchers", "target_matchers"}
	replacedMappings = []string{"global", "http_config", "http_headers", "payload", "sigv4", "tracing"}
)

// put sets a key of dst, which may have a value already.
func (r *resolver) put(dst, key, value *yaml.Node) {
	switch old := lookup(dst, key.Value); {
	case !r.limits.combinesMerges || old == nil || old.Kind != value.Kind:
	case value.Kind == yaml.SequenceNode && slices.Contains(appendedLists, key.Value):
		value.Content = slices.Concat(old.Content, value.Content)
	case value.Kind == yaml.MappingNode && !slices.Contains(replacedMappings, key.Value):
		added := value.Content
		value.Content = old.Content
		for _, n := range old.Content {
			r.merged[n] = true
		}
		for i := 0; i+1 < len(added); i += 2 {
			r.add(value, added[i], added[i+1])
		}
	}
	setValue(dst, key, value)
}

// add is like put, but keeps both pairs if a key is written twice, so that the duplicate can be reported.
func (r *resolver) add(dst, key, value *yaml.Node) {
	if old, _ := pair(dst, key.Value); old != nil && !r.merged[old] {
		dst.Content = append(dst.Content, key, value)
	} else {
		r.put(dst, key, value)
	}
}
