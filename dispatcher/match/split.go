package match

import (
	"regexp"
	"strings"
)

const (
	quotedPattern = `"(?:[^"\\]|\\.)*"`
	wordPattern   = `[^\s"'\x60=!~,{}]+`
	namePattern   = quotedPattern + `|` + wordPattern
	valuePattern  = namePattern + `|'(?:[^'"\\]|\\\\)*'|\x60[^\x60"\\]*\x60` // only what means the same in double quotes
)

// nextPattern finds a separator, a name and an operator; its group begins after the separator. It
// also finds quoted text, closed or not, so that the search skips it.
var nextPattern = regexp.MustCompile(`[\s,]+(\{?(?:` + quotedPattern + `|[\pL\pN_][^\s"=!~,{}]*)\s*(?:=|!=|!~))|` + quotedPattern + `?`)

// listEndPattern matches a matcher and the brace that ends its list, but not the brace of x=~a{2}.
var listEndPattern = regexp.MustCompile(`^(.*"[\s,]*|[^{]*)\}[\s,]*$`)

// splitTyped returns a text for [Parse] for each typed matcher, and whether text is only a selector. It cuts
// before each matcher that follows a space or a comma outside quotes, so any other word stays with its matcher.
// Alertmanager's parser would read "job=node instance=db1" as one matcher.
func splitTyped(text string) (parts []string, isSelector bool) {
	parts, rest := cutSelector(text)
	if len(parts) > 0 && rest == "" {
		return parts, true
	}
	start := 0
	cutAt := func(end int) {
		parts = append(parts, listEndPattern.ReplaceAllString(strings.TrimLeft(rest[start:end], "{ "), "$1"))
		start = end
	}
	for _, found := range nextPattern.FindAllStringSubmatchIndex(rest, -1) {
		if next := found[2]; next >= 0 && found[0] > 0 {
			cutAt(next)
		}
	}
	cutAt(len(rest))
	return parts, false
}

// searchPattern finds a matcher in a search. A brace ends an unquoted value, unless it begins a repetition such as {2}.
var searchPattern = regexp.MustCompile(`(?:` + quotedPattern +
	`|[^\s"=!~,{}]+)\s*(?:=~|!~|!=|=)\s*(?:` + quotedPattern + `|(?:[^\s,{}]|\{\d+,?\d*\})*)`)

// SplitSearch splits a search into lowercase words, and texts for [Parse]. Here a space ends an unquoted value,
// because `job=db disk` looks for the word "disk".
func SplitSearch(text string) (words, matchers []string) {
	matchers, rest := cutSelector(text)
	matchers = append(matchers, searchPattern.FindAllString(rest, -1)...)
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\n,{}\"", r) }
	return strings.FieldsFunc(strings.ToLower(searchPattern.ReplaceAllString(rest, " ")), isSeparator), matchers
}

var (
	pairPattern     = regexp.MustCompile(`(` + namePattern + `)\s*(=|!=|=~|!~)\s*(` + valuePattern + `)`)
	selectorPattern = regexp.MustCompile(`^\s*(` + wordPattern + `)?\{(?:\s*` +
		pairPattern.String() + `\s*,)*\s*(?:` + pairPattern.String() + `)?\s*\}[\s,]*`)
)

// cutSelector applies respell, and cuts a Prometheus selector, such as Down{job="node"}, from the start of text. It
// returns a text for each matcher; the optional name is the alertname. Without a selector, rest is all of text.
func cutSelector(text string) (matchers []string, rest string) {
	text = respell(text)
	found := selectorPattern.FindStringSubmatch(text)
	if found == nil {
		return nil, text
	}
	if name := found[1]; name != "" {
		matchers = append(matchers, EqualText("alertname", name))
	}
	for _, pair := range pairPattern.FindAllStringSubmatch(found[0], -1) {
		name, operator, value := pair[1], pair[2], pair[3]
		if name == "alertname" && found[1] != "" { // ALERTS{alertname="Down"} would match nothing
			return nil, text
		}
		if value[0] == '\'' || value[0] == '`' {
			value = `"` + value[1:len(value)-1] + `"`
		}
		matchers = append(matchers, name+operator+value)
	}
	return matchers, text[len(found[0]):]
}
