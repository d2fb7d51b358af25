package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

// ANSI styles. They use the terminal's own palette, so they follow the user's theme.
const (
	plainLook  = ""
	faintLook  = "\x1b[2m"
	chosenLook = "\x1b[7m"
	redLook    = "\x1b[31m"
	yellowLook = "\x1b[33m"
	endLook    = "\x1b[0m"
)

// View implements tea.Model.
func (t *topList) View() tea.View {
	v := tea.NewView(strings.Join(t.lines(), "\n"))
	v.AltScreen = true
	v.WindowTitle = "Tocsin: " + t.counts
	return v
}

// renderLines returns one screen: the header, the visible groups and the footer.
func (t *topList) lines() []string {
	if t.story != nil {
		return t.storyLines()
	}
	out := []string{t.line(plainLook, t.head())}
	space := max(1, t.height-2)
	first := max(0, min(t.at-space/2, len(t.shown)-space))
	for i := first; i < min(first+space, len(t.shown)); i++ {
		out = append(out, t.rowLine(&t.shown[i], i == t.at))
	}
	for len(out) < space+1 {
		out = append(out, "")
	}
	return append(out, t.foot())
}

func (t *topList) head() string {
	switch {
	case t.lost != nil && t.read.IsZero():
		return t.lost.Error()
	case t.lost != nil:
		return "Last updated " + t.r.relative(t.read) + ": " + t.lost.Error()
	case t.read.IsZero():
		return "Connecting to " + t.node.Address() + "…"
	}
	text := t.counts
	if t.filter != "" {
		text += fmt.Sprintf(" · %d of %d groups match %q", len(t.shown), len(t.rows), t.filter)
	}
	return text + " · " + t.node.Address()
}

func (t *topList) rowLine(row *topRow, chosen bool) string {
	a := &row.lead
	severity, look := severityOf(a), plainLook
	switch {
	case chosen:
		look = chosenLook
	case a.Status.State == suppressed || t.lost != nil:
		look = faintLook
	case severity == alert.Critical:
		look = redLook
	case severity == alert.Warning:
		look = yellowLook
	}
	text := fmt.Sprintf("%-8s %4s  %s", severity, span(t.r.now().Sub(a.StartsAt)), titleOf(a))
	if more := len(row.Alerts) - 1; more > 0 {
		text += fmt.Sprintf(" (+%d)", more)
	}
	if a.Status.State == suppressed {
		text += " [" + alertState(&a.Status) + "]"
	}
	if by := t.acked[a.Fingerprint]; len(by) > 0 {
		text += " [" + strings.Join(by, ", ") + " is on it]"
	}
	return t.line(look, text+" → "+row.Receiver.Name+"  "+labelWords(row.Labels))
}

func (t *topList) foot() string {
	if t.question != nil {
		text := tame(t.question.label + t.question.text)
		// Keep the end of the input visible.
		return ansi.TruncateLeft(text, max(0, ansi.StringWidth(text)-t.width+1), "") + "█"
	}
	if t.note != "" {
		return t.line(plainLook, t.note)
	}
	return t.line(faintLook, "j/k move  / filter  s silence  a ack  w why  q quit")
}

// renderLine sanitizes text, truncates it to the terminal's width and applies style.
func (t *topList) line(look, text string) string {
	text = ansi.Truncate(tame(text), t.width, "…")
	if look == plainLook {
		return text
	}
	return look + text + endLook
}

// sanitize replaces control characters with spaces.
func tame(text string) string {
	return strings.Map(func(r rune) rune {
		if controls(r) {
			return ' '
		}
		return r
	}, text)
}

// topRow is an alert group in the list.
type topRow struct {
	client.AlertGroup
	// lead is the most urgent alert, which represents the group.
	lead client.Alert
	// searchText is the lowercase text that the filter is matched against.
	text string
}

// buildTopRows returns the groups ordered by urgency, and a summary of their alerts.
func topRows(groups []client.AlertGroup) (rows []topRow, counts string) {
	alerts := make(map[string]*client.Alert)
	for _, g := range groups {
		if len(g.Alerts) == 0 {
			continue
		}
		row := topRow{AlertGroup: g, lead: slices.MinFunc(g.Alerts, byUrgency)}
		words := []string{g.Receiver.Name}
		for i := range g.Alerts {
			a := &g.Alerts[i]
			alerts[a.Fingerprint] = a
			words = append(words, titleOf(a), labelWords(a.Labels))
		}
		row.text = strings.ToLower(strings.Join(words, " "))
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b topRow) int { return byUrgency(a.lead, b.lead) })
	return rows, countWords(alerts)
}

