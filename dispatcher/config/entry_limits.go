package config

import (
	"bytes"
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
)

// An entry of three bytes can take kilobytes once it is built, so the size of a version does not protect
// a node. These limits apply to all YAML files of a new version together. Real files reach
// model.MaxConfigBytes first.
const (
	// maxEstimatedNodes limits estimateNodes, because the parser's tree alone can be too large.
	maxEstimatedNodes = 1_000_000
	// maxNodes limits the keys and values after aliases are expanded.
	maxNodes = 600_000
	// maxEmptyEntries is for lists, where an entry can be a whole integration. maxEmptyValues is for mappings.
	maxEmptyEntries = 3_000
	maxEmptyValues  = 25_000
	// maxKeys limits one mapping, because finding a key takes linear time.
	maxKeys = 1_000
	// maxFiles limits the templates and the teams' files.
	maxFiles = 10_000
)

// entryProblems returns a problem if v is a new version with too many entries. name is the name of its main
// file. A version that has run before is exempt. So are the unchanged files of an active version that is
// beyond the limits, or they would block every other change. parseMain parses v.YAML.
func entryProblems(name string, v *model.ConfigVersion, o Options, parseMain func() *syntaxTrees) Problems {
	if o.Purpose >= ForRestore {
		return nil
	}
	problems := countEntries(name, v, new(model.ConfigVersion), parseMain)
	if len(problems) == 0 || o.Active == nil {
		return problems
	}
	if active := o.Active(); active != nil && len(countEntries(name, active, new(model.ConfigVersion), parseOnce(active.YAML))) > 0 {
		return countEntries(name, v, active, parseMain)
	}
	return problems
}

// countEntries returns the first limit that the files of v exceed, without those that exempt has too.
func countEntries(name string, v, exempt *model.ConfigVersion, parseMain func() *syntaxTrees) Problems {
	if n := len(v.Templates) + len(v.Teams); n > max(maxFiles, len(exempt.Templates)+len(exempt.Teams)) {
		return Problems{{
			File:    name,
			Message: fmt.Sprintf("the configuration has %d templates and teams' files, but the limit is %d; remove unused files", n, maxFiles),
		}}
	}
	// A file beyond its own size limit is refused without being parsed.
	c := entryCounter{open: make(map[*yaml.Node]bool)}
	if !bytes.Equal(v.YAML, exempt.YAML) {
		c.addFile(name, v.YAML, parseMain)
	}
	if len(v.Tocsin) <= maxExtensionsBytes && !bytes.Equal(v.Tocsin, exempt.Tocsin) {
		c.addFile(Paths{Main: name}.ExtensionsPath(), v.Tocsin, parseOnce(v.Tocsin))
	}
	for _, f := range v.Teams {
		if len(f.Text) <= maxTeamBytes && !slices.ContainsFunc(exempt.Teams, f.Equal) {
			c.addFile(TeamFile(f.Name), f.Text, parseOnce(f.Text))
		}
	}
	return c.problems
}

// estimateNodes returns an upper bound for the nodes that the parser creates for text. It counts the
// punctuation that can begin an entry, even in strings and comments, because only a parser can tell those apart.
func estimateNodes(text []byte) (nodes int) {
	hasCountedPair := false
	for i, b := range text {
		switch b {
		case '{', ',':
			nodes += 2
			hasCountedPair = true
		case '[':
			nodes++
			hasCountedPair = false
		case '-':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] > '~' { // some line breaks are not ASCII
				nodes++
			}
		case ':', '?':
			nodes += 2
			if hasCountedPair {
				nodes-- // one remains, because a pair in a list is a mapping of its own
			}
			hasCountedPair = false
		}
	}
	return nodes
}

// entryCounter adds up the entries of several files, until they exceed a limit.
type entryCounter struct {
	estimatedNodes, nodes, emptyEntries, emptyValues int
	// problems has the first limit that was exceeded.
	problems Problems

	// file is being counted. aliasedNodes is the number of nodes that its aliases have added, and open has
	// the targets of the aliases that are being expanded.
	file         string
	aliasedNodes int
	open         map[*yaml.Node]bool
}

// addFile counts a file. It calls parse only if the text is safe to parse.
func (c *entryCounter) addFile(name string, text []byte, parse func() *syntaxTrees) {
	c.file, c.aliasedNodes = name, 0
	estimate := estimateNodes(text)
	c.estimatedNodes += estimate
	c.limit(new(yaml.Node), c.estimatedNodes, maxEstimatedNodes,
		"the configuration has punctuation for more than %d keys and values; remove empty and unused entries")
	if c.problems != nil {
		return
	}
	parsed := parse()
	for _, tree := range parsed.trees {
		c.add(tree)
	}
	if parsed.err != nil && c.problems == nil {
		// All entries may be empty. If there are few, the full check gives the better report.
		c.emptyValues += estimate
		if c.emptyValues > maxEmptyValues {
			c.problems = parsed.syntaxProblems(name)
		}
	}
}

// add counts the tree at n. It returns the keys that n would add to a mapping if it were merged, and
// whether n is empty. A list or mapping is also empty if all its values are.
func (c *entryCounter) add(n *yaml.Node) (keys int, isEmpty bool) {
	if n.Kind == yaml.AliasNode {
		if c.open[n.Alias] || c.aliasedNodes > maxAliased {
			return 0, false // the resolver reports both
		}
		c.open[n.Alias] = true
		defer delete(c.open, n.Alias)
		return c.add(n.Alias)
	}
	if len(c.open) > 0 {
		c.aliasedNodes++
	}
	c.nodes++
	c.limit(n, c.nodes, maxNodes, "with its aliases expanded, the configuration has more than %d keys and values; remove unused entries")
	if n.Kind == yaml.MappingNode {
		return c.addMapping(n)
	}
	isEmpty = n.Value == "" || isNull(n)
	for i := 0; i < len(n.Content) && c.problems == nil; i++ {
		entryKeys, isEmptyEntry := c.add(n.Content[i])
		keys += entryKeys
		isEmpty = isEmpty && isEmptyEntry
		if isEmptyEntry {
			c.emptyEntries++
			c.limit(n.Content[i], c.emptyEntries, maxEmptyEntries, "the lists of the configuration have more than %d empty entries; remove them")
		}
	}
	return keys, isEmpty
}

// addMapping is like add, for a mapping.
func (c *entryCounter) addMapping(n *yaml.Node) (keys int, isEmpty bool) {
	isEmpty = true
	for i := 0; i+1 < len(n.Content) && c.problems == nil; i += 2 {
		key := n.Content[i]
		added, isEmptyValue := c.add(n.Content[i+1])
		if !isMerge(key) {
			c.add(key)
			added = 1
		}
		keys += added
		isEmpty = isEmpty && isEmptyValue
		c.limit(n, keys, maxKeys, "this mapping has more than %d keys; remove some")
		if isEmptyValue {
			c.emptyValues++
			c.limit(key, c.emptyValues, maxEmptyValues, "the configuration has more than %d keys without a value; remove them")
		}
	}
	return keys, isEmpty
}

// limit records a problem at a node if count is above limit, which is the argument of format.
func (c *entryCounter) limit(at *yaml.Node, count, limit int, format string) {
	if count > limit && c.problems == nil {
		c.problems = Problems{{File: c.file, Line: at.Line, Column: at.Column, Message: fmt.Sprintf(format, limit)}}
	}
}
