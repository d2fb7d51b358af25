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
	stylePlain    = ""
	styleFaint    = "\x1b[2m"
	styleSelected = "\x1b[7m"
	styleRed      = "\x1b[31m"
	styleYellow   = "\x1b[33m"
	styleReset    = "\x1b[0m"
)

// View implements tea.Model.
func (t *topModel) View() tea.View {
	v := tea.NewView(strings.Join(t.renderLines(), "\n"))
	v.AltScreen = true
	v.WindowTitle = "Tocsin: " + t.counts
	return v
}

// renderLines returns one screen: the header, the visible groups and the footer.
func (t *topModel) renderLines() []string {
	if t.timeline != nil {
		return t.renderTimeline()
	}
	out := []string{t.renderLine(stylePlain, t.renderHeader())}
	space := max(1, t.height-2)
	first := max(0, min(t.selected-space/2, len(t.shown)-space))
	for i := first; i < min(first+space, len(t.shown)); i++ {
		out = append(out, t.renderRow(&t.shown[i], i == t.selected))
	}
	for len(out) < space+1 {
		out = append(out, "")
	}
	return append(out, t.renderFooter())
}

func (t *topModel) renderHeader() string {
	switch {
	case t.refreshErr != nil && t.refreshedAt.IsZero():
		return t.refreshErr.Error()
	case t.refreshErr != nil:
		return "Last updated " + t.r.con.formatRelative(t.refreshedAt) + ": " + t.refreshErr.Error()
	case t.refreshedAt.IsZero():
		return "Connecting to " + t.client.Address() + "…"
	}
	text := t.counts
	if t.filter != "" {
		text += fmt.Sprintf(" · %d of %d groups match %q", len(t.shown), len(t.rows), t.filter)
	}
	return text + " · " + t.client.Address()
}

func (t *topModel) renderRow(row *topRow, selected bool) string {
	a := &row.lead
	severity, style := severityOf(a), stylePlain
	switch {
	case selected:
		style = styleSelected
	case a.Status.State == stateSuppressed || t.refreshErr != nil:
		style = styleFaint
	case severity == alert.Critical:
		style = styleRed
	case severity == alert.Warning:
		style = styleYellow
	}
	text := fmt.Sprintf("%-8s %4s  %s", severity, formatDuration(t.r.con.now().Sub(a.StartsAt)), titleOf(a))
	if more := len(row.group.Alerts) - 1; more > 0 {
		text += fmt.Sprintf(" (+%d)", more)
	}
	if a.Status.State == stateSuppressed {
		text += " [" + alertState(&a.Status) + "]"
	}
	if by := t.acked[a.Fingerprint]; len(by) > 0 {
		text += " [" + strings.Join(by, ", ") + " is on it]"
	}
	return t.renderLine(style, text+" → "+row.group.Receiver.Name+"  "+formatLabelArgs(row.group.Labels))
}

func (t *topModel) renderFooter() string {
	if t.prompt != nil {
		text := sanitize(t.prompt.label + t.prompt.text)
		// Keep the end of the input visible.
		return ansi.TruncateLeft(text, max(0, ansi.StringWidth(text)-t.width+1), "") + "█"
	}
	if t.notice != "" {
		return t.renderLine(stylePlain, t.notice)
	}
	return t.renderLine(styleFaint, "j/k move  / filter  s silence  a ack  w why  q quit")
}

// renderLine sanitizes text, truncates it to the terminal's width and applies style.
func (t *topModel) renderLine(style, text string) string {
	text = ansi.Truncate(sanitize(text), t.width, "…")
	if style == stylePlain {
		return text
	}
	return style + text + styleReset
}

// sanitize replaces control characters with spaces.
func sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, text)
}

// topRow is an alert group in the list.
type topRow struct {
	group client.AlertGroup
	// lead is the most urgent alert, which represents the group.
	lead client.Alert
	// searchText is the lowercase text that the filter is matched against.
	searchText string
}

// buildTopRows returns the groups ordered by urgency, and a summary of their alerts.
func buildTopRows(groups []client.AlertGroup) (rows []topRow, counts string) {
	alerts := make(map[string]*client.Alert)
	for _, g := range groups {
		if len(g.Alerts) == 0 {
			continue
		}
		row := topRow{group: g, lead: slices.MinFunc(g.Alerts, byUrgency)}
		words := []string{g.Receiver.Name}
		for i := range g.Alerts {
			a := &g.Alerts[i]
			alerts[a.Fingerprint] = a
			words = append(words, titleOf(a), formatLabelArgs(a.Labels))
		}
		row.searchText = strings.ToLower(strings.Join(words, " "))
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b topRow) int { return byUrgency(a.lead, b.lead) })
	return rows, formatAlertCounts(alerts)
}

