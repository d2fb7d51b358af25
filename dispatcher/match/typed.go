package match

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/promslog"

	"tocsin/fsm/model"
)

// This file reads the matchers that people type into forms and commands. The API and the configuration
// keep Alertmanager's syntax.

const (
	typographicQuotes = `´‘’‚“”„«»‹›＂「」`
	// otherQuotedPattern leaves out the values whose meaning would change in double quotes.
	otherQuotedPattern = `'(?:[^'"\\]|\\[^'"])*'|\x60[^\x60"\\]*\x60|` +
		`[` + typographicQuotes + `](?:[^"\\` + typographicQuotes + `]|\\[^"])*[` + typographicQuotes + `]`
)

// typedPattern finds a matcher. Its groups are the operator, a value in other quotes, and a semicolon
// after the value. It also finds quoted text, closed or not, so that the search skips it.
var typedPattern = regexp.MustCompile(`(?:` + namePattern + `)\s*(={2,3}|=~|!~|!=|=)\s*` +
	`(?:` + quotedPattern + `?|(` + otherQuotedPattern + `)|[^\s,;]*)(;\s*)?|` + quotedPattern + `?`)

// respell corrects the habits of other languages: single or typographic quotes around a value, "==", and a
// semicolon or "and" between matchers. Alertmanager would take each as part of the value. Text in double
// quotes stays.
func respell(text string) string {
	var out strings.Builder
	done := 0
	replace := func(from, to int, with string) {
		out.WriteString(text[done:from] + with)
		done = to
	}
	all := typedPattern.FindAllStringSubmatchIndex(text, -1)
	for i, found := range all {
		operator, value, semicolon := found[2:4], found[4:6], found[6:8]
		if operator[0] >= 0 && strings.HasPrefix(text[operator[0]:operator[1]], "==") {
			replace(operator[0], operator[1], "=")
		}
		if value[0] >= 0 && (value[1] == len(text) || strings.IndexByte(" \t\r\n,;}", text[value[1]]) >= 0) {
			_, opening := utf8.DecodeRuneInString(text[value[0]:])
			_, closing := utf8.DecodeLastRuneInString(text[:value[1]])
			replace(value[0], value[1], `"`+text[value[0]+opening:value[1]-closing]+`"`)
		}
		if operator[0] < 0 || i+1 == len(all) || all[i+1][2] < 0 {
			continue
		}
		switch next := all[i+1][0]; {
		case semicolon[1] == next:
			replace(semicolon[0], next, ", ")
		case semicolon[0] < 0 && IsAnd(strings.Trim(text[found[1]:next], " \t\r\n,")):
			replace(found[1], next, ", ")
		}
	}
	return out.String() + text[done:]
}

// IsAnd reports whether people use word to demand both of two conditions.
func IsAnd(word string) bool { return strings.EqualFold(word, "and") || word == "&&" }

// IsOr reports whether people use word to allow either of two conditions.
func IsOr(word string) bool { return strings.EqualFold(word, "or") || word == "||" }

// ErrOr is the error for a word that [IsOr] beside matchers.
var ErrOr = errors.New(`all matchers must match, so "or" has no meaning; for two values of a label, write name=~"a|b"`)

var anyQuotedPattern = regexp.MustCompile(quotedPattern + `?`)

// bareNamePattern matches the name of an alert without an operator, as splitTyped returns it. Its classes of
// letters are too large to compile at the start of every command.
var bareNamePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([\pL\pN_][\pL\pN_:.-]*)[\s,]*$`)
})

// alertnamePattern matches the start of a matcher whose value is an alert's name. Its further words can't be another name.
var alertnamePattern = regexp.MustCompile(`^\s*alertname\s*=[^~]`)

// ParseTyped parses a form's fields, as splitTyped divides them. A first word without an operator, such as DiskFull, is
// the alertname. It refuses any other word that would become part of a value, unless that value is in quotes.
func ParseTyped(texts []string) ([]*labels.Matcher, error) {
	var parts []string
	for _, text := range texts {
		split, _ := splitTyped(text)
		if name := bareNamePattern().FindStringSubmatch(split[0]); name != nil {
			split[0] = EqualText("alertname", name[1])
		}
		parts = append(parts, split...)
	}
	for _, part := range parts {
		bare := anyQuotedPattern.ReplaceAllString(part, `""`)
		words := strings.Fields(strings.TrimRight(strings.TrimLeft(bare[max(0, strings.IndexAny(bare, "=!")):], "=!~"), ", \t\r\n"))
		switch later := words[min(1, len(words)):]; {
		case slices.ContainsFunc(later, IsOr):
			return nil, ErrOr
		case slices.ContainsFunc(later, IsAnd):
			return nil, errors.New(`"and" needs a matcher such as name=value on each side; ` +
				`if the word belongs to the value, put that in double quotes`)
		case len(later) > 0 && HasOperator(bare) && !alertnamePattern.MatchString(bare):
			return nil, fmt.Errorf(`%.200q has a word after the matcher; put an alert's name first, `+
				`and a value with spaces in double quotes`, strings.Trim(part, ", "))
		}
	}
	return Parse(parts)
}

