package config

import (
	"cmp"
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
)

// maxRemoved limits the result of Removed.
const maxRemoved = 50

// Removed names the files and settings that from has and to lacks, such as
// "tocsin.yml: receivers.oncall.escalate". A last entry counts those beyond the first 50. Either
// version may be nil. Like Compare, Removed never reveals secrets, and it returns the same errors.
func Removed(from, to *model.ConfigVersion) ([]string, error) {
	if from == nil || to == nil {
		return nil, nil
	}
	from, to = withoutSharedFiles(from, to), withoutSharedFiles(to, from)
	before, err := MaskedFiles(from)
	if err != nil {
		return nil, err
	}
	after, err := MaskedFiles(to)
	if err != nil {
		return nil, err
	}
	var all []string
	files := []string{MainFile, ExtensionsFile}
	for _, f := range from.Teams {
		if _, kept := after[TeamFile(f.Name)]; kept {
			files = append(files, TeamFile(f.Name))
		} else {
			all = append(all, TeamFile(f.Name))
		}
	}
	for _, name := range files {
		if before[name] == after[name] {
			continue
		}
		for _, path := range removedPaths("", 0, parseMasked(before[name]), parseMasked(after[name])) {
			all = append(all, name+": "+path)
		}
	}
	for _, t := range from.Templates {
		if _, kept := after[t.Name]; !kept {
			all = append(all, t.Name)
		}
	}
	if len(all) > maxRemoved {
		all = append(all[:maxRemoved], fmt.Sprintf("and %d more", len(all)-maxRemoved))
	}
	return all, nil
}

// parseMasked returns the root of a masked file, or an empty mapping if the file has none.
func parseMasked(text string) *yaml.Node {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil || len(doc.Content) == 0 {
		return &yaml.Node{Kind: yaml.MappingNode}
	}
	return doc.Content[0]
}

// removedPaths returns the paths of the parts of before that after lacks. after is nil if the whole
// node is gone. depth is the number of steps in path.
func removedPaths(path string, depth int, before, after *yaml.Node) (removed []string) {
	// Of a top-level section that is gone, name the entries, and of each receiver the features.
	deepEnough := depth > 2 || depth == 2 && !isReceiverPolicy(path)
	if after == nil && (deepEnough || len(before.Content) == 0) {
		return []string{path}
	}
	if before.Kind == yaml.SequenceNode {
		return removedElements(path, depth, before.Content, elements(after))
	}
	if depth > 0 {
		path += "."
	}
	for i := 0; i+1 < len(before.Content); i += 2 {
		key := before.Content[i].Value
		removed = append(removed, removedPaths(path+key, depth+1, before.Content[i+1], lookup(after, key))...)
	}
	return removed
}

func isReceiverPolicy(path string) bool { return strings.HasPrefix(path, "receivers.") }

// removedElements is removedPaths for a list. It pairs the elements by name, and counts those that
// have no unique name.
func removedElements(path string, depth int, before, after []*yaml.Node) (removed []string) {
	redirected := findRedirected(before, after)
	names, old := groupByName(before)
	_, kept := groupByName(after)
	for _, name := range names {
		was := old[name]
		is := kept[name]
		named := path
		if name != "" {
			named += "[" + name + "]"
		}
		for _, n := range was {
			if changed := redirected[n]; changed != nil {
				is = append(is, changed)
			}
		}
		switch {
		case len(is) == 0 && (name != "" || len(after) == 0):
			removed = append(removed, named)
		case len(is) < len(was):
			removed = append(removed, fmt.Sprintf("%s (%d of %d)", named, len(was)-len(is), len(was)))
		case len(is) == 1 && len(was) == 1:
			removed = append(removed, removedPaths(named, depth+1, was[0], is[0])...)
		}
	}
	return removed
}

// findRedirected maps the routes and escalation stages of before that only have another receiver in
// after to their new form. Their names have changed, but they were not removed.
func findRedirected(before, after []*yaml.Node) map[*yaml.Node]*yaml.Node {
	added := make(map[string][]*yaml.Node)
	for _, n := range surplus(after, before) {
		added[triggerOf(n)] = append(added[triggerOf(n)], n)
	}
	redirected := make(map[*yaml.Node]*yaml.Node)
	for _, n := range surplus(before, after) {
		if trigger := triggerOf(n); len(added[trigger]) > 0 && lookup(n, "name") == nil {
			redirected[n] = added[trigger][0]
			added[trigger] = added[trigger][1:]
		}
	}
	return redirected
}

// surplus returns the elements of list whose name is more frequent there than in other.
func surplus(list, other []*yaml.Node) (found []*yaml.Node) {
	names, here := groupByName(list)
	_, there := groupByName(other)
	for _, name := range names {
		if len(here[name]) > len(there[name]) {
			found = append(found, here[name]...)
		}
	}
	return found
}

// triggerOf returns a key for the matchers of a route, or the delay of an escalation stage.
func triggerOf(n *yaml.Node) string {
	var values []string
	var collect func(nodes ...*yaml.Node)
	collect = func(nodes ...*yaml.Node) {
		for _, part := range nodes {
			if part != nil {
				values = append(values, part.Value)
				collect(part.Content...)
			}
		}
	}
	collect(lookup(n, "matchers"), lookup(n, "match"), lookup(n, "match_re"), lookup(n, "after"))
	return strings.Join(values, "\n")
}

// groupByName groups a list's elements by the value that identifies them, which is "" if they have
// none. It also returns the names in the list's order.
func groupByName(list []*yaml.Node) (names []string, byName map[string][]*yaml.Node) {
	byName = make(map[string][]*yaml.Node)
	for _, n := range list {
		name := ""
		if id := cmp.Or(lookup(n, "name"), lookup(n, "receiver"), lookup(n, "to")); id != nil {
			name = id.Value
		}
		if byName[name] == nil {
			names = append(names, name)
		}
		byName[name] = append(byName[name], n)
	}
	return names, byName
}
