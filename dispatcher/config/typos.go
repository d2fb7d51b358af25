package config

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/text/textfile"
	"tocsin/dispatcher/text/walltime"
)

// This file finds values that are valid, but don't mean what they seem to mean. They keep the meaning
// that Alertmanager gives them.

// warn records a warning at a node.
func (d *document) warn(at *yaml.Node, message string) {
	d.warnings = append(d.warnings, d.problem(at, message))
}

// warnTypos warns about the value at p. It must run after checkRegexpCost, because it compiles matchers.
func (w *walker) warnTypos(p position) {
	isMainFormat := w.decodeAs == nil
	switch {
	case deref(p.typ) == matchersType:
		w.warnQuotedMatchers(p.node)
	case isMainFormat && isInteger(p.typ) && isMisreadNumber(p.node):
		w.doc.warn(p.node, withKey(p.key, "this is read as "+strconv.Itoa(valueOf[int](p.node))+"; "+numberAdvice))
	case p.templated: // the keys below have other meanings in an integration
	case slices.Contains([]string{"match", "match_re", "source_match", "source_match_re", "target_match", "target_match_re"}, p.key):
		for _, n := range p.node.Content {
			w.warnQuotes(n)
		}
	case p.key == "group_by" || p.key == "equal" || p.key == "by":
		for _, n := range elements(p.node) {
			w.warnQuotes(n)
			if strings.ContainsFunc(n.Value, unicode.IsSpace) && n.Style == 0 {
				w.doc.warn(n, withKey(p.key, strconv.Quote(n.Value)+" is one label; separate labels with commas, or put this one in double quotes"))
			}
		}
	case p.key == "zone" || p.key == "time_zone" || p.key == "location":
		if err := walltime.CheckZoneName(p.node.Value); err != nil {
			w.doc.warn(p.node, withKey(p.key, err.Error()))
		}
	}
}

func (w *walker) warnQuotedMatchers(list *yaml.Node) {
	for _, n := range elements(list) {
		if !strings.ContainsFunc(n.Value, match.IsOtherQuote) {
			continue // parsing every matcher again would be slow
		}
		for _, warning := range match.QuoteWarnings(valueOf[amcommon.Matchers](listNode(n, n))) {
			w.doc.warn(n, warning)
		}
	}
}

func (w *walker) warnQuotes(n *yaml.Node) {
	if warning := match.QuoteWarning(n.Value); warning != "" {
		w.doc.warn(n, warning)
	}
}

const numberAdvice = "write a whole number without a point or leading zeros, such as 10000"

// thousands matches a number that may have a point between its thousands.
var thousands = regexp.MustCompile(`\.\d{3}$`)

func isInteger(t reflect.Type) bool {
	zero := reflect.Zero(deref(t))
	return (zero.CanInt() || zero.CanUint()) && !hasUnmarshaler(t)
}

// isMisreadNumber reports whether the integer at n may differ from what its author meant: YAML reads
// 10.000 as 10, 1.5 as 1, and 010 as 8. The forms that programs write, 10.0 and 1e+06, are fine.
func isMisreadNumber(n *yaml.Node) bool {
	if tag := n.ShortTag(); tag != "!!int" && tag != "!!float" {
		return false
	}
	written, err := strconv.ParseFloat(strings.ReplaceAll(n.Value, "_", ""), 64)
	return err == nil && (written != float64(valueOf[int](n)) || thousands.MatchString(n.Value))
}

// isCommentedOut reports whether the value of a key became a comment, as in channel: #ops.
func isCommentedOut(key, value *yaml.Node) bool {
	comment := key.LineComment + value.LineComment
	return isNull(value) && value.Value == "" && len(comment) > 1 && comment[1] != ' '
}

var (
	oddCharacter = regexp.MustCompile(`([^\P{Zs} ]|\p{Cf})`)
	// oddSpace matches an invisible character in a line's indentation, around its key, or at its end.
	oddSpace = regexp.MustCompile(`(?m)^[ -]*(?:[\w./-]+:? *)?` + oddCharacter.String() + `|` + oddCharacter.String() + `\r?$`)
)

// findOddSpace returns a problem for the first character that looks like a space or like nothing, but
// that YAML takes for a letter. Such a character may be intended, so it only explains other problems.
func findOddSpace(name string, text []byte) Problems {
	text = bytes.TrimPrefix(text, []byte(textfile.Mark))
	m := oddSpace.FindSubmatchIndex(text)
	if m == nil {
		return nil
	}
	r, size := utf8.DecodeRune(text[max(m[2], m[4]):])
	before := text[:max(m[2], m[4])+size]
	kind := "an invisible character"
	if unicode.IsSpace(r) {
		kind = "a no-break or other special space"
	}
	return Problems{{
		File: name, Line: bytes.Count(before, []byte("\n")) + 1, Column: utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]),
		Message: fmt.Sprintf("there is %s (%U) here, which YAML takes for a letter; delete it, or type a space instead", kind, r),
	}}
}
