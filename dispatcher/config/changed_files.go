package config

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
)

// ChangedFiles returns the sorted names of the files that differ between two versions.
func ChangedFiles(from, to *model.ConfigVersion) []string {
	return differingKeys(textsByName(from), textsByName(to), bytes.Equal)
}

func textsByName(v *model.ConfigVersion) map[string][]byte {
	texts := map[string][]byte{MainFile: v.YAML, ExtensionsFile: v.Tocsin}
	for _, t := range v.Templates {
		texts[t.Name] = t.Text
	}
	for _, t := range v.Teams {
		texts[TeamFile(t.Name)] = t.Text
	}
	return texts
}

// differingKeys returns the sorted keys whose values differ. A missing value counts as the zero value.
func differingKeys[V any](a, b map[string]V, equal func(V, V) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(union(a, b))), func(key string) bool { return equal(a[key], b[key]) })
}

// ChangedParts names, for each YAML file, the top-level keys and the receivers that differ between two
// versions, such as "route" and "receivers[oncall]". Like Compare, it never reveals secrets, and it returns the same errors.
func ChangedParts(from, to *model.ConfigVersion) (map[string][]string, error) {
	from, to = withoutSharedFiles(from, to), withoutSharedFiles(to, from)
	before, err := maskVersion(from)
	if err != nil {
		return nil, err
	}
	after, err := maskVersion(to)
	if err != nil {
		return nil, err
	}
	secrets := differingKeys(before.secrets, after.secrets, func(a, b secret) bool { return a.text == b.text })
	changed := make(map[string][]string)
	for _, file := range ChangedFiles(from, to) {
		isTemplate := func(t model.ConfigFile) bool { return t.Name == file }
		if slices.ContainsFunc(slices.Concat(from.Templates, to.Templates), isTemplate) {
			continue
		}
		prefix := file + ": "
		if file == MainFile {
			prefix = ""
		}
		was, is := partsOf(before.files[file]), partsOf(after.files[file])
		for _, part := range slices.Sorted(maps.Keys(union(was, is))) {
			i, _ := slices.BinarySearch(secrets, prefix+part)
			if !sameTree(was[part], is[part]) || i < len(secrets) && strings.HasPrefix(secrets[i], prefix+part) {
				changed[file] = append(changed[file], part)
			}
		}
	}
	return changed, nil
}

// partsOf splits a masked file into its top-level keys, and its list of receivers into single ones.
func partsOf(text string) map[string]*yaml.Node {
	parts, root := make(map[string]*yaml.Node), parseMasked(text)
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i].Value, root.Content[i+1]
		if key != "receivers" || value.Kind != yaml.SequenceNode {
			parts[key] = value
			continue
		}
		_, byName := groupByName(value.Content)
		for name, receivers := range byName {
			parts[key+"["+name+"]"] = receivers[0]
		}
	}
	return parts
}

// sameTree reports whether two nodes without aliases have the same content. Either may be nil.
func sameTree(a, b *yaml.Node) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameTree)
}
