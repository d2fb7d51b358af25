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

// row is a line of the alerts view. It shows either one group or a fold, which is a collapsible set
// of similar groups.
type row struct {
	// ID is the group's ID or, for a fold, "f" followed by the ID of its first group.
	ID string
	// Kind is the CSS class of the severity, and Label its name.
	Kind, Label string
	// Held is set if the alerts are suppressed: silenced, inhibited or muted.
	Held  bool
	Title string
	// More is the number of alerts in the row, not counting the one that Title describes.
	More    int
	Name    string
	Chips   []chip
	Links   []link
	Verdict timeline.Verdict
	Since   time.Time
	// Again describes how often the alert has fired recently.
	Again string
	Notes int
	// Unsilenced is the time at which the alert's silence expired, if that was within the last
	// hour.
	Unsilenced time.Time
	// Where distinguishes this group from the other groups in its fold. Spread summarizes a fold,
	// as in "3 alerts in 3 clusters".
	Where, Spread string
	// Lines holds one reduced row for each group that a fold shows.
	Lines []row
	// MoreLines counts the groups that a fold has no space for.
	MoreLines int
	// Filter holds matchers for the row's group, or for all groups of its fold.
	Filter string
	// Silence is the URL of the silence form, or empty if the row has no such button.
	Silence string
	// Acked is set if all alerts of the row are acknowledged. Ack and Unack are the URLs that start
	// and end an acknowledgement. Each is empty if the row has no such button.
	Acked      bool
	Ack, Unack string
}

// chip shows a label value. Clicking it searches for Query, the matcher for that label.
type chip struct{ Text, Query string }

// link is a link from an annotation. Key is its keyboard shortcut.
type link struct{ Text, URL, Key string }

// groupRow returns the row of one group.
func (vb *viewBuilder) groupRow(g *why.Group) row {
	r := vb.groupLine(g)
	r.Name = clip(g.Name())
	r.Chips, r.Links = labelChips(g.View.Labels), alertLinks(g.Lead)
	return r
}

// groupLine returns the reduced row that a group has inside a fold.
func (vb *viewBuilder) groupLine(g *why.Group) row {
	r := row{
		ID: g.ID(), Kind: severityClass(g.Severity), Label: severityLabel(g.Severity), Held: g.Held,
		Title: alertTitle(g.Lead), More: g.Shown - 1, Where: clip(alert.Where([]*alert.Alert{{Labels: g.View.Labels}}).String()),
		Since: alert.Time(g.Lead.Alert.StartsAt), Verdict: vb.ui.svc.Why.Verdict(g),
		Filter: groupFilter(g.View.Labels),
	}
	r.Again, r.Notes = vb.recent().Again(g.Lead.Alert.Hash, r.Since), len(vb.ui.svc.Notes.Of(r.ID))
	if at := vb.recent().SilenceExpired(g.Lead.Alert.Hash); !g.Held && vb.now.Sub(at) < time.Hour {
		r.Unsilenced = at
	}
	vb.offerSilence(&r)
	vb.offerAck(&r, []*why.Group{g}, "group", r.ID)
	return r
}

// offerSilence adds the silence button to the row if the caller may write and the alerts are still
// firing.
func (vb *viewBuilder) offerSilence(r *row) {
	if vb.canWrite && !r.Held && r.Filter != "" {
		r.Silence = buildURL("silence-new", "filter", r.Filter)
	}
}

// Alerts returns the number of alerts in the row.
func (r row) Alerts() int { return r.More + 1 }

func severityClass(s alert.Severity) string {
	return [...]string{alert.Critical: "crit", alert.Warning: "warn", alert.Info: "info"}[s]
}

func severityLabel(s alert.Severity) string {
	return [...]string{alert.Critical: "Critical", alert.Warning: "Warning", alert.Info: "Info"}[s]
}

// alertTitle returns the headline of an alert.
func alertTitle(a *dispatcher.GroupedAlert) string {
	if text := a.Alert.Summary(); text != "" {
		return clip(text)
	}
	return clip(strings.TrimSpace(a.Alert.Name() + " " + alert.Where([]*alert.Alert{a.Alert}).String()))
}

// maxChips limits the labels in a row.
const maxChips = 3

func labelChips(ls alert.Labels) []chip {
	var out []chip
	for n, v := range ls.All() {
		if q := matcherText(n, v); !alert.IsGenericLabel(n) && len(out) < maxChips && len(q) <= maxURLBytes {
			out = append(out, chip{clip(v), q})
		}
	}
	return out
}

func matcherText(name, value string) string {
	return (&labels.Matcher{Type: labels.MatchEqual, Name: name, Value: value}).String()
}

// groupFilter returns matchers for all labels of a group, or "" if they are too long for a URL.
func groupFilter(ls alert.Labels) string {
	var parts []string
	for n, v := range ls.All() {
		parts = append(parts, matcherText(n, v))
	}
	if text := strings.Join(parts, ","); len(text) <= maxURLBytes {
		return text
	}
	return ""
}

// maxLinks limits the annotation links of an alert.
const maxLinks = 4

// alertLinks returns links for the annotations that are URLs. The runbook comes first, and the
// generator URL is added last.
func alertLinks(a *dispatcher.GroupedAlert) []link {
	var out []link
	for n, v := range a.Alert.Annotations.All() {
		target := safeURL(strings.TrimSpace(v))
		if target == "" || len(out) == maxLinks {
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
		out = append(out, link{Text: "Graph", URL: target})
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

// A fold shows between minLines and maxLines of its groups. Within that range, the folds of a page
// share a total of pageLines lines, because these lines account for most of the cost of rendering a
// page.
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

// foldRow returns the row of an entry with several groups.
func (vb *viewBuilder) foldRow(e entry) row {
	first := e[0]
	r := row{
		Kind: severityClass(first.Severity), Label: severityLabel(first.Severity), Held: first.Held,
		Title: alertTitle(first.Lead), Name: clip(first.Name()), Links: alertLinks(first.Lead)[:min(1, len(alertLinks(first.Lead)))],
		Since: alert.Time(first.Lead.Alert.StartsAt), Filter: matcherText("alertname", first.Name()), ID: "f" + first.ID(),
	}
	r.More = -1
	for _, g := range e {
		r.More += g.Shown
	}
	for _, g := range e[:min(len(e), vb.foldLines)] {
		r.Lines = append(r.Lines, vb.groupLine(g))
	}
	r.MoreLines = len(e) - len(r.Lines)
	vb.offerSilence(&r)
	r.Spread = count(r.More+1, "alert") + " in " + describeSpread(e)
	r.Verdict = r.Lines[0].Verdict
	for i := range r.Lines {
		if r.Lines[i].Verdict.Failed {
			r.Verdict = r.Lines[i].Verdict
		}
	}
	for _, g := range e[len(r.Lines):min(len(e), maxLines)] {
		if verdict := vb.ui.svc.Why.Verdict(g); verdict.Failed {
			r.Verdict = verdict
		}
	}
	vb.offerAck(&r, e, "q", r.Filter, "severity", first.Severity.String())
	return r
}

// describeSpread describes how the groups of a fold differ, as in "24 clusters". It picks the first
// label that differs between the first two groups, and counts its values.
func describeSpread(e entry) string {
	for n, v := range e[0].View.Labels.All() {
		if !alert.IsGenericLabel(n) && e[1].View.Labels.Get(n) != v {
			values := make(map[string]struct{})
			for _, g := range e {
				values[g.View.Labels.Get(n)] = struct{}{}
			}
			return count(len(values), clip(n))
		}
	}
	return count(len(e), "group")
}
