package ui

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/why"
)

// asked is what the address asks of the list of alerts. The zero value asks for all.
type asked struct {
	// Query is words and matchers, as they were typed.
	Query string
	// Receiver is a name, or a regular expression for all of it, as the API takes it:
	// messages hold names, bookmarks the latter.
	Receiver string
	// Severity is critical, warning or info, State a reason why no one is notified.
	Severity, State string
	// By is the label that the list is grouped by; empty: by severity.
	By   string
	Page int
	// Problem says what could not be read, and does not count.
	Problem string
	// Matchers is the query, if it is nothing but matchers: it can be silenced.
	Matchers string

	pattern  *regexp.Regexp
	words    []string
	matchers alert.Filter
}

func askedOf(q url.Values) *asked {
	a := &asked{Receiver: q.Get("receiver"), Severity: q.Get("severity"), State: q.Get("state"), By: q.Get("by")}
	a.Page, _ = strconv.Atoi(q.Get("page"))
	a.Query = strings.TrimSpace(strings.Join(append([]string{q.Get("q")}, q["filter"]...), " "))
	if re, err := match.CompileRegexp(a.Receiver); err == nil {
		a.pattern = re
	}
	words, texts := split(a.Query)
	ms, err := match.Parse(texts)
	if err != nil {
		a.Problem = fmt.Sprintf("This cannot be read: %v", err)
	}
	a.words, a.matchers = words, match.NewFilter(ms)
	if len(words) == 0 && len(ms) > 0 {
		a.Matchers = matchersText(ms)
	}
	return a
}

// matcherPattern finds matchers among words: a name, an operator, and a value with or
// without quotes.
var matcherPattern = regexp.MustCompile(`(?:"(?:[^"\\]|\\.)*"|[^\s"=!~,{}]+)\s*(?:=~|!~|!=|=)\s*(?:"(?:[^"\\]|\\.)*"|[^\s,{}]*)`)

// split parts words to search for from matchers.
func split(query string) (words, matchers []string) {
	matchers = matcherPattern.FindAllString(query, -1)
	rest := matcherPattern.ReplaceAllString(query, " ")
	for _, w := range strings.FieldsFunc(rest, func(r rune) bool { return strings.ContainsRune(" \t\n,{}\"", r) }) {
		words = append(words, strings.ToLower(w))
	}
	return words, matchers
}

// Any reports whether the address asks for less than everything.
func (a *asked) Any() bool {
	return a.Query != "" || a.Receiver != "" || a.Severity != "" || a.State != ""
}

// params are what the address says, but for the page.
func (a *asked) params() map[string]string {
	return map[string]string{"q": a.Query, "receiver": a.Receiver, "severity": a.Severity, "state": a.State, "by": a.By}
}

// With is the address of the same question with another parameter: an empty value takes
// it away.
func (a *asked) With(name, value string) string {
	params := a.params()
	params[name] = value
	q := url.Values{}
	for n, v := range params {
		if v != "" {
			q.Set(n, v)
		}
	}
	return "./" + strings.TrimSuffix("?"+q.Encode(), "?")
}

// At is the address of another page of the same list.
func (a *asked) At(page int) string { return a.With("page", strconv.Itoa(page)) }

// silence is the address of a silence of what is asked for: by the matchers that were
// typed, if there is nothing else.
func (a *asked) silence() string {
	if a.Matchers != "" && a.Receiver == "" && a.Severity == "" {
		return address("silence-new", "filter", a.Matchers)
	}
	return "silence-new" + strings.TrimPrefix(a.With("page", ""), "./")
}

// Kept are the parameters that a new search keeps.
func (a *asked) Kept() map[string]string {
	kept := a.params()
	delete(kept, "q")
	delete(kept, "by") // the form has fields for both
	maps.DeleteFunc(kept, func(_, v string) bool { return v == "" })
	return kept
}

// choose is the alerts that the query and the receiver ask for. Groups without any are
// left out. It ends early if the reader leaves: matchers may be costly.
func (a *asked) choose(ctx context.Context, views []dispatcher.GroupView) []dispatcher.GroupView {
	if a.Query == "" && a.Receiver == "" {
		return views
	}
	return filter(views, func(g *dispatcher.GroupView, x *dispatcher.GroupedAlert) bool {
		return ctx.Err() == nil && a.takes(g.Receiver) && a.matchers.Match(x.Labels) && a.finds(x)
	})
}

// kind is the alerts of the severity and state that are asked for.
func (a *asked) kind(views []dispatcher.GroupView) []dispatcher.GroupView {
	if a.Severity == "" && a.State == "" {
		return views
	}
	return filter(views, func(_ *dispatcher.GroupView, x *dispatcher.GroupedAlert) bool {
		state := why.StateOf(x)
		if a.State != "" {
			return state == a.State && (a.Severity == "" || why.SeverityOf(x).String() == a.Severity)
		}
		return state == why.Firing && why.SeverityOf(x).String() == a.Severity
	})
}

func filter(views []dispatcher.GroupView, takes func(*dispatcher.GroupView, *dispatcher.GroupedAlert) bool) []dispatcher.GroupView {
	var out []dispatcher.GroupView
	for _, g := range views {
		var left []dispatcher.GroupedAlert
		for i := range g.Alerts {
			if takes(&g, &g.Alerts[i]) {
				left = append(left, g.Alerts[i])
			}
		}
		if g.Alerts = left; len(left) > 0 {
			out = append(out, g)
		}
	}
	return out
}

func (a *asked) takes(receiver string) bool {
	return a.Receiver == "" || receiver == a.Receiver || a.pattern != nil && a.pattern.MatchString(receiver)
}

// finds reports whether each word is somewhere in the alert.
func (a *asked) finds(x *dispatcher.GroupedAlert) bool {
	return !slices.ContainsFunc(a.words, func(word string) bool {
		for _, v := range x.Labels.All() {
			if strings.Contains(strings.ToLower(v), word) {
				return false
			}
		}
		for n, v := range x.Annotations.All() {
			if (n == "summary" || n == "description") && strings.Contains(strings.ToLower(v), word) {
				return false
			}
		}
		return true
	})
}

func matchersText(ms []*labels.Matcher) string {
	texts := make([]string, len(ms))
	for i, m := range ms {
		texts[i] = m.String()
	}
	return strings.Join(texts, ",")
}
