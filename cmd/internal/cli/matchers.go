package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/promslog"
	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
)

// matcherForms says how matchers are given on a command line.
const matcherForms = `A matcher is name=value, name!=value, name=~regex or name!~regex. A first
argument without any of these operators is an alertname.`

// withAlertname turns a first argument that is no matcher into one of the
// alertname.
func withAlertname(args []string) []string {
	if len(args) == 0 {
		return nil
	}
	out := append([]string(nil), args...)
	if !isMatcher(out[0]) {
		out[0] = "alertname=" + strconv.Quote(out[0])
	}
	return out
}

func isMatcher(arg string) bool { return strings.Contains(arg, "=") || strings.Contains(arg, "!~") }

// parseMatchers reads one matcher an argument, in Alertmanager's syntax.
func parseMatchers(args []string) ([]*labels.Matcher, error) {
	parse := compat.FallbackMatcherParser(promslog.NewNopLogger())
	var out []*labels.Matcher
	for _, arg := range withAlertname(args) {
		m, err := parse(arg, "command line")
		if err != nil {
			return nil, usagef("matcher %q: %w", arg, err)
		}
		out = append(out, m)
	}
	return out, nil
}

// silenceMatchers are the API's form of ms.
func silenceMatchers(ms []*labels.Matcher) []client.Matcher {
	out := make([]client.Matcher, 0, len(ms))
	for _, m := range ms {
		equal := m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp
		regex := m.Type == labels.MatchRegexp || m.Type == labels.MatchNotRegexp
		out = append(out, client.Matcher{Name: m.Name, Value: m.Value, IsRegex: regex, IsEqual: &equal})
	}
	return out
}

// matcherText shows a silence's matchers.
func matcherText(ms []client.Matcher) string {
	var out []string
	for _, m := range ms {
		op := "="
		switch equal := m.IsEqual == nil || *m.IsEqual; {
		case equal && m.IsRegex:
			op = "=~"
		case !equal && m.IsRegex:
			op = "!~"
		case !equal:
			op = "!="
		}
		out = append(out, m.Name+op+strconv.Quote(m.Value))
	}
	return strings.Join(out, " ")
}

// labelWords shows labels in the order of their names, as words that a shell and
// the commands take as matchers.
func labelWords(of map[string]string) string {
	words := make([]string, 0, len(of))
	for _, name := range slices.Sorted(maps.Keys(of)) {
		word := name + "=" + of[name]
		if shellWord(word) != word || of[name] == "" {
			word = shellWord((&labels.Matcher{Type: labels.MatchEqual, Name: name, Value: of[name]}).String())
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// shellWord quotes text where a shell would not take it as one word.
func shellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_=.:/@%+-"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// parsePairs reads name=value arguments, as annotations are given.
func parsePairs(what string, args []string) (map[string]string, error) {
	if len(args) == 0 {
		return nil, nil
	}
	out := make(map[string]string, len(args))
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, usagef("%s %q is not name=value", what, arg)
		}
		out[name] = unquoted(value)
	}
	return out, nil
}

// parseLabels reads an alert's labels; a first argument without "=" is its
// alertname.
func parseLabels(args []string) (map[string]string, error) {
	ms, err := parseMatchers(args)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(ms))
	for _, m := range ms {
		if m.Type != labels.MatchEqual {
			return nil, usagef("label %q: an alert's labels are name=value", fmt.Sprint(m))
		}
		out[m.Name] = m.Value
	}
	return out, nil
}

func unquoted(s string) string {
	if u, err := strconv.Unquote(s); err == nil {
		return u
	}
	return s
}

// completeWithin is how long a shell waits for a node's answer.
const completeWithin = 2 * time.Second

// complete completes arguments by what a node says; by nothing if it does not answer.
func (r *remote) complete(ask func(context.Context, *client.Client) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		var out []string
		r.timeout = completeWithin
		err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
			out, err = ask(ctx, c)
			return err
		})
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return out, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeAlerts completes the names of the alerts that fire.
func (r *remote) completeAlerts() cobra.CompletionFunc {
	return r.complete(func(ctx context.Context, c *client.Client) ([]string, error) {
		alerts, err := c.Alerts(ctx, client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true})
		slices.SortStableFunc(alerts, byUrgency)
		seen := make(map[string]bool)
		var out []string
		for i := range alerts {
			if name := alerts[i].Labels[alertname]; name != "" && !seen[name] {
				seen[name] = true
				out = append(out, cobra.CompletionWithDesc(name, titleOf(&alerts[i])))
			}
		}
		return out, err
	})
}