// formatAlertCounts counts alerts by severity or suppression, most urgent first.
func countWords(alerts map[string]*client.Alert) string {
	kinds := []string{"critical", "warning", "info", "inhibited", "silenced", "muted"}
	of := make(map[string]int)
	for _, a := range alerts {
		kind := severityOf(a).String()
		if a.Status.State == suppressed {
			kind = alertState(&a.Status)
		}
		of[kind]++
	}
	var out []string
	for _, kind := range kinds {
		if of[kind] > 0 {
			out = append(out, fmt.Sprintf("%d %s", of[kind], kind))
		}
	}
	if len(out) == 0 {
		return "no alerts"
	}
	return strings.Join(out, " · ")
}

func (row *topRow) id() string { return groupOf(row.Receiver.Name, row.Labels) }

// matches reports whether the row contains all words.
func (row *topRow) matches(words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(row.text, w) })
}

// silenceLabels returns the labels that a silence for the group should match: the group's labels
// or, if it has none, those of its lead alert.
func (row *topRow) silenced() map[string]string {
	if len(row.Labels) > 0 {
		return maps.Clone(row.Labels)
	}
	return maps.Clone(row.lead.Labels)
}

// selectedID returns the ID of the selected group, or "" if there is none.
func (t *topList) chosen() string {
	if t.at < len(t.shown) {
		return t.shown[t.at].id()
	}
	return ""
}

// filterAndSelect applies the filter and selects the group with id if it is still shown.
func (t *topList) choose(id string) {
	words := strings.Fields(strings.ToLower(t.filter))
	t.shown = nil
	for _, row := range t.rows {
		if row.matches(words) {
			t.shown = append(t.shown, row)
		}
	}
	if i := slices.IndexFunc(t.shown, func(row topRow) bool { return row.id() == id }); i >= 0 {
		t.at = i
	}
	t.at = max(0, min(t.at, len(t.shown)-1))
}

// timeline is the scrollable output of why.
type story struct {
	lines []string
	at    int // index of the first visible line
}

// selectedMatchers returns matchers for the alerts of the selected group, or nil if no group is
// selected.
func (t *topList) filterOf() []string {
	if t.at >= len(t.shown) {
		return nil
	}
	var out []string
	for _, m := range matchersOf(t.shown[t.at].silenced()) {
		out = append(out, m.String())
	}
	return out
}

// fetchTimeline returns a command that fetches the timeline of the selected group.
func (t *topList) askWhy() tea.Cmd {
	filter := t.filterOf()
	if filter == nil {
		return nil
	}
	t.note = "Loading timeline…"
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topWithin)
		defer cancel()
		answer, err := t.node.Why(ctx, filter)
		if err != nil {
			return topDone{"Failed to load timeline: " + err.Error()}
		}
		var b strings.Builder
		if err := answer.Write(&b); err != nil {
			return topDone{"Failed to load timeline: " + err.Error()}
		}
		return topStory{strings.Split(strings.TrimSpace(b.String()), "\n")}
	}
}

// handleTimelineKey scrolls or closes the timeline.
func (t *topList) leaf(key string) tea.Cmd {
	switch last := max(0, len(t.story.lines)-t.height+1); key {
	case "ctrl+c":
		return tea.Quit
	case "q", "esc", "w", "enter":
		t.story = nil
	case "j", "down":
		t.story.at = min(t.story.at+1, last)
	case "k", "up":
		t.story.at = max(0, t.story.at-1)
	}
	return nil
}

// renderTimeline returns the visible lines of the timeline.
func (t *topList) storyLines() []string {
	out := make([]string, 0, t.height)
	for _, line := range t.story.lines[t.story.at:] {
		if len(out) < t.height-1 {
			out = append(out, t.line(plainLook, line))
		}
	}
	for len(out) < t.height-1 {
		out = append(out, "")
	}
	return append(out, t.line(faintLook, "j/k scroll  q back to the list"))
}

// acknowledge returns a command that acknowledges the selected group.
func (t *topList) ack() tea.Cmd {
	n := admin.NewAck{Matchers: t.filterOf()}
	if n.Matchers == nil {
		return nil
	}
	if t.r.tokenFile == "" {
		n.By = username()
	}
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topWithin)
		defer cancel()
		a, err := t.node.AddAck(ctx, n)
		if err != nil {
			return topDone{"Not acknowledged: " + err.Error()}
		}
		return topDone{fmt.Sprintf("%s is on it: %s not repeated until %s UTC at the latest", a.By, count(a.Firing, "alert"), a.Until.UTC().Format("15:04"))}
	}
}
