package render

import (
	"encoding/json"
	"regexp"
	"slices"
	"sort"
	"strings"
)

// IsJSON reports whether text is a JSON object or array.
func IsJSON(text string) bool {
	text = strings.TrimSpace(text)
	return (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) && json.Valid([]byte(text))
}

// cutJSON shortens the lists and strings of a JSON text until it fits. All keys and numbers stay,
// so the text keeps its format and its counts. It returns "" if that is not enough.
func (f field) cutJSON(text string) (fitting string) {
	var value any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&value) != nil {
		return ""
	}
	sort.Search(f.max, func(n int) bool {
		encoded, err := json.Marshal(pruned(value, n+1))
		if err != nil || f.count(string(encoded)) > f.max {
			return true
		}
		fitting = string(encoded) // the last text that fits during the search is the longest
		return false
	})
	return fitting
}

// pruned returns a copy of a JSON value whose lists have at most n items. A string may list alerts
// too, so it gets the room of n values.
func pruned(value any, n int) any {
	switch value := value.(type) {
	case string:
		return TruncateValue(value, n*valueWidth)
	case []any:
		items := make([]any, min(n, len(value)))
		for i := range items {
			items[i] = pruned(value[i], n)
		}
		return items
	case map[string]any:
		entries := make(map[string]any, len(value))
		for key, entry := range value {
			entries[key] = pruned(entry, n)
		}
		return entries
	default:
		return value
	}
}

var (
	// htmlTag matches a tag. Its groups are the slash of an end tag, and the name.
	htmlTag = regexp.MustCompile(`<(/?)([a-zA-Z][\w-]*)[^>]*>`)
	// unfinishedHTML matches a tag or an entity that a cut has split.
	unfinishedHTML = regexp.MustCompile(`(<[^>]*|&#?\w*)$`)
)

// closeHTML makes the start of a text in Telegram's HTML valid. Every tag there has an end tag.
func closeHTML(start string) string {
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

// closeMarkdown makes the start of a text in Telegram's Markdown valid. It closes bold text, italic
// text and code, and drops a link or an escape that a cut has split.
func closeMarkdown(start string) string {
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
