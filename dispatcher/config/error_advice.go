package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// advice returns a better message for common mistakes that the parsers explain poorly, or "". Its
// arguments are the node that caused the error, the text of the parser's error, and the walker's
// position.
func advice(node *yaml.Node, text string, p position) string {
	switch {
	case isUnquotedTemplate(node):
		return "a string that begins with {{ needs quotes; if it is meant for Jinja or Helm, render the file first"
	case placeholder.MatchString(node.Value):
		return placeholderMessage(node, p)
	case isURL(p.typ) && node.Kind == yaml.ScalarNode && !strings.Contains(node.Value, ":/"):
		return "must begin with http:// or https://"
	case strings.Contains(text, "start time cannot be equal or greater than end time"):
		from, to := lookup(node, "start_time"), lookup(node, "end_time")
		if to != nil && to.Value == "00:00" {
			return "use end_time 24:00 for a window that ends at midnight"
		}
		if from != nil && to != nil && from.Value > to.Value {
			return fmt.Sprintf("a window that spans midnight needs two entries, %s to 24:00 and 00:00 to %s", from.Value, to.Value)
		}
	}
	for _, r := range wrappingRanges {
		if from, to, ok := strings.Cut(node.Value, ":"); ok && strings.Contains(text, r.parserMessage) {
			return fmt.Sprintf("%s wraps around; write two entries, %s:%s and %s:%s", node.Value, from, r.last, r.first, to)
		}
	}
	return ""
}

// lacksGlobalDefault matches Alertmanager's errors about a missing setting that the global section could supply.
var lacksGlobalDefault = regexp.MustCompile(`^no (global|Slack API URL) |` +
	`^missing (bot_token|webhook_url) or .* on (telegram|mattermost)_config`)

// wrappingRanges recognizes ranges that wrap around, such as november:february, by the parser's
// error for them. The suggested fix splits from:to into from:last and first:to.
var wrappingRanges = [...]struct{ parserMessage, last, first string }{
	{"is before start month", "december", "january"},
	{"is always before start day", "-1", "1"},
	{"end day must be negative", "-1", "1"},
}

// isUnquotedTemplate reports whether n is the result of parsing an unquoted {{ … }}: a mapping
// whose first key is a mapping.
func isUnquotedTemplate(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode
}

// placeholder matches a reference to an environment variable, such as ${TOKEN}.
var placeholder = regexp.MustCompile(`\$\{\w+\}`)

// placeholderMessage returns the message for a value with a placeholder. It quotes only the
// placeholder, because the rest may be secret.
func placeholderMessage(n *yaml.Node, p position) string {
	fileHint := ""
	if p.hasFileKey {
		fileHint = fmt.Sprintf(", or use %s_file", p.key)
	}
	return fmt.Sprintf("%s is not replaced, because environment variables are not expanded; "+
		"substitute it first (for example with envsubst)%s", placeholder.FindString(n.Value), fileHint)
}

// unrenderedText is the message for a file that another tool should have rendered first.
const unrenderedText = "this looks like an unrendered Jinja or Helm template; render it first"

var (
	tabIndent      = regexp.MustCompile(`^ *(- *)?\t`)
	unrenderedLine = regexp.MustCompile(`^\s*\{[{%]`)
	needsQuotes    = regexp.MustCompile("(?:^\\s*|: +|- +)(\\{\\{|[@`%*])")
)

// syntaxAdvice returns advice for a line with a YAML syntax error, or "".
func syntaxAdvice(line, parserError string) string {
	switch m := needsQuotes.FindStringSubmatch(line); {
	case tabIndent.MatchString(line):
		return "there is a tab in the indentation; YAML requires spaces"
	case unrenderedLine.MatchString(line):
		return unrenderedText
	case m != nil:
		return fmt.Sprintf("a string that begins with %s needs quotes", m[1])
	case strings.HasPrefix(parserError, "mapping values are not allowed"):
		return "a string that contains a colon followed by a space needs quotes"
	}
	return ""
}

// nearest returns the candidate with the smallest edit distance to word. It reports false if that
// distance exceeds 2 or a third of the word's length.
func nearest(word string, candidates []string) (string, bool) {
	best, distance := "", min(2, len(word)/3)+1
	for _, c := range slices.Sorted(slices.Values(candidates)) {
		if d := editDistance(word, c); d < distance {
			best, distance = c, d
		}
	}
	return best, best != ""
}

// DidYouMean returns a suffix for an error message that suggests the nearest candidate, or "".
func DidYouMean(word string, candidates []string) string {
	const longestWord = 100 // the cost of the search grows with the length
	if len(word) > longestWord {
		return ""
	}
	if c, ok := nearest(word, candidates); ok {
		return "; did you mean " + c + "?"
	}
	return ""
}

// editDistance returns the number of insertions, deletions, substitutions and adjacent
// transpositions that turn a into b.
func editDistance(a, b string) int {
	prevPrev, prev := make([]int, len(b)+1), make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(prev[j]+1, row[j-1]+1, prev[j-1]+cost)
			havePairs := i > 1 && j > 1
			if havePairs && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], prevPrev[j-2]+1)
			}
		}
		spare := prevPrev
		prevPrev = prev
		prev = row
		row = spare
	}
	return prev[len(b)]
}
