package sandbox

import (
	"encoding/json"
	"math"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/template"
)

// These expressions match everything that a YAML parser could take for an anchor or an alias. An
// ampersand is not an anchor if it follows a letter or digit, as in "R&D", or if the name after it
// is followed by "=" or ";", as in "&a=1" and "&amp;".
var (
	yamlAnchor = regexp.MustCompile(`\B&([\w-]+)([=;]?)`)
	yamlAlias  = regexp.MustCompile(`\*([\w-]+)`)
)

// Upper bounds, in bytes, on the memory that it takes to parse YAML and encode it as JSON.
// TestParseCostIsAnUpperBound compares them with the real allocations.
const (
	// bytesPerChar is charged for every byte of the text, and bytesPerEscape for one that JSON
	// writes as six.
	bytesPerChar, bytesPerEscape = 24, 64
	// bytesPerCollection is charged for a character that can start a map or a list, and
	// bytesPerItem for one that can start any other node.
	bytesPerCollection, bytesPerItem = 1280, 800
)

// toJSON parses a template's output as YAML, as Alertmanager does for a free-form value, and
// returns the value as JSON. A parsed value can be hundreds of times larger than its text, so
// toJSON checks that first: the text may come from an alert, which anybody can post.
func (x *execution) toJSON(text string) (string, error) {
	const cheapMemory = 512 << 10
	cost := parseCost(text)
	if cost > cheapMemory && utf8.ValidString(text) && json.Valid([]byte(text)) {
		return text, nil // parsing would only change its layout and the order of its keys
	}
	if cost := withCopies(text, cost); cost > baseBytes && cost > float64(x.sizeLimit()) {
		return "", x.fail("writes YAML that could need more than %d bytes of memory to parse", x.sizeLimit())
	}
	value, err := template.DeepCopyWithTemplate(text, func(s string) (string, error) { return s, nil })
	if err != nil {
		return "", err
	}
	encoded, err := json.Marshal(value) // YAML has values that JSON lacks, such as .nan
	return string(encoded), err
}

// parseCost returns an upper bound on the memory for parsing a text that has no aliases or tag
// directives. Every node but the first needs an indicator character, so it counts those, even
// within quotes.
func parseCost(text string) int {
	var cost int64
	for i := range len(text) {
		cost += bytesPerChar
		switch text[i] {
		case '{', '[', '?':
			cost += bytesPerCollection
		case ':':
			atEdge := i == 0 || i+1 == len(text)
			if atEdge || !inWord(text[i-1]) || !inWord(text[i+1]) { // not a time or URL
				cost += bytesPerCollection
			}
		case ',', '&', '*':
			cost += bytesPerItem
		case '-':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf {
				cost += bytesPerCollection
			}
		case '<', '>', '\\':
			cost += bytesPerEscape
		default:
			if text[i] < ' ' || text[i] >= utf8.RuneSelf {
				cost += bytesPerEscape / 2
			}
		}
	}
	return int(min(cost, math.MaxInt32))
}

func inWord(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '/'
}

// withCopies adds to a text's parseCost the copies that the parser makes for aliases and tag
// directives. It assumes the worst of both, because the parser cannot be interrupted.
func withCopies(text string, cost int) float64 {
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		return math.Inf(1) // UTF-16 could hide aliases
	}
	total := float64(cost)
	if strings.Contains(text, "&") && strings.Contains(text, "*") { // every alias can double the value
		total = math.Ldexp(total, countAliases(text))
	}
	if strings.Contains(text, "%TAG") { // every tag gets two copies of its directive's prefix
		total += 3 * float64(len(text)) * float64(strings.Count(text, "!"))
	}
	return total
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
