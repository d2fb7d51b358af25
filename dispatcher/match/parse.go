package match

import (
	"strings"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/matcher/parse"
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
// seconds and gigabytes. AddText ignores syntax errors, leaving them to those parsers. It counts
// literal values as if they were expressions.
func (w *Work) AddText(text string) error {
	text = withoutExpressions(text)
	before, highest := *w, *w
	// Alertmanager tries both its UTF-8 and its classic syntax before it chooses one, so count the
	// most expensive result.
	for _, parser := range []func(string) (labels.Matchers, error){
		parse.Matchers,
		func(s string) (labels.Matchers, error) { return labels.ParseMatchers(s) },
		func(s string) (labels.Matchers, error) {
			m, err := labels.ParseMatcher(s)
			return labels.Matchers{m}, err
		},
	} {
		ms, err := parser(text)
		if err != nil {
			continue
		}
		*w = before
		for _, m := range ms {
			if err := w.Add(m.Value); isCostly(err) {
				return err
			}
		}
		highest = max(highest, *w)
	}
	*w = highest
	return nil
}

// withoutExpressions replaces the operators =~ and !~ with =, so that the result can be parsed
// without compiling any expression. It adds a space so that a following ~ does not become part of
// the operator.
func withoutExpressions(text string) string {
	var out strings.Builder
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text):
			out.WriteByte(c)
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '=' || c == '!') && i+1 < len(text) && text[i+1] == '~':
			out.WriteString("= ")
			i++
			continue
		}
		out.WriteByte(text[i])
	}
	return out.String()
}

// ToModel converts a matcher to the form in which silences store it.
func ToModel(m *labels.Matcher) model.Matcher {
	t := model.MatchEqual
	for t < model.MatchNotRegexp && UpstreamType(t) != m.Type {
		t++
	}
	return model.Matcher{Type: t, Name: m.Name, Value: m.Value}
}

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
		ms, err := parse(text, "request")
		if err != nil {
			return nil, err
		}
		out = append(out, ms...)
	}
	return out, nil
}
