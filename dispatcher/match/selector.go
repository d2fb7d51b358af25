package match

import "regexp"

const (
	wordPattern = `[^\s"'\x60=!~,{}]+`
	termPattern = `(?:` + quotedPattern + `|` + wordPattern + `)`
)

var (
	pairPattern     = regexp.MustCompile(`(` + termPattern + `)\s*(=|!=|=~|!~)\s*(` + termPattern + `)`)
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
		matchers = append(matchers, pair[1]+pair[2]+pair[3])
	}
	return matchers, text[len(found[0]):]
}
