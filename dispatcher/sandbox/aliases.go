package sandbox

import (
	"regexp"
	"strings"
)

// These expressions match everything that a YAML parser could take for an anchor or an alias. An
// anchor cannot follow a letter or digit ("R&D"), nor precede "=" or ";" ("&a=1", "&amp;").
var (
	yamlAnchor = regexp.MustCompile(`\B&([\w-]+)([=;]?)`)
	yamlAlias  = regexp.MustCompile(`\*([\w-]+)`)
)

// checkAliases charges for the YAML aliases in out. Alertmanager parses some outputs as YAML and
// sends them as JSON, in which every alias is expanded.
//
// It does not parse out, because YAML parsers disagree about which texts are valid, and
// Alertmanager's parser expands the aliases while it parses. It assumes the worst instead: each
// alias doubles the size.
func (x *execution) checkAliases(out string) error {
	if strings.HasPrefix(out, "\xff\xfe") || strings.HasPrefix(out, "\xfe\xff") {
		return x.fail("writes UTF-16, which could hide YAML aliases")
	}
	if !mayHaveAliases(out) {
		return nil
	}
	if err := x.step(len(out) / 4); err != nil {
		return err
	}
	added := 0
	for range countAliases(out) {
		if added += len(out) + added; added > x.budget.outputLimit-x.budget.output {
			return x.fail("writes YAML aliases that could expand to more than %d bytes", x.budget.outputLimit)
		}
	}
	x.budget.output += added
	return nil
}

func mayHaveAliases(text string) bool {
	return strings.Contains(text, "&") && strings.Contains(text, "*")
}

// countAliases returns an upper bound on the number of YAML aliases in text that have an anchor.
func countAliases(text string) int {
	anchors := make(map[string]bool)
	for _, m := range yamlAnchor.FindAllStringSubmatch(text, -1) {
		if m[2] == "" {
			anchors[m[1]] = true
		}
	}
	n := 0
	for _, m := range yamlAlias.FindAllStringSubmatch(text, -1) {
		if anchors[m[1]] {
			n++
		}
	}
	return n
}
