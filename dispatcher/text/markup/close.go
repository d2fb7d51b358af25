package markup

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// htmlTag matches a tag. Its groups are the slash of an end tag, and the name.
	htmlTag = regexp.MustCompile(`<(/?)([a-zA-Z][\w-]*)[^>]*>`)
	// unfinishedHTML matches a tag or an entity that a cut has split.
	unfinishedHTML = regexp.MustCompile(`(<[^>]*|&#?\w*)$`)
)

// CloseHTML makes the start of a text in Telegram's HTML valid. Every tag there has an end tag.
func CloseHTML(start string) string {
	start = unfinishedHTML.ReplaceAllString(start, "")
	var endTags []string
	for _, tag := range htmlTag.FindAllStringSubmatch(start, -1) {
		if tag[1] == "" {
			endTags = append(endTags, "</"+tag[2]+">")
		} else if len(endTags) > 0 {
			endTags = endTags[:len(endTags)-1]
		}
	}
	slices.Reverse(endTags)
	return start + strings.Join(endTags, "")
}

// markdownToken matches an escaped character, a link's address, or a delimiter that both versions
// of Telegram's Markdown have.
var markdownToken = regexp.MustCompile(`\\.?|\]\([^)\n]*\)?|[\[\]*]|__?|` + "```|`")

// CloseMarkdown makes the start of a text in Telegram's Markdown valid. It closes bold text, italic
// text and code, and drops a link or an escape that a cut has split.
func CloseMarkdown(start string) string {
	var open []string // innermost first
	linkAt := -1
	for _, at := range markdownToken.FindAllStringIndex(start, -1) {
		switch token := start[at[0]:at[1]]; {
		case token == `\` && at[1] == len(start):
			start = start[:at[0]]
		case len(open) > 0 && token == open[0]:
			open = open[1:]
		case token[0] == '\\', len(open) > 0 && open[0][0] == '`': // literal text
		case token == "[":
			linkAt = at[0]
		case token[0] == ']':
			if token == "]" || strings.HasSuffix(token, ")") {
				linkAt = -1
			}
		case linkAt >= 0: // a link is kept or dropped as a whole
		case slices.Contains(open, token):
			// The first version has no nesting, so the underscore in *a_b* was literal.
			open = open[slices.Index(open, token)+1:]
		default:
			open = slices.Insert(open, 0, token)
		}
	}
	if linkAt >= 0 {
		start = start[:linkAt]
	}
	return start + strings.Join(open, "")
}
