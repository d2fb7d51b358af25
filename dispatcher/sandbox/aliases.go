package sandbox

import (
	"regexp"
	"strings"
)

// These expressions match everything that a YAML parser could take for an anchor or an alias. An
// ampersand is not an anchor if it follows a letter or digit, as in "R&D", or if the name after it
// is followed by "=" or ";", as in "&a=1" and "&amp;".
var (
	yamlAnchor = regexp.MustCompile(`\B&([\w-]+)([=;]?)`)
	yamlAlias  = regexp.MustCompile(`\*([\w-]+)`)
)

// checkAliases charges for the YAML aliases in a template's output. Alertmanager parses some
// outputs as YAML and sends them as JSON. That expands every alias, so a short output can become
// huge.
//
// checkAliases assumes the worst: that each alias doubles the size. It cannot parse the output to
// find out, because YAML parsers disagree about which texts are valid, and Alertmanager's parser
// expands the aliases while it parses.
func (x *execution) checkAliases(rendered string) error {
	if strings.HasPrefix(rendered, "\xff\xfe") || strings.HasPrefix(rendered, "\xfe\xff") {
		return x.fail("writes UTF-16, which could hide YAML aliases")
	}
	if !mayHaveAliases(rendered) {
		return nil
	}
	if err := x.step(len(rendered) / 4); err != nil {
		return err
	}
	added := 0
	for range countAliases(rendered) {
		if added += len(rendered) + added; added > x.budget.outputLimit-x.budget.output {
			return x.fail("writes YAML aliases that could expand to more than %d bytes", x.budget.outputLimit)
		}
	}
	x.budget.output += added
	return nil
}

func mayHaveAliases(text string) bool {
	return strings.Contains(text, "&") && strings.Contains(text, "*")
}

// countAliases returns an upper bound on the number of YAML aliases in the text. It ignores aliases
// that have no matching anchor.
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
