package ui

import (
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/dispatcher/why/timeline"
)

// row is a group, or a fold of groups, as the list shows it.
type row struct {
	// ID is empty for a fold.
	ID string
	// Kind is the severity's class, Word its name.
	Kind, Word string
	Held       bool
	Title      string
	// More counts the other alerts.
	More  int
	Name  string
	Chips []chip
	Links []link
	Who   timeline.Verdict
	Since time.Time
	// Again says how often it has fired, Notes counts its notes. Unsilenced is when its silence
	// expired, if that was a short time ago.
	Again      string
	Notes      int
	Unsilenced time.Time
	// Where is what a line of a fold differs in, Spread what a fold is spread over.
	Where, Spread string
	Lines         []row
	// MoreLines counts the groups of a fold that did not fit; Filter finds them all.
	MoreLines int
	Filter    string
	// Silence leads to a silence of these alerts; empty if who asks may not.
	Silence string
	// Acked: somebody works on all of these. Ack and Stop are the addresses that say so and
	// take it back; empty if who asks may not.
	Acked     bool
	Ack, Stop string
}

// chip is a label as a link that filters by it.
type chip struct{ Text, Query string }

// link leads to what somebody wrote into an annotation.
type link struct{ Text, Address, Key string }

// rowOf is the row of one group.
func (l *list) rowOf(g *why.Group) row {
	r := l.lineOf(g)
	r.Name = clip(g.Name())
	r.Chips, r.Links = chipsOf(g.Labels), linksOf(g.Lead)
	return r
}

// lineOf has what a line of a fold shows, too.
func (l *list) lineOf(g *why.Group) row {
	r := row{
		ID: g.ID(), Kind: classOf(g.Severity), Word: wordOf(g.Severity), Held: g.Held,
		Title: titleOf(g.Lead), More: g.Shown - 1, Where: clip(alert.Location(g.Labels)),
		Since: alert.Time(g.Lead.StartsAt), Who: l.page.opts.Why.Verdict(g),
		Filter: filterOf(g.Labels),
	}
	r.Again, r.Notes = l.recent().Again(g.Lead.Hash, r.Since), len(l.page.opts.Notes.Of(r.ID))
	if at := l.recent().SilenceExpired(g.Lead.Hash); !g.Held && l.now.Sub(at) < time.Hour {
		r.Unsilenced = at
	}
	l.offerSilence(&r)
	l.offerAck(&r, []*why.Group{g}, "group", r.ID)
	return r
}

// offerSilence adds the way to a silence, unless the alerts are held back already.
func (l *list) offerSilence(r *row) {
	if l.may && !r.Held && r.Filter != "" {
		r.Silence = address("silence-new", "filter", r.Filter)
	}
}

// Alerts counts those of the row.
func (r row) Alerts() int { return r.More + 1 }

func classOf(s alert.Severity) string {
	return [...]string{alert.Critical: "crit", alert.Warning: "warn", alert.Info: "info"}[s]
}

func wordOf(s alert.Severity) string {
	return [...]string{alert.Critical: "Critical", alert.Warning: "Warning", alert.Info: "Info"}[s]
}

// titleOf says what is wrong.
func titleOf(a *dispatcher.GroupedAlert) string { return clip(alert.Title(a.Labels, a.Annotations)) }

// maxChips bounds the labels of a row.
const maxChips = 3

func chipsOf(ls alert.Labels) []chip {
	var out []chip
	for n, v := range ls.All() {
		if q := matcherText(n, v); !alert.IsGenericLabel(n) && len(out) < maxChips && len(q) <= maxAddress {
			out = append(out, chip{clip(v), q})
		}
	}
	return out
}

func matcherText(name, value string) string {
	return (&labels.Matcher{Type: labels.MatchEqual, Name: name, Value: value}).String()
}

// filterOf is what matches the alerts of a group, and those of others with all of its
// labels; empty if there are none, or if it is too long for an address.
func filterOf(ls alert.Labels) string {
	var parts []string
	for n, v := range ls.All() {
		parts = append(parts, matcherText(n, v))
	}
	if text := strings.Join(parts, ","); len(text) <= maxAddress {
		return text
	}
	return ""
}

// maxLinks bounds the links of an alert.
const maxLinks = 4

// linksOf are the annotations that are addresses, the runbook first, and the graph.
func linksOf(a *dispatcher.GroupedAlert) []link {
	var out []link
	for n, v := range a.Annotations.All() {
		address := safeAddress(strings.TrimSpace(v))
		if address == "" || len(out) == maxLinks {
			continue
		}
		l := link{Text: linkText(n), Address: address}
		if l.Text == "Runbook" {
			l.Key = "r"
			out = append([]link{l}, out...)
			continue
		}
		out = append(out, l)
	}
	if address := safeAddress(a.GeneratorURL); address != "" {
		out = append(out, link{Text: "Graph", Address: address})
	}
	return out
}

// linkText makes "Runbook" of "runbook_url".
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

// safeAddress is the address if a click on it leads to a page, and runs nothing.
func safeAddress(address string) string {
	if len(address) > maxAddress || !strings.HasPrefix(address, "http") {
		return ""
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || strings.ContainsAny(u.Host, `<>"'%`) || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	return address
}

// A fold shows from minLines to maxLines of its groups. The folds of a page share pageLines,
// because lines that nobody opens are most of what a page costs.
const (
	minLines  = 5
	maxLines  = 40
	pageLines = 200
)

func linesPerFold(entries []entry) int {
	folds := 0
	for _, e := range entries {
		folds += btoi(len(e) > 1)
	}
	return min(maxLines, max(minLines, pageLines/max(1, folds)))
}

// foldOf is the row of an entry of several groups.
func (l *list) foldOf(e entry) row {
	first := e[0]
	r := row{
		Kind: classOf(first.Severity), Word: wordOf(first.Severity), Held: first.Held,
		Title: titleOf(first.Lead), Name: clip(first.Name()), Links: linksOf(first.Lead)[:min(1, len(linksOf(first.Lead)))],
		Since: alert.Time(first.Lead.StartsAt), Filter: matcherText("alertname", first.Name()), ID: "f" + first.ID(),
	}
	r.More = -1
	for _, g := range e {
		r.More += g.Shown
	}
	for _, g := range e[:min(len(e), l.foldLines)] {
		r.Lines = append(r.Lines, l.lineOf(g))
	}
	r.MoreLines = len(e) - len(r.Lines)
	l.offerSilence(&r)
	r.Spread = count(r.More+1, "alert") + " in " + spreadOf(e)
	r.Who = r.Lines[0].Who
	for i := range r.Lines {
		if r.Lines[i].Who.Failed {
			r.Who = r.Lines[i].Who
		}
	}
	for _, g := range e[len(r.Lines):min(len(e), maxLines)] {
		if who := l.page.opts.Why.Verdict(g); who.Failed {
			r.Who = who
		}
	}
	l.offerAck(&r, e, "q", r.Filter, "severity", first.Severity.String())
	return r
}

// spreadOf counts what the groups of a fold differ in: "24 clusters".
func spreadOf(e entry) string {
	for n, v := range e[0].Labels.All() {
		if !alert.IsGenericLabel(n) && e[1].Labels.Get(n) != v {
			values := make(map[string]struct{})
			for _, g := range e {
				values[g.Labels.Get(n)] = struct{}{}
			}
			return count(len(values), clip(n))
		}
	}
	return count(len(e), "group")
}