// formatAlertCounts counts alerts by severity or suppression, most urgent first.
func formatAlertCounts(alerts map[string]*client.Alert) string {
	kinds := []string{"critical", "warning", "info", "inhibited", "silenced", "muted"}
	counts := make(map[string]int)
	for _, a := range alerts {
		kind := severityOf(a).String()
		if a.Status.State == stateSuppressed {
			kind = alertState(&a.Status)
		}
		counts[kind]++
	}
	var out []string
	for _, kind := range kinds {
		if counts[kind] > 0 {
			out = append(out, fmt.Sprintf("%d %s", counts[kind], kind))
		}
	}
	if len(out) == 0 {
		return "no alerts"
	}
	return strings.Join(out, " · ")
}

func (row *topRow) id() string { return groupID(row.group.Receiver.Name, row.group.Labels) }

// matches reports whether the row contains all words.
func (row *topRow) matches(words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(row.searchText, w) })
}

// silenceLabels returns the labels that a silence for the group should match: the group's labels
// or, if it has none, those of its lead alert.
func (row *topRow) silenceLabels() map[string]string {
	if len(row.group.Labels) > 0 {
		return maps.Clone(row.group.Labels)
	}
	return maps.Clone(row.lead.Labels)
}

// selectedID returns the ID of the selected group, or "" if there is none.
func (t *topModel) selectedID() string {
	if t.selected < len(t.shown) {
		return t.shown[t.selected].id()
	}
	return ""
}

// filterAndSelect applies the filter and selects the group with id if it is still shown.
func (t *topModel) filterAndSelect(id string) {
	words := strings.Fields(strings.ToLower(t.filter))
	t.shown = nil
	for _, row := range t.rows {
		if row.matches(words) {
			t.shown = append(t.shown, row)
		}
	}
	if i := slices.IndexFunc(t.shown, func(row topRow) bool { return row.id() == id }); i >= 0 {
		t.selected = i
	}
	t.selected = max(0, min(t.selected, len(t.shown)-1))
}

// timeline is the scrollable output of why.
type timeline struct {
	lines  []string
	offset int // index of the first visible line
}

// selectedMatchers returns matchers for the alerts of the selected group, or nil if no group is
// selected.
func (t *topModel) selectedMatchers() []string {
	if t.selected >= len(t.shown) {
		return nil
	}
	var out []string
	for _, m := range equalityMatchers(t.shown[t.selected].silenceLabels()) {
		out = append(out, m.String())
	}
	return out
}

// fetchTimeline returns a command that fetches the timeline of the selected group.
func (t *topModel) fetchTimeline() tea.Cmd {
	filter := t.selectedMatchers()
	if filter == nil {
		return nil
	}
	t.notice = "Loading timeline…"
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topRequestTimeout)
		defer cancel()
		answer, err := t.client.Why(ctx, filter)
		if err != nil {
			return noticeMsg{"Failed to load timeline: " + err.Error()}
		}
		var b strings.Builder
		if err := answer.Write(&b); err != nil {
			return noticeMsg{"Failed to load timeline: " + err.Error()}
		}
		return timelineMsg{strings.Split(strings.TrimSpace(b.String()), "\n")}
	}
}

// handleTimelineKey scrolls or closes the timeline.
func (t *topModel) handleTimelineKey(key string) tea.Cmd {
	switch last := max(0, len(t.timeline.lines)-t.height+1); key {
	case "ctrl+c":
		return tea.Quit
	case "q", "esc", "w", "enter":
		t.timeline = nil
	case "j", "down":
		t.timeline.offset = min(t.timeline.offset+1, last)
	case "k", "up":
		t.timeline.offset = max(0, t.timeline.offset-1)
	}
	return nil
}

// renderTimeline returns the visible lines of the timeline.
func (t *topModel) renderTimeline() []string {
	out := make([]string, 0, t.height)
	for _, line := range t.timeline.lines[t.timeline.offset:] {
		if len(out) < t.height-1 {
			out = append(out, t.renderLine(stylePlain, line))
		}
	}
	for len(out) < t.height-1 {
		out = append(out, "")
	}
	return append(out, t.renderLine(styleFaint, "j/k scroll  q back to the list"))
}

// acknowledge returns a command that acknowledges the selected group.
func (t *topModel) acknowledge() tea.Cmd {
	n := admin.NewAck{Matchers: t.selectedMatchers()}
	if n.Matchers == nil {
		return nil
	}
	if t.r.tokenFile == "" {
		n.By = username()
	}
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topRequestTimeout)
		defer cancel()
		a, err := t.client.AddAck(ctx, n)
		if err != nil {
			return noticeMsg{"Not acknowledged: " + err.Error()}
		}
		return noticeMsg{fmt.Sprintf("%s is on it: %s not repeated until %s UTC at the latest", a.By, pluralize(a.Firing, "alert"), a.Until.UTC().Format("15:04"))}
	}
}
