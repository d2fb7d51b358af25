package match

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/promslog"

	"tocsin/fsm/model"
)

// UpstreamType converts a match type to Alertmanager's type.
func UpstreamType(t model.MatchType) labels.MatchType {
	switch t {
	case model.MatchEqual:
		return labels.MatchEqual
	case model.MatchNotEqual:
		return labels.MatchNotEqual
	case model.MatchRegexp:
		return labels.MatchRegexp
	default:
		return labels.MatchNotRegexp
	}
}

// AddText is like Add, for the regular expressions in a comma-separated list of matchers. Call it
// before Alertmanager's parsers, because they compile the expressions, and compiling alone can take
// seconds and gigabytes. AddText ignores syntax errors, leaving them to those parsers.
func (w *Work) AddText(text string) error {
	before, highest := *w, *w
	// Alertmanager tries both its UTF-8 and its classic syntax before it chooses one, so count the
	// most expensive result. Its parsers compile each expression as they reach it, so those before
	// a syntax error count too.
	for _, expressions := range [][]string{utf8Expressions(text), classicExpressions(splitClassic(text)...), classicExpressions(text)} {
		*w = before
		for _, expression := range expressions {
			if err := w.Add(expression); isCostly(err) {
				return err
			}
		}
		highest = max(highest, *w)
	}
	*w = highest
	return nil
}

// utf8Expressions returns the values that follow =~ and !~ in the UTF-8 syntax.
func utf8Expressions(text string) []string {
	reserved := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("{}!=~,\\\"'`", r) }
	var out []string
	for text != "" {
		isExpression := text[0] == '~'
		if isExpression {
			text = strings.TrimLeftFunc(text[1:], unicode.IsSpace)
		}
		var value string
		if strings.HasPrefix(text, `"`) {
			quoted, err := strconv.QuotedPrefix(text)
			if err != nil {
				break
			}
			value, _ = strconv.Unquote(quoted)
			text = text[len(quoted):]
		} else if !isExpression {
			text = text[1:]
		} else if end := strings.IndexFunc(text, reserved); end >= 0 {
			value, text = text[:end], text[end:]
		} else {
			value, text = text, ""
		}
		if isExpression {
			out = append(out, value)
		}
	}
	return out
}

// splitClassic splits a list of matchers in the classic syntax at the commas outside quotes.
func splitClassic(text string) []string {
	text = strings.TrimSuffix(strings.TrimPrefix(text, "{"), "}")
	var out []string
	start := 0
	quoted := false
	escaped := false
	for i, c := range text {
		if c == ',' && !quoted {
			out = append(out, text[start:i])
			start = i + 1
		} else if c != ',' { // in Alertmanager, a comma does not end an escape
			quoted = quoted != (c == '"' && !escaped)
			escaped = c == '\\' && !escaped
		}
	}
	return append(out, strings.TrimSpace(text[start:]))
}

// classicExpressions returns the regular expressions of single matchers in the classic syntax. It
// parses them with the operator =, which compiles nothing.
func classicExpressions(matchers ...string) []string {
	var out []string
	for _, text := range matchers {
		if i := strings.IndexAny(text, "=!"); i >= 0 && strings.HasPrefix(text[i+1:], "~") {
			if m, err := labels.ParseMatcher(text[:i] + "= " + text[i+2:]); err == nil {
				out = append(out, m.Value)
			}
		}
	}
	return out
}

// ToModel converts a matcher to the form in which silences store it.
func ToModel(m *labels.Matcher) model.Matcher {
	t := model.MatchEqual
	for t < model.MatchNotRegexp && UpstreamType(t) != m.Type {
		t++
	}
	return model.Matcher{Type: t, Name: m.Name, Value: m.Value}
}

// Text returns m in a form that Parse accepts, and that a browser sends back unchanged. strconv.Quote
// alone is no substitute: the classic syntax takes most of its escapes literally.
func Text(m *labels.Matcher) string {
	if strings.ContainsAny(m.Name+m.Value, "\r\x00") { // the quoted name rules out the classic syntax
		return strconv.Quote(m.Name) + m.Type.String() + strconv.Quote(m.Value)
	}
	return m.String()
}

// ListText returns the [Text] of each matcher, separated by commas.
func ListText(ms []*labels.Matcher) string {
	texts := make([]string, len(ms))
	for i, m := range ms {
		texts[i] = Text(m)
	}
	return strings.Join(texts, ",")
}

// EqualText returns the [Text] of the matcher for a label.
func EqualText(name, value string) string {
	return Text(&labels.Matcher{Type: labels.MatchEqual, Name: name, Value: value})
}

// ShellArg is like EqualText, but returns an argument for a shell, with quotes only if it needs them.
func ShellArg(name, value string) string {
	switch word := name + "=" + value; {
	case strings.HasPrefix(name, "-"): // it must not be taken for a flag
		return model.ShellQuote(strconv.Quote(name) + "=" + strconv.Quote(value))
	case model.ShellQuote(word) != word, value == "", strings.Count(word, "=") > 1, respell(word) != word, endsInSeparator(value):
		return model.ShellQuote(EqualText(name, value))
	default:
		return word
	}
}

// openQuotePattern matches a text that ends within double quotes.
var openQuotePattern = regexp.MustCompile(`(?s)^(?:[^"\\]|\\.|` + quotedPattern + `)*"(?:[^"\\]|\\.)*\\?$`)

// maxParsed limits the result of Parse, because a search may test each matcher against every alert.
const maxParsed = 10_000

// Parse parses matchers entered by a user. Each text may contain several matchers. The error wraps
// ErrCostly if the regular expressions together exceed MaxWork.
func Parse(texts []string) ([]*labels.Matcher, error) {
	parse := compat.FallbackMatchersParser(promslog.NewNopLogger()) // the same parser as the CLI
	var out []*labels.Matcher
	var work Work
	for _, text := range texts {
		if strings.Trim(text, "{} ") == "" {
			continue
		}
		if err := work.AddText(text); err != nil {
			return nil, err
		}
		if strings.HasSuffix(text, "}") && strings.Index(strings.TrimSpace(text), "{") > 0 &&
			strings.Count(text, "{") == strings.Count(text, "}") {
			text += "," // or the classic parser would drop the last brace of x=~a{2}
		}
		ms, err := parse(text, "request")
		if err != nil && openQuotePattern.MatchString(text) {
			return nil, fmt.Errorf(`a closing quote is missing in %.200s (within a value, write \")`, text)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, ms...)
		if len(out) > maxParsed {
			return nil, fmt.Errorf("there are more than %d matchers", maxParsed)
		}
	}
	return out, nil
}

// FromConfig merges the deprecated forms match and match_re of a route or an inhibition rule with its matchers.
func FromConfig(equal map[string]string, regexps amcommon.MatchRegexps, ms amcommon.Matchers) (all labels.Matchers, _ error) {
	for name, value := range equal {
		all = append(all, &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: value})
	}
	for name, re := range regexps {
		// Alertmanager recompiles the anchored expression, so the anchors appear in a route's key.
		m, err := labels.NewMatcher(labels.MatchRegexp, name, re.String())
		if err != nil {
			return nil, fmt.Errorf("compile matcher of %s: %w", name, err)
		}
		all = append(all, m)
	}
	return append(all, ms...), nil
}
