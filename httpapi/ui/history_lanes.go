package ui

import (
	"cmp"
	"html/template"
	"slices"
	"time"

	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/history"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

// Limits of the History view.
const (
	maxSubLanes   = 10 // per fold, unless the view has only that fold
	maxStories    = 10
	maxStoryLines = 100
)

// laneSection is a section of the timeline. Unlisted counts the runs that it has no room for.
type laneSection struct {
	ID, Title, Note string
	Lanes           []lane
	Unlisted        int
}

// lane is a row of the timeline: one run, or a fold with several runs of a rule.
type lane struct {
	// Kind is the severity's class, and Label its name. Sign is the ID of the symbol.
	Kind, Label, Sign string
	Calm, Bad         bool
	When, Length      string
	Title, Rule, URL  string
	// Subject is the first part of the location, and Places holds the others.
	Subject     string
	Places      []string
	Drawing     template.HTML
	First, Then string
	Notes       int
	// Runs holds some runs of a fold. MoreRuns counts the others, and RuleURL leads to them.
	Runs     []lane
	MoreRuns int
	RuleURL  string
}

func laneSections(s *report.Summary, p *plot, q *historyQuery) (sections []laneSection) {
	r, subLanes := &s.Report, maxSubLanes
	if q.Text != "" && len(s.Firing)+len(s.Past)+len(s.Other) <= 3 {
		subLanes = maxFirstPage // this is where "show only" leads
	}
	// The rows inside a fold show no details, so they skip the expensive outlook.
	brief := *s
	brief.Next = nil
	add := func(section laneSection, described *apitypes.ReportSection, entries [][]*report.Run) {
		for i, runs := range entries {
			l := newLane(s, p, &described.Entries[i], runs)
			if q.Group != "" && !runs[0].Open {
				l.URL = q.URL("run", runParam(runs[0].Mark())) + "#runs"
			}
			if len(runs) > 1 {
				for j := range min(len(runs), subLanes) {
					entry := brief.Describe(runs[j : j+1])
					l.Runs = append(l.Runs, newLane(s, p, &entry, runs[j:j+1]))
				}
				l.MoreRuns = len(runs) - len(l.Runs)
				if subLanes == maxSubLanes {
					l.RuleURL = q.ruleURL(runs[0].Name)
				}
			}
			section.Lanes = append(section.Lanes, l)
		}
		section.Unlisted = described.Unlisted
		if len(entries) > 0 {
			sections = append(sections, section)
		}
	}
	add(laneSection{ID: "firing", Title: "Still firing", Note: count(r.Firing.Runs, "group")}, &r.Firing, s.Firing)
	add(laneSection{ID: "past", Title: "Past incidents", Note: "by time"}, &r.Past, s.Past)
	add(laneSection{ID: "other", Title: "Other alerts", Note: "noisiest first"}, &r.Other, s.Other)
	return sections
}

func newLane(s *report.Summary, p *plot, e *apitypes.ReportEntry, runs []*report.Run) lane {
	r := runs[0]
	l := lane{
		Calm: !r.Open || r.State() != report.Unacknowledged, Bad: e.NeedsAttention,
		When: s.Clock(r.Start), Title: clip(e.Title), Rule: clip(e.Rule), URL: buildURL("history", "group", r.ID, "run", runParam(r.Mark())),
		Drawing: p.runs(runs, e.Groups), First: clip(e.Outcome), Then: clip(e.Detail),
	}
	l.Kind, l.Label = severityClass(r.Severity), severityLabel(r.Severity)
	l.Sign = l.Kind
	for _, run := range runs {
		l.Notes += len(run.Notes)
	}
	if r.IsHeld() {
		l.Sign = "held"
	}
	if r.Open {
		l.URL = buildURL("./", "group", r.ID)
	}
	if e.Comment != "" {
		l.Then = cmp.Or(l.Then, "“"+clip(e.Comment)+"”")
	}
	switch {
	case e.Groups > 1:
		l.Length = count(e.Groups, "group")
	case e.Runs > 1:
		l.Length = count(e.Runs, "time")
	case r.EndUnknown:
		l.Length = "≥ " + report.Length(r.Until.Sub(r.Start))
	default:
		l.Length = report.Length(r.Until.Sub(r.Start))
	}
	subject, _ := describe.Location(e.Where).Subject()
	l.Subject = clip(subject)
	for _, place := range e.Where[min(1, len(e.Where)):] {
		l.Places = append(l.Places, clip(place))
	}
	return l
}

// runStory lists the events of one run. Omitted counts the lines that are left out after the first.
type runStory struct {
	Heading string
	// URL opens the run, where notes are added.
	URL     string
	Lines   []runLine
	Omitted int
}

// runLine is an event. Times counts consecutive events with the same text. Of failures, it counts the
// requests, as `tocsin why` does.
type runLine struct {
	at                        time.Time
	Class, When, Text, Detail string
	Times                     int
}

// moreRuns counts the runs whose stories are on another page.
type moreRuns struct {
	N   int
	URL string
}

// addStories adds the story of the run that the query selects, and those of the runs before it.
func (b *historyBody) addStories(s *report.Summary) {
	end := slices.IndexFunc(s.Runs, func(r *report.Run) bool { return !r.HasBegunBy(b.Query.Run) })
	if end <= 0 {
		end = len(s.Runs)
	}
	start := max(0, end-maxStories)
	b.Stories = runStories(s, s.Runs[start:end])
	pageUntil := func(end int) string { return b.Query.URL("run", runParam(s.Runs[end-1].Mark())) + "#runs" }
	if start > 0 {
		b.EarlierRuns = moreRuns{start, pageUntil(start)}
	}
	if end < len(s.Runs) {
		b.LaterRuns = moreRuns{len(s.Runs) - end, pageUntil(min(len(s.Runs), end+maxStories))}
	}
}

// runStories returns the stories of runs, newest first.
func runStories(s *report.Summary, runs []*report.Run) (stories []runStory) {
	for _, r := range slices.Backward(runs) {
		story := runStory{Heading: "Since " + report.DayClock(r.Start, s.Now), URL: groupURL(r.ID, r.Mark())}
		if !r.Open {
			story.Heading = report.DayClock(r.Start, s.Now) + " to " + report.DayClock(r.End, s.Now)
		}
		if r.EndUnknown {
			story.Heading += " or later"
		}
		for _, line := range runLines(s, r) {
			if n := len(story.Lines) - 1; n >= 0 && story.Lines[n].Text == line.Text && story.Lines[n].Detail == line.Detail {
				story.Lines[n].Times += max(1, line.Times)
				continue
			}
			at := line.at.In(s.Now.Location())
			line.When = at.Format("15:04")
			line.Times = max(1, line.Times)
			if at.YearDay() != r.Start.In(at.Location()).YearDay() {
				line.When = report.DayClock(at, s.Now)
			}
			story.Lines = append(story.Lines, line)
		}
		story.Omitted = max(0, len(story.Lines)-maxStoryLines)
		story.Lines = slices.Delete(story.Lines, 1, 1+story.Omitted)
		stories = append(stories, story)
	}
	return stories
}

// runLines returns the start, the events, the mutes and the notes of a run, oldest first.
func runLines(s *report.Summary, r *report.Run) []runLine {
	lines := []runLine{{at: r.Start, Text: "Began to fire", Detail: clip(r.FirstWhere().String())}}
	for i := range r.Events {
		e := &r.Events[i]
		line := runLine{at: e.At, Text: clip(s.EventText(e)), Detail: clip(r.EventDetail(e))}
		if e.Kind == history.Failed {
			line.Class, line.Times = "failed", int(e.Delivery.Tries)
		} else if e.Kind.IsNotification() {
			line.Class = "sent"
		}
		lines = append(lines, line)
	}
	for i := range r.Muted {
		m := &r.Muted[i]
		if m.Kind != history.BySilence || m.Silence == nil { // a known silence is an event
			lines = append(lines, runLine{at: m.From, Text: "Held back", Detail: clip(report.MuteText(m))})
		}
		if !m.Until.IsZero() && m.Until.Before(r.Until) && (i+1 == len(r.Muted) || r.Muted[i+1].From.After(m.Until)) {
			lines = append(lines, runLine{at: m.Until, Text: "No longer held back"})
		}
	}
	for _, gap := range r.Gaps {
		lines = append(lines, runLine{at: gap.From, Text: "Resolved"}, runLine{at: gap.Until, Text: "Fired again"})
	}
	for _, n := range r.Notes {
		lines = append(lines, runLine{at: n.At.Time(), Text: "Note by " + clip(n.By), Detail: n.Text})
	}
	slices.SortStableFunc(lines[1:], func(a, b runLine) int { return a.at.Compare(b.at) })
	return lines
}
