package timeline

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// width is the assumed width of a terminal.
const width = 80

// Write formats a for a terminal, with the times of its steps in zone. Times inside the node's
// sentences keep their own zone, which they name.
func (a *Answer) Write(w io.Writer, zone *time.Location) error {
	var b strings.Builder
	now := a.Now.In(zone)
	if a.Shadow {
		b.WriteString("This node is a shadow: it shows which receivers it would have notified, and sends nothing.\n\n")
	}
	for _, text := range a.NoMatchHints {
		wrap(&b, "", text)
	}
	for i := range a.Stories {
		if i > 0 || len(a.NoMatchHints) > 0 {
			b.WriteByte('\n')
		}
		a.Stories[i].write(&b, now)
	}
	if len(a.Stories) > 0 {
		fmt.Fprintf(&b, "Time zone: %s\n", zone)
	}
	if a.More > 0 {
		fmt.Fprintf(&b, "\nGroups that are not shown: %d. Add matchers to narrow the result.\n", a.More)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Title returns the name and all other labels of the story's alert.
func (s *Story) Title() string {
	title := cmp.Or(s.Labels["alertname"], "(no alertname)")
	for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
		if name != "alertname" {
			title += " " + name + "=" + s.Labels[name]
		}
	}
	return title
}

func (s *Explanation) write(b *strings.Builder, now time.Time) {
	title := s.Title()
	if s.More > 0 {
		title += fmt.Sprintf(" and %d more of its group", s.More)
	}
	wrap(b, "", title)
	wrap(b, "", s.Verdict.Text(now))
	if s.Description != "" {
		wrap(b, "Description: ", s.Description)
	}
	if s.Runbook != "" {
		wrap(b, "Runbook: ", s.Runbook)
	}
	column := 0
	for i := range s.Steps {
		column = max(column, len(Clock(s.Steps[i].At.Time, now)))
	}
	for i := range s.Steps {
		step := &s.Steps[i]
		wrap(b, fmt.Sprintf("  %-*s  ", column, Clock(step.At.Time, now)), step.Sentence(now))
	}
}

// dueSuffix ends the Detail of a verdict whose At is when something is due. The API has no field for that.
const dueSuffix = " in"

// SetDue makes v announce an event that is due at the given time, as in "next try in 5 min".
func (v *Verdict) SetDue(event string, at time.Time) {
	v.Detail, v.At, v.TimeSuffix = event+dueSuffix, model.At(at), ""
}

// IsDue reports whether SetDue made the detail. One that ends in a receiver's name has a TimeSuffix, or no time.
func (v *Verdict) IsDue() bool {
	return v.TimeSuffix == "" && !v.At.IsZero() && strings.HasSuffix(v.Detail, dueSuffix)
}

// Text formats the verdict as sentences.
func (v *Verdict) Text(now time.Time) string {
	text := v.Summary
	if v.Detail != "" {
		text += ". " + strings.ToUpper(v.Detail[:1]) + v.Detail[1:]
	}
	if v.IsDue() {
		text = strings.TrimSuffix(text, dueSuffix) + formatDue(v.At.Sub(now))
	} else if !v.At.IsZero() {
		text += " " + wording.Roughly(v.At.Sub(now))
	}
	if v.TimeSuffix != "" {
		text += " " + v.TimeSuffix
	}
	if v.Note != "" {
		return text + ": " + v.Note
	}
	return text + "."
}

// Sentence formats the step as text, in the time zone of now.
func (s *Step) Sentence(now time.Time) string {
	text := s.Text
	if s.Kind == Next {
		text += formatDue(s.At.Sub(now))
	}
	if !s.Until.IsZero() {
		text += " until " + formatDeadline(s.Until.Time, now) + " (" + wording.Roughly(s.Until.Sub(now)) + ")"
	}
	if s.Condition != "" {
		return strings.TrimSpace(text + " " + s.Condition + ". " + s.Note)
	}
	if s.Note == "" {
		return text
	}
	if first, _ := utf8.DecodeRuneInString(s.Note); s.Kind != Noted && unicode.IsUpper(first) && strings.HasSuffix(s.Note, ".") {
		return text + ". " + s.Note
	}
	return text + ": " + s.Note
}

// formatDue returns the end of a sentence about an event that is due after d.
func formatDue(d time.Duration) string {
	if d <= time.Second/2 {
		return " now"
	}
	return " in " + wording.Roughly(d)
}

// Clock formats t in the time zone of now. It includes the date if t is not on the current day.
func Clock(t, now time.Time) string {
	t = t.In(now.Location())
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04:05")
	}
	return t.Format("Jan 2 15:04")
}

// formatDeadline formats a future time in the time zone of now, to the minute.
func formatDeadline(t, now time.Time) string {
	t = t.In(now.Location())
	switch {
	case t.YearDay() == now.YearDay() && t.Year() == now.Year():
		return t.Format("15:04 MST")
	case t.Sub(now).Abs() < 6*24*time.Hour:
		return t.Format("Mon 15:04 MST")
	default:
		return t.Format("Jan 2 15:04 MST")
	}
}

// maxWord is the length in runes at which a word is truncated. It is long enough for a URL, but
// keeps a 60 kB label value from flooding the output.
const maxWord = 500

// wordPattern matches a word. Code counts as one word, so that it can be pasted.
var wordPattern = regexp.MustCompile("(?:`[^`\r\n]*`|\\S)+")

// wrap writes the prefix followed by text, wrapped to the terminal's width. Continuation lines are
// indented by the length of the prefix.
func wrap(b *strings.Builder, prefix, text string) {
	indent := strings.Repeat(" ", utf8.RuneCountInString(prefix))
	line, empty := prefix, true
	for _, word := range wordPattern.FindAllString(text, -1) {
		if r := []rune(word); len(r) > maxWord {
			word = string(r[:maxWord]) + "…"
		}
		if !empty && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
			b.WriteString(line + "\n")
			line, empty = indent, true
		}
		if !empty {
			line += " "
		}
		line += word
		empty = false
	}
	b.WriteString(line + "\n")
}
