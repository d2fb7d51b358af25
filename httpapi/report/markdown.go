package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/text/markup"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
)

// Markdown formats r for pasting into a chat. The location of now is the time zone, which should be
// the one that r was requested with.
func Markdown(r *apitypes.Report, now time.Time) string {
	m := markdown{now: now}
	const layout = "Mon 2 Jan 15:04"
	m.line("# On call, %s to %s\n", r.Since.In(now.Location()).Format(layout), r.Until.In(now.Location()).Format(layout+" MST"))
	m.filter(r)
	if r.Shadow {
		m.line("This report is from a shadow. It shows which receivers Tocsin would have notified; nothing was sent.\n")
	}
	if text := IncompleteText(r, now.Location()); text != "" {
		m.line("%s\n", text)
	}
	if text := PartnerText(r); text != "" {
		m.line("%s\n", escape(text))
	}
	m.figures(r)
	m.rotations(r)
	m.section("Still firing", &r.Firing)
	m.section("Past incidents", &r.Past)
	m.notes(r)
	m.heading("Cluster, configuration and receivers", len(r.Events))
	if r.MoreEvents > 0 {
		m.line("- Not listed: %s.", wording.Count(r.MoreEvents, "earlier event"))
	}
	for _, e := range r.Events {
		m.line("- %s %s", DayClock(e.At.Time, now), escape(e.Text))
	}
	m.heading("Active silences", len(r.Silences))
	for _, s := range r.Silences {
		m.line("- %s until %s, by %s.%s", code(s.Matchers), DayClock(s.EndsAt.Time, now), escape(s.CreatedBy), quote(s.Comment))
	}
	m.more(r.MoreSilences)
	m.heading("Upcoming maintenance", len(r.Maintenance))
	for _, s := range r.Maintenance {
		m.line("- %s to %s: %s, by %s.%s",
			DayClock(s.StartsAt.Time, now), DayClock(s.EndsAt.Time, now), code(s.Matchers), escape(s.CreatedBy), quote(s.Comment))
	}
	m.more(r.MoreMaintenance)
	m.heading("Noisiest rules ("+wording.Count(r.Notifications, "notification")+" of firing alerts)", len(r.Noisiest))
	for _, rule := range r.Noisiest {
		groups := wording.Count(rule.Groups, "group")
		if rule.Runs > rule.Groups {
			groups += fmt.Sprintf(" that fired %d times", rule.Runs)
		}
		m.line("- %s: %s, %s", code(rule.Rule), wording.Count(rule.Notifications, "notification"), groups)
	}
	if r.URL != "" {
		m.line("\nTimeline: %s", r.URL)
	}
	return m.text.String()
}

type markdown struct {
	text strings.Builder
	now  time.Time
}

func (m *markdown) line(format string, args ...any) { fmt.Fprintf(&m.text, format+"\n", args...) }

// heading writes the heading of a list, unless the list is empty.
func (m *markdown) heading(title string, items int) {
	if items > 0 {
		m.line("\n## %s\n", title)
	}
}

// more ends a list with the number of items that it leaves out, if there are any.
func (m *markdown) more(items int) {
	if items > 0 {
		m.line("- and %d more", items)
	}
}

func (m *markdown) figures(r *apitypes.Report) {
	n, firing := &r.Incidents, "nothing is still firing"
	if r.Firing.Runs > 0 {
		firing = wording.Count(r.Firing.Runs, "group") + " still firing"
	}
	if n.Total == 0 {
		m.line("**No new incidents; %s.** %s for %s.", firing, wording.Count(r.Notifications, "notification"), wording.Count(r.Groups, "group"))
		return
	}
	acks := "None was acknowledged."
	if n.Acknowledged == 1 {
		acks = "1 acknowledged, after " + Length(time.Duration(n.SlowestAckMillis)*time.Millisecond) + "."
	} else if n.Acknowledged > 1 {
		acks = fmt.Sprintf("%d acknowledged, after %s (median) and %s at worst.", n.Acknowledged,
			Length(time.Duration(n.MedianAckMillis)*time.Millisecond), Length(time.Duration(n.SlowestAckMillis)*time.Millisecond))
	}
	m.line("**%s, %d at night; %s.** %s", wording.Count(n.Total, "incident"), n.AtNight, firing, acks)
	failed := fmt.Sprint(n.Failed)
	if MayLackFailures(r) {
		failed = "at least " + failed
	}
	m.line("%d escalated, %s had a failed notification.", n.Escalated, failed)
}

