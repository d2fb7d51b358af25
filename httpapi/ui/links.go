package ui

import (
	"fmt"
	"html/template"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"tocsin/dispatcher"
	"tocsin/dispatcher/text/wording"
)

// link is a link from an annotation. Key is its keyboard shortcut.
type link struct{ Text, URL, Key string }

// graphText is the caption of the link to the generator URL.
const graphText = "Graph"

// maxLinks limits the annotation links of an alert.
const maxLinks = 4

// alertLinks returns links for the annotations that are URLs. The runbook comes first, and the
// generator URL is added last.
func alertLinks(a *dispatcher.GroupedAlert) []link {
	var out []link
	for n, v := range a.Alert.Annotations.All() {
		target := safeURL(strings.TrimSpace(v))
		if target == "" || len(out) == maxLinks || slices.Contains(descriptionNames, n) {
			continue
		}
		l := link{Text: linkText(n), URL: target}
		if l.Text == "Runbook" {
			l.Key = "r"
			out = append([]link{l}, out...)
			continue
		}
		out = append(out, l)
	}
	if target := safeURL(a.Alert.GeneratorURL); target != "" {
		out = append(out, link{Text: graphText, URL: target})
	}
	return out
}

// linkText derives a caption from an annotation's name: "Runbook" from "runbook_url".
func linkText(annotation string) string {
	text := strings.ToLower(strings.ReplaceAll(clip(annotation), "_", " "))
	for _, end := range []string{" url", " link", " uri"} {
		text = strings.TrimSuffix(text, end)
	}
	if text == "" {
		return "Link"
	}
	first := []rune(text)
	first[0] = unicode.ToUpper(first[0])
	return string(first)
}

// safeURL returns the target if it is an HTTP or HTTPS URL, and otherwise "".
func safeURL(target string) string {
	if len(target) > maxURLBytes || !strings.HasPrefix(target, "http") {
		return ""
	}
	u, err := url.Parse(target)
	if err != nil || u.Host == "" || strings.ContainsAny(u.Host, `<>"'%`) || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	return target
}

// urlPattern finds URLs in text, with any punctuation that follows them.
var urlPattern = regexp.MustCompile("(?i)https?://[^\\s<>\"`]+")

// trimURL removes the surrounding text's punctuation from a match of urlPattern. before precedes the match.
func trimURL(before, match string) string {
	if strings.HasSuffix(before, "<") {
		match, _, _ = strings.Cut(match, "|") // Slack's <URL|label>
	}
	end := len(strings.TrimRight(match, ".,;:!?)'*"))
	// Parentheses that the URL has opened belong to it, as in Kibana's links.
	for range strings.Count(match[:end], "(") - strings.Count(match[:end], ")") {
		i := strings.IndexByte(match[end:], ')')
		if i < 0 {
			break
		}
		end += i + 1
	}
	return match[:end]
}

// linkify escapes text, and turns its URLs into links.
func linkify(text string) template.HTML {
	var b strings.Builder
	text, copied := wording.StripControls(text), 0
	for _, loc := range urlPattern.FindAllStringIndex(text, -1) {
		address := trimURL(text[:loc[0]], text[loc[0]:loc[1]])
		if target := template.HTMLEscapeString(safeURL(address)); target != "" {
			fmt.Fprintf(&b, `%s<a href="%s" rel="noreferrer">%[2]s</a>`, template.HTMLEscapeString(text[copied:loc[0]]), target)
			copied = loc[0] + len(address)
		}
	}
	return template.HTML(b.String() + template.HTMLEscapeString(text[copied:]))
}
