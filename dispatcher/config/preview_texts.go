package config

import (
	"regexp"
	"strings"
	"unicode"
)

// edit replaces a part of a text.
type edit struct {
	span
	with string
}

// text returns a setting without the constants that a view hides at the given exposure.
func (m *previewMasker) text(source string, e exposure) string {
	constants, ok := printedConstants(source)
	if !ok {
		return "{{" // it fails as the source does
	}
	var edits []edit
	switch {
	case e == showAll:
	case e == showText:
		for _, at := range urlInText.FindAllStringIndex(source, -1) {
			edits = append(edits, m.urlEdits(source, span{at[0], at[1]}, constants)...)
		}
	case e == showURL:
		edits = m.urlEdits(source, span{0, len(source)}, constants)
	case !strings.Contains(source, "{{") && !closingTag.MatchString(source):
		return m.standIn()
	default:
		syntax := dataSyntax
		if closingTag.MatchString(source) {
			syntax = markupSyntax
		}
		for _, c := range constants {
			for _, part := range c.split(source, syntax) {
				edits = append(edits, m.hide(source, part)...)
			}
		}
	}
	var out strings.Builder
	end := 0
	for _, x := range edits {
		out.WriteString(source[end:x.from] + x.with)
		end = x.to
	}
	return out.String() + source[end:]
}

// A hidden text keeps the syntax and the keys of JSON or XML, as a view keeps the keys of a mapping. Otherwise its
// output could not be parsed.
var (
	dataSyntax   = regexp.MustCompile(`\\?"[\w.-]+\\?"\s*:|\\?"|\\[nt]|[{}\[\],'\n]`)
	markupSyntax = regexp.MustCompile(dataSyntax.String() + `|</?[A-Za-z]+|/?>|\s[A-Za-z]+="`)
	// closingTag tells XML from a generated password, which may contain "</".
	closingTag = regexp.MustCompile(`</[A-Za-z][\w:.-]*>`)
)

// urlEdits hides the constants in the URL at the given place. The start of the URL stays as a view shows it.
func (m *previewMasker) urlEdits(source string, url span, constants []constant) (edits []edit) {
	for _, c := range constants {
		c.from, c.to = max(c.from, url.from), min(c.to, url.to)
		if c.from >= c.to {
			continue
		}
		// An action may follow in the middle of a password or a host, which the start alone does not reveal.
		start := harmlessURL(c.in(source))
		if c.from == url.from && strings.HasPrefix(harmlessURL(url.in(source)), start) {
			edits = append(edits, edit{c.span, strings.ReplaceAll(start, urlMark, m.standIn())})
		} else {
			edits = append(edits, m.hide(source, c)...)
		}
	}
	return edits
}

// hide replaces a constant, but for the white space and the YAML indicators around it. Mere punctuation stays.
func (m *previewMasker) hide(source string, c constant) []edit {
	text := c.in(source)
	switch {
	case c.isNumber:
		return []edit{{c.span, `"` + m.standIn() + `"`}}
	case !strings.ContainsFunc(text, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }):
		return nil
	}
	from := c.to - len(strings.TrimLeft(text, " \t\n-:"))
	to := c.from + len(strings.TrimRight(text, " \t\n:"))
	return []edit{{span{from, to}, m.standIn()}}
}
