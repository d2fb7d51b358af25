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

// The looks of a line: a terminal's own colours, which people have chosen.
const (
	plainLook  = ""
	faintLook  = "\x1b[2m"
	chosenLook = "\x1b[7m"
	redLook    = "\x1b[31m"
	yellowLook = "\x1b[33m"
	endLook    = "\x1b[0m"
)

// View shows the list.
func (t *topList) View() tea.View {
	v := tea.NewView(strings.Join(t.lines(), "\n"))
	v.AltScreen = true
	v.WindowTitle = "Tocsin: " + t.counts
	return v
}

// lines are as many as fit: the counts, the groups, and what is said or asked below them.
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
		return "As it was " + t.r.relative(t.read) + ": " + t.lost.Error()
	case t.read.IsZero():
		return "Asking " + t.node.Address() + "…"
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
		// The end is what is being typed.
		return ansi.TruncateLeft(text, max(0, ansi.StringWidth(text)-t.width+1), "") + "█"
	}
	if t.note != "" {
		return t.line(plainLook, t.note)
	}
	return t.line(faintLook, "j/k move  / filter  s silence  a on it  w why  q quit")
}

// line is text that fits, in a look.
func (t *topList) line(look, text string) string {
	text = ansi.Truncate(tame(text), t.width, "…")
	if look == plainLook {
		return text
	}
	return look + text + endLook
}

// tame takes out what would control a terminal.
func tame(text string) string {
	return strings.Map(func(r rune) rune {
		if controls(r) {
			return ' '
		}
		return r
	}, text)
}

// topRow is a group on the live list.
type topRow struct {
	client.AlertGroup
	// lead is the alert that stands for the group: the first by urgency.
	lead client.Alert
	// text is all that a filter looks at, in lower case.
	text string
}

// topRows orders groups by urgency, and counts their alerts.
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

// countWords says how many alerts there are of each kind, the most urgent first.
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
		return "nothing fires"
	}
	return strings.Join(out, " · ")
}

func (row *topRow) id() string { return groupOf(row.Receiver.Name, row.Labels) }

// matches reports whether the group has all the words.
func (row *topRow) matches(words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(row.text, w) })
}

// silenced are the labels that a silence of the group matches: its own, or those of its
// alert where the route does not group by any.
func (row *topRow) silenced() map[string]string {
	if len(row.Labels) > 0 {
		return maps.Clone(row.Labels)
	}
	return maps.Clone(row.lead.Labels)
}

// chosen names the group that is chosen; empty if there is none.
func (t *topList) chosen() string {
	if t.at < len(t.shown) {
		return t.shown[t.at].id()
	}
	return ""
}

// choose filters the rows, and goes to the group of that name if it is still there.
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

// story is a text that is read instead of the list. at is its first line on the screen.
type story struct {
	lines []string
	at    int
}

// filterOf chooses the alerts that a silence of the chosen group would match; nil if none
// is chosen.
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

// askWhy reads the story of the chosen group.
func (t *topList) askWhy() tea.Cmd {
	filter := t.filterOf()
	if filter == nil {
		return nil
	}
	t.note = "Asking why…"
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topWithin)
		defer cancel()
		answer, err := t.node.Why(ctx, filter)
		if err != nil {
			return topDone{"Not known: " + err.Error()}
		}
		var b strings.Builder
		if err := answer.Write(&b); err != nil {
			return topDone{"Not known: " + err.Error()}
		}
		return topStory{strings.Split(strings.TrimSpace(b.String()), "\n")}
	}
}

// leaf takes a key while a story is shown.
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

// storyLines are as many lines of the story as fit.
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

// ack says that who looks at the list works on the chosen group.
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
