package match

import "regexp"

const quotedPattern = `"(?:[^"\\]|\\.)*"`

// nextPattern finds a separator, a name and an operator; its group begins after the separator. It
// also finds quoted text, closed or not, so that the search skips it.
var nextPattern = regexp.MustCompile(`[\s,]+(\{?(?:` + quotedPattern + `|[\pL\pN_][^\s"=!~,{}]*)\s*(?:=|!=|!~))|` + quotedPattern + `?`)

// Split cuts a text before each matcher that follows a space or a comma outside quotes. The parts
// keep their separators. Alertmanager's parser would read "job=node instance=db1" as one matcher.
func Split(text string) []string {
	var parts []string
	start := 0
	for _, found := range nextPattern.FindAllStringSubmatchIndex(text, -1) {
		if next := found[2]; next >= 0 && found[0] > 0 {
			parts, start = append(parts, text[start:next]), next
		}
	}
	return append(parts, text[start:])
}