// MayLackFailures reports whether the period of a report had a quorum loss.
func MayLackFailures(r *apitypes.Report) bool {
	return slices.ContainsFunc(r.Events, func(e apitypes.ReportEvent) bool { return e.Kind == apitypes.EventQuorumLoss })
}

func (m *markdown) section(title string, s *apitypes.ReportSection) {
	m.heading(title, len(s.Entries))
	for i := range s.Entries {
		m.entry(&s.Entries[i])
	}
	m.more(s.Unlisted)
}

func (m *markdown) entry(e *apitypes.ReportEntry) {
	start := DayClock(e.Start.Time, m.now)
	where := strings.TrimRight(" "+escape(describe.Location(e.Where).String()), " ")
	var facts []string
	if e.Rule != "" {
		facts = append(facts, code(e.Rule))
	}
	if e.Groups > 1 {
		facts = append(facts, wording.Count(e.Groups, "group"))
	} else if e.Runs > 1 {
		facts = append(facts, wording.Count(e.Runs, "time"))
	}
	switch {
	case e.End.IsZero():
		m.line("- **%s: %s**%s", wording.Capitalize(e.Severity), escape(e.Title), where)
		facts = append(facts, fmt.Sprintf("since %s (%s)", start, Length(m.now.Sub(e.Start.Time))))
	case e.Runs > 1:
		m.line("- %s to %s: **%s**%s", start, DayClock(e.End.Time, m.now), escape(e.Title), where)
	case e.EndUnknown:
		m.line("- %s, for at least %s: **%s**%s", start, Length(e.End.Sub(e.Start.Time)), escape(e.Title), where)
	default:
		m.line("- %s, for %s: **%s**%s", start, Length(e.End.Sub(e.Start.Time)), escape(e.Title), where)
	}
	story := escape(e.Outcome) + "."
	if e.NeedsAttention {
		story = "**" + story + "**"
	}
	if len(facts) > 0 {
		story = strings.Join(facts, ", ") + ": " + story
	}
	if e.Detail != "" {
		story += " " + escape(wording.Capitalize(e.Detail)) + "."
	}
	m.line("  %s%s", story, quote(e.Comment))
}

// oneLine truncates untrusted text, and replaces its control characters with spaces.
func oneLine(text string) string {
	const maxText = 500
	return strings.TrimSpace(wording.StripControls(wording.Truncate(text, maxText)))
}

var escapeMarkdown = strings.NewReplacer(`\`, `\\`, "*", `\*`, "`", "\\`", "[", `\[`, "<", `\<`, "~", `\~`)

// underscores matches a word that has underscores.
var underscores = regexp.MustCompile(`[\pL\pN]*_[\pL\pN_]*`)

// escape keeps untrusted text from adding links, HTML, emphasis, mentions or lines.
func escape(text string) string {
	return underscores.ReplaceAllStringFunc(escapeMarkdown.Replace(markup.DefuseMentions(oneLine(text))), func(word string) string {
		if strings.Trim(word, "_") == word { // as in node_exporter, which is not markup
			return word
		}
		return strings.ReplaceAll(word, "_", `\_`)
	})
}

// code formats untrusted text as inline code.
func code(text string) string { return "`" + strings.ReplaceAll(oneLine(text), "`", "'") + "`" }

// quote returns a space and the quoted comment, or "" if there is no comment.
func quote(comment string) string {
	if comment == "" {
		return ""
	}
	return " “" + escape(comment) + "”"
}
