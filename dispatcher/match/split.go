package match

import "regexp"

const (
	quotedPattern = `"(?:[^"\\]|\\.)*"`
	wordPattern   = `[^\s"'\x60=!~,{}]+`
	namePattern   = quotedPattern + `|` + wordPattern
	valuePattern  = namePattern + `|'(?:[^'"\\]|\\\\)*'|\x60[^\x60"\\]*\x60` // only what means the same in double quotes
)

// nextPattern finds a separator, a name and an operator; its group begins after the separator. It
// also finds quoted text, closed or not, so that the search skips it.
var nextPattern = regexp.MustCompile(`[\s,]+(\{?(?:` + quotedPattern + `|[\pL\pN_][^\s"=!~,{}]*)\s*(?:=|!=|!~))|` + quotedPattern + `?`)

// split cuts a text before each matcher that follows a space or a comma outside quotes. The parts
// keep their separators. Alertmanager's parser would read "job=node instance=db1" as one matcher.
func split(text string) []string {
	var parts []string
	start := 0
	for _, found := range nextPattern.FindAllStringSubmatchIndex(text, -1) {
		if next := found[2]; next >= 0 && found[0] > 0 {
			parts, start = append(parts, text[start:next]), next
		}
	}
	return append(parts, text[start:])
}

var (
	pairPattern     = regexp.MustCompile(`(` + namePattern + `)\s*(=|!=|=~|!~)\s*(` + valuePattern + `)`)
	selectorPattern = regexp.MustCompile(`^\s*(` + wordPattern + `)?\{(?:\s*` + pairPattern.String() + `\s*,)*\s*(?:` + pairPattern.String() + `)?\s*\}[\s,]*`)
)

// CutSelector cuts a Prometheus selector, such as Down{job="node"}, from the start of text. It returns
// a text for each matcher; the optional name is the alertname. Without a selector, rest is all of text.
func CutSelector(text string) (matchers []string, rest string) {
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