// Explain rewrites the terse errors of Alertmanager's parser for somebody who has typed a matcher.
func Explain(err error) error {
	if bad, ok := errors.AsType[*syntax.Error](err); ok {
		return fmt.Errorf(`the regular expression is not valid (%s); write .* for any text, and put \\ before a special character`, bad.Code)
	}
	switch cause, text, _ := strings.Cut(err.Error(), ": "); cause {
	case "bad matcher format":
		return fmt.Errorf(`%.200q needs a label, an operator and a value, as in job=node or instance=~"db.*"`, strings.TrimSpace(text))
	case "matcher value contains unescaped double quote":
		return fmt.Errorf(`put the whole value %.200s in double quotes, and write \" for a quote within it`, text)
	}
	return err
}

// ParseArgs parses a command's arguments, each of which is a selector or one matcher. A first argument without
// an operator, such as DiskFull, is the alertname. texts has a text for [Parse] for each matcher.
func ParseArgs(args []string) (ms []*labels.Matcher, texts []string, _ error) {
	for i, arg := range args {
		switch parts, isSelector := splitTyped(arg); {
		case IsAnd(arg) && i > 0 && i+1 < len(args): // all matchers must match anyway
		case isSelector, len(parts) == 1 && HasOperator(arg):
			texts = append(texts, parts...)
		case i == 0 && !HasOperator(arg):
			texts = append(texts, EqualText("alertname", arg))
		default: // it is refused below
			texts = append(texts, arg)
		}
	}
	parse := compat.FallbackMatcherParser(promslog.NewNopLogger())
	for _, text := range texts {
		if err := new(Work).AddText(text); err != nil {
			return nil, nil, err
		}
		if IsOr(text) {
			return nil, nil, ErrOr
		}
		if parts, _ := splitTyped(text); len(parts) > 1 {
			return nil, nil, fmt.Errorf("argument %q contains several matchers\nHint: pass each as its own argument, "+
				"write a selector with one alert name ('{alertname=\"a\", b=\"c\"}'), or put the value in double quotes: 'name=\"a b=c\"'", text)
		}
		m, err := parse(text, "command line")
		if err != nil {
			return nil, nil, fmt.Errorf("matcher %q: %w\n"+
				"Hint: put values in double quotes, and give one alert name, as in 'job=\"node\"' or 'Down{job=\"node\"}'", text, err)
		}
		ms = append(ms, m)
	}
	return ms, texts, nil
}

// CheckSeparators returns an error if ParseArgs has taken a comma for the end of a value in ms. The matcher
// env!="prod," would match production too. Labels need no such check: a refused alert would be lost.
func CheckSeparators(ms []*labels.Matcher, args []string) error {
	for _, m := range ms {
		isUnquoted := func(arg string) bool { return strings.HasSuffix(strings.TrimSpace(arg), m.Value) }
		if endsInSeparator(m.Value) && slices.ContainsFunc(args, isUnquoted) {
			return fmt.Errorf("the value %q ends in a comma\n"+
				"Hint: separate matchers with spaces only; if the comma belongs to the value, write %s", m.Value, model.ShellQuote(Text(m)))
		}
	}
	return nil
}

// endsInSeparator reports whether value ends in its only comma. One with further commas, such as ",web,prod,", is a list.
func endsInSeparator(value string) bool {
	return strings.HasSuffix(value, ",") && strings.Count(value, ",") == 1
}

// HasOperator reports whether text is meant as a matcher, rather than as a name or an ID.
func HasOperator(text string) bool {
	return strings.Contains(text, "=") || strings.Contains(text, "!~")
}

// TypingHints tells the user how the typed texts were read as ms, if that is not obvious.
func TypingHints(ms []*labels.Matcher, typed ...string) []string {
	hints := QuoteWarnings(ms)
	if len(ms) > 0 && slices.ContainsFunc(typed, func(text string) bool { return respell(text) != text }) {
		hints = append(hints, "read as "+ListText(ms)+"; a value in straight double quotes is taken as it is")
	}
	for _, m := range ms {
		if meant := asPattern(m); meant != nil {
			hints = append(hints, fmt.Sprintf("the matcher %s compares the exact text; for a pattern, write %s", Text(m), Text(meant)))
		}
	}
	return hints
}

// asPattern returns the regular expression that the value of an = or != matcher seems to mean, or nil.
func asPattern(m *labels.Matcher) *labels.Matcher {
	t, isExact := map[labels.MatchType]labels.MatchType{
		labels.MatchEqual:    labels.MatchRegexp,
		labels.MatchNotEqual: labels.MatchNotRegexp,
	}[m.Type]
	// A value with spaces is more likely a sentence or a query.
	if !isExact || !strings.ContainsAny(m.Value, "|*") || strings.Contains(m.Value, " ") || len(m.Value) > maxValueLen {
		return nil
	}
	return &labels.Matcher{Type: t, Name: m.Name, Value: strings.NewReplacer(".*", ".*", "*", ".*").Replace(m.Value)}
}
