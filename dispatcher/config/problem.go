package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Problem and Problems are defined in package model, so that API clients can use them without
// importing this package.
type (
	Problem  = model.ConfigProblem
	Problems = model.ConfigProblems
)

// sortProblems returns ps in the order of the text, the YAML before the templates, without
// repeats.
func sortProblems(ps Problems, yamlName string) Problems {
	slices.SortStableFunc(ps, func(a, b Problem) int {
		if a.File != b.File {
			if a.File == yamlName {
				return -1
			}
			if b.File == yamlName {
				return 1
			}
			return strings.Compare(a.File, b.File)
		}
		if a.Line != b.Line {
			return a.Line - b.Line
		}
		return a.Column - b.Column
	})
	return slices.Compact(ps)
}

// Nearly all of Alertmanager's own titles, from a mail's subject to a page's summary, are the
// template subject. Ours is theirs plus a note on messages that were sent without a quorum:
// the reader must know that it may come twice, and that a silence may have been missed. A
// template file that defines subject again has the last word, as for all others.
const (
	subject = "__subject"
	plain   = "__subject_of_alertmanager"
	marked  = `{{ template "` + plain + `" . }}{{ if .RouteLabels.` + notify.LabelDegraded + ` }} (sent without a quorum){{ end }}`
)

// markSubject puts ours in the place of theirs.
func (t *templates) markSubject() error {
	text, html := t.text.Lookup(subject), t.html.Lookup(subject)
	if text == nil || html == nil {
		return fmt.Errorf("BUG: Alertmanager has no template %q any more", subject)
	}
	if _, err := t.text.AddParseTree(plain, text.Tree.Copy()); err != nil {
		return err
	}
	if _, err := t.html.AddParseTree(plain, html.Tree.Copy()); err != nil {
		return err
	}
	if _, err := t.text.New(subject).Parse(marked); err != nil {
		return err
	}
	_, err := t.html.New(subject).Parse(marked)
	return err
}

// nameWorst has the default messages to Slack and Rocket.Chat name the worst alerts.
// Alertmanager's have nothing but the title, of which a group with one critical alert
// among many warnings may have no word.
func (t *templates) nameWorst() error {
	for _, service := range []string{"slack", "rocketchat"} {
		name, text := service+".default.text", fmt.Sprintf("{{ %s %q . }}", notify.WorstFunc, service)
		if _, err := t.text.New(name).Parse(text); err != nil {
			return err
		}
		if _, err := t.html.New(name).Parse(text); err != nil {
			return err
		}
	}
	return nil
}

// advice says what to write instead, for mistakes that many make and that the parsers
// explain in words of their own; "" for all others. at is what is to blame, text the
// parser's complaint, p where the walker was.
func advice(at *yaml.Node, text string, p place) string {
	switch {
	case inBraces(at):
		return "a text that begins with {{ needs quotes; if Jinja or Helm should have replaced it, it was not rendered"
	case placeholder.MatchString(at.Value):
		return unfilled(at, p)
	case isURL(p.typ) && at.Kind == yaml.ScalarNode && !strings.Contains(at.Value, ":/"):
		return "needs http:// or https:// at its beginning"
	case strings.Contains(text, "start time cannot be equal or greater than end time"):
		from, to := lookup(at, "start_time"), lookup(at, "end_time")
		if to != nil && to.Value == "00:00" {
			return "a window that ends at midnight has the end_time 24:00"
		}
		if from != nil && to != nil && from.Value > to.Value {
			return fmt.Sprintf("a window over midnight takes two entries, %s to 24:00 and 00:00 to %s", from.Value, to.Value)
		}
	}
	for _, r := range rounds {
		if from, to, ok := strings.Cut(at.Value, ":"); ok && strings.Contains(text, r.complaint) {
			return fmt.Sprintf("%s goes on beyond the last one; write two entries, %s:%s and %s:%s", at.Value, from, r.last, r.first, to)
		}
	}
	return ""
}

// rounds are what ranges may want to go around, as november:february does, by the parser's
// complaint of it. It is only read.
var rounds = [...]struct{ complaint, last, first string }{
	{"is before start month", "december", "january"},
	{"is always before start day", "-1", "1"},
	{"end day must be negative", "-1", "1"},
}

// isURL reports whether a type is an address, secret or not.
func isURL(t reflect.Type) bool { return t != nil && (isSecretURL(t) || base(t).Name() == "URL") }

// inBraces reports whether a node is what YAML makes of {{ … }} without quotes: keys
// with values, the first key of which is that, too.
func inBraces(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.MappingNode
}

// placeholder is what other programs replace by the value of an environment variable.
var placeholder = regexp.MustCompile(`\$\{\w+\}`)

// unfilled is about a text with a placeholder. It shows no more of the text, which may
// be secret.
func unfilled(n *yaml.Node, p place) string {
	or := ""
	if p.inFile {
		or = fmt.Sprintf(", or use %s_file", p.key)
	}
	return fmt.Sprintf("%s is not replaced, because no environment variables are read here; fill it in before (envsubst does)%s", placeholder.FindString(n.Value), or)
}

// unrenderedText is for what another program should have made a configuration of.
const unrenderedText = "this looks like a template of Jinja or Helm that was not rendered"

var (
	tabbed     = regexp.MustCompile(`^ *(- *)?\t`)
	unrendered = regexp.MustCompile(`^\s*\{[{%]`)
	unquoted   = regexp.MustCompile("(?:^\\s*|: +|- +)(\\{\\{|[@`%*])")
)

// syntaxAdvice is advice for a line that is no YAML.
func syntaxAdvice(line, complaint string) string {
	switch m := unquoted.FindStringSubmatch(line); {
	case tabbed.MatchString(line):
		return "there is a tab in the indentation; YAML wants spaces"
	case unrendered.MatchString(line):
		return unrenderedText
	case m != nil:
		return fmt.Sprintf("a text that begins with %s needs quotes", m[1])
	case strings.HasPrefix(complaint, "mapping values are not allowed"):
		return "a text with a colon and a blank in it needs quotes"
	}
	return ""
}

// nearest is the candidate that is closest to a word, if it is close enough to
// be what was meant: at most two letters off, and at most a third of the word.
func nearest(word string, candidates []string) (string, bool) {
	best, distance := "", min(2, len(word)/3)+1
	for _, c := range slices.Sorted(slices.Values(candidates)) {
		if d := edits(word, c); d < distance {
			best, distance = c, d
		}
	}
	return best, best != ""
}

// didYouMean is a sentence's end that names the nearest candidate, or empty.
func didYouMean(word string, candidates []string) string {
	const longestWord = 100 // the search takes time that grows with the length
	if len(word) > longestWord {
		return ""
	}
	if c, ok := nearest(word, candidates); ok {
		return "; did you mean " + c + "?"
	}
	return ""
}

// edits counts the letters to insert, delete, replace or swap with their
// neighbour to make a into b.
func edits(a, b string) int {
	before, last := make([]int, len(b)+1), make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}

// InvalidError reports that a node cannot load a proposed configuration.
type InvalidError struct {
	Problems Problems
	// Node is the name of the node that rejected the configuration, or empty for the local node.
	Node string
}

// Error returns a summary. The details are in e.Problems.
func (e *InvalidError) Error() string {
	if e.Node != "" {
		return "node " + e.Node + " cannot load the configuration"
	}
	return "the configuration has problems"
}

// Unwrap returns model.ErrInvalid.
func (e *InvalidError) Unwrap() error { return model.ErrInvalid }
