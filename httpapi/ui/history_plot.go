package ui

import (
	"cmp"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

// plot draws the SVG elements of the History view. Horizontal positions are in percent of the period,
// and vertical ones in pixels, so the browser stretches nothing. A drawing contains only numbers, times
// and constant text, and so needs no escaping.
type plot struct {
	// since and until are in the viewer's time zone.
	since, until time.Time
	endsNow      bool
}

// Horizontal distances, in percent.
const (
	minBarWidth = 0.35
	// Of two marks within markGap, only the more important one is drawn. A failure is moved left by
	// failureShift instead, if it is within failureGap of an escalation.
	markGap      = 0.9
	failureGap   = 1.6
	failureShift = 1.8
	// letterWidth is the room that a label needs for each letter on a narrow screen.
	letterWidth = 2
	// markRoom is what a label needs in addition between two marks, on a narrow screen.
	markRoom = 5
)

func newPlot(s *report.Summary) *plot {
	return &plot{since: s.Since.In(s.Now.Location()), until: s.Until.In(s.Now.Location()), endsNow: s.Until.Equal(s.Now)}
}

// x returns the position of t, limited to the period.
func (p *plot) x(t time.Time) float64 {
	return min(100, max(0, 100*t.Sub(p.since).Seconds()/p.until.Sub(p.since).Seconds()))
}

// drawing collects SVG elements.
type drawing struct{ strings.Builder }

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format, args...) }

func (d *drawing) html() template.HTML { return template.HTML(d.String()) }

func (d *drawing) bar(class string, from, to, y, height float64) {
	width := max(minBarWidth, to-from)
	d.add(`<rect class="%s" x="%.2f%%" width="%.2f%%" y="%g" height="%g" rx="1.5"/>`, class, min(from, 100-width), width, y, height)
}

func (d *drawing) mark(symbol string, x, y float64) {
	d.add(`<use class="m-%s" href="#m-%[1]s" x="%.2f%%" y="%g"/>`, symbol, x, y)
}

// firstHour returns the start of the local hour in which the period begins. Truncate would be wrong in
// zones whose offset is not a whole number of hours.
func (p *plot) firstHour() time.Time {
	return p.since.Truncate(time.Minute).Add(-time.Duration(p.since.Minute()) * time.Minute)
}

// ticks returns the times that get a grid line: at most 12 round local times.
func (p *plot) ticks() (ticks []time.Time) {
	const day = 24 * 60
	step := 0 // in minutes
	for _, step = range []int{10, 30, 60, 3 * 60, 6 * 60, day, 4 * day} {
		if p.until.Sub(p.since).Minutes() <= float64(12*step) {
			break
		}
	}
	for t := p.firstHour(); t.Before(p.until); t = t.Add(time.Duration(min(step, 30)) * time.Minute) {
		if t.After(p.since) && (t.YearDay()*day+t.Hour()*60+t.Minute())%step == 0 {
			ticks = append(ticks, t)
		}
	}
	return ticks
}

// grid shades the nights, and draws the grid lines.
func (p *plot) grid() template.HTML {
	var d drawing
	year, month, day := p.since.Date()
	for i := -1; ; i++ {
		dusk := time.Date(year, month, day+i, report.NightStart, 0, 0, 0, p.since.Location())
		dawn := time.Date(year, month, day+i+1, report.NightEnd, 0, 0, 0, p.since.Location())
		if !dusk.Before(p.until) {
			break
		}
		if dawn.After(p.since) {
			d.add(`<rect class="dark-hours" x="%.2f%%" width="%.2f%%" height="100%%"/>`, p.x(dusk), p.x(dawn)-p.x(dusk))
		}
	}
	for _, t := range p.ticks() {
		d.add(`<line class="hour" x1="%.2f%%" x2="%.2[1]f%%" y2="100%%"/>`, p.x(t))
	}
	d.add(`<line class="is-now" x1="100%%" x2="100%%" y2="100%%"/>`)
	return d.html()
}

// axis labels the grid lines that it has room for. Narrow screens hide the labels of class "minor".
func (p *plot) axis() template.HTML {
	const wideGap, narrowGap = 11, 16 // percent
	var d drawing
	ticks, wide, narrow := p.ticks(), []float64{96}, []float64{96}
	isMidnight := func(t time.Time) bool { return t.Hour() == 0 && t.Minute() == 0 }
	for _, days := range []bool{true, false} { // days have first pick of the room
		for _, t := range ticks {
			x := p.x(t)
			if isMidnight(t) != days || x < 3 || isNear(x, wide, wideGap) {
				continue
			}
			class, layout := "", "15:04"
			if days {
				class, layout = "strong", "Mon 2"
			}
			wide = append(wide, x)
			if isNear(x, narrow, narrowGap) {
				class += " minor"
			} else {
				narrow = append(narrow, x)
			}
			d.add(`<text class="%s" x="%.2f%%" y="18" text-anchor="middle">%s</text>`, class, x, t.Format(layout))
		}
	}
	end := "now"
	if !p.endsNow {
		end = p.until.Format("15:04")
	}
	d.add(`<text class="strong" x="100%%" y="18" text-anchor="end">%s</text>`, end)
	return d.html()
}

func isNear(x float64, taken []float64, gap float64) bool {
	return slices.ContainsFunc(taken, func(other float64) bool { return math.Abs(x-other) < gap })
}

// bucket returns the width of the histogram's bars, and its name. In a short period, a bar for a whole
// hour would cover times at which nothing was sent.
func (p *plot) bucket() (time.Duration, string) {
	switch length := p.until.Sub(p.since); {
	case length <= time.Hour:
		return time.Minute, "minute"
	case length <= 6*time.Hour:
		return 10 * time.Minute, "10 min"
	default:
		return time.Hour, "hour"
	}
}

// histogram draws the notifications of each bucket by severity, upward from y = 0, and describes them.
func (p *plot) histogram(s *report.Summary) (_ template.HTML, caption string) {
	const height, minScale = 50, 8
	first := p.firstHour()
	width, _ := p.bucket()
	buckets := make([][alert.Info + 1]int, p.until.Sub(first)/width+1)
	totals := make([]int, len(buckets))
	for _, r := range s.Runs {
		for _, e := range r.Notifications {
			i := e.At.Sub(first) / width
			buckets[i][r.Severity]++
			totals[i]++
		}
	}
	top := slices.Max(totals)
	if top == 0 {
		return "", "none"
	}
	var d drawing
	for i, bySeverity := range buckets {
		start, y := first.Add(time.Duration(i)*width), 0.0
		from, to := p.x(start), p.x(start.Add(width))
		gap := min(0.3, (to-from)/14)
		for severity, n := range bySeverity {
			if n > 0 {
				size := max(2, math.Round(height*float64(n)/float64(max(top, minScale))))
				d.bar("sum "+severityClass(alert.Severity(severity)), from+gap, to-gap, y-size, size)
				y -= size + 1
			}
		}
		if totals[i] == top && caption == "" {
			d.add(`<text class="strong" x="%.2f%%" y="%g" text-anchor="middle">%s</text>`, (from+to)/2, y-3, wording.Thousands(top))
			caption = wording.Thousands(s.Report.Notifications) + " in all, most at " + s.Clock(start)
		}
	}
	return d.html(), caption
}

// clusterEvents draws the versions and quorum losses. An event gets a label if there is room for it.
func (p *plot) clusterEvents(events []apitypes.ReportEvent) template.HTML {
	var d drawing
	previous := 0.0
	for _, e := range events {
		x := p.x(e.At.Time)
		var class, label string
		switch e.Kind {
		case apitypes.EventVersion:
			d.mark("version", x, 14)
			label = fmt.Sprint("v", e.Version)
		case apitypes.EventQuorumLoss:
			d.bar("need crit", x, p.x(e.Until.Time), 9, 10)
			class, label = "fault", "no quorum"
		case apitypes.EventRecovery:
			d.mark("failed", x, 14)
			class, label = "fault", "recovered"
		default:
			continue
		}
		if spare := x - previous - float64(letterWidth*len(label)); spare > 0 {
			if spare < markRoom {
				class += " minor"
			}
			d.add(`<text class="%s" x="%.2f%%" dx="-8" y="18" text-anchor="end">%s</text>`, class, x, label)
		}
		previous = max(previous, x, p.x(e.Until.Time))
	}
	return d.html()
}

// runs draws the runs of a lane, centered on y = 0. Up to two groups show their bars; more would
// overlap.
func (p *plot) runs(runs []*report.Run, groups int) template.HTML {
	var d drawing
	if groups > 2 {
		p.drawConcurrency(&d, runs)
		return d.html()
	}
	height := [...]float64{alert.Critical: 12, alert.Warning: 5, alert.Other: 5, alert.Info: 4}[runs[0].Severity]
	p.drawBars(&d, runs, height)
	p.drawMarks(&d, runs, height)
	return d.html()
}

func (p *plot) drawBars(d *drawing, runs []*report.Run, height float64) {
	type bar struct {
		state    report.State
		from, to float64
	}
	var bars []bar
	for _, r := range runs {
		for _, phase := range r.Phases() {
			if phase.State == report.Resolved || phase.Until.Before(p.since) || phase.From.After(p.until) {
				continue
			}
			b := bar{phase.State, p.x(phase.From), p.x(phase.Until)}
			// Merging bars that touch keeps the drawing of a flapping alert small.
			n := len(bars) - 1
			if n >= 0 && bars[n].state == b.state && b.from >= bars[n].from && b.from <= max(bars[n].to, bars[n].from+minBarWidth) {
				bars[n].to = max(bars[n].to, b.to)
			} else {
				bars = append(bars, b)
			}
		}
	}
	for _, b := range slices.Backward(bars) { // a widened bar stays on top of the next one
		d.bar([...]string{report.Unacknowledged: "need", report.Acknowledged: "took", report.Muted: "mute"}[b.state],
			b.from, b.to, -height/2, height)
	}
}

// markKinds lists the marks, most important first. Tocsin's actions are above the bar, and people's
// below.
var markKinds = []struct {
	symbol string
	below  bool
	kinds  []history.Kind
}{
	{"escalated", false, []history.Kind{history.Escalated}},
	{"failed", false, []history.Kind{history.Failed}},
	{"sent", false, []history.Kind{history.Notified, history.FellBack}},
	{"acked", true, []history.Kind{history.Acknowledged}},
	{"silenced", true, []history.Kind{history.Silenced}},
}

func (p *plot) drawMarks(d *drawing, runs []*report.Run, height float64) {
	const maxRunsWithDots = 20
	taken := make(map[bool][]float64) // by side
	for _, m := range markKinds {
		y, important := -height/2-7, taken[m.below]
		if m.below {
			y = height/2 + 8
		}
		if m.symbol == "sent" && len(runs) > maxRunsWithDots {
			continue
		}
		for _, x := range p.eventPositions(runs, m.kinds) {
			if i := slices.IndexFunc(important, func(other float64) bool { return math.Abs(x-other) < failureGap }); i >= 0 && m.symbol == "failed" {
				x = important[i] - failureShift
			}
			if !isNear(x, taken[m.below], markGap) {
				taken[m.below] = append(taken[m.below], x)
				d.mark(m.symbol, x, y)
			}
		}
	}
}

// eventPositions returns the positions of the period's events of the given kinds.
func (p *plot) eventPositions(runs []*report.Run, kinds []history.Kind) (xs []float64) {
	for _, r := range runs {
		for i := range r.Events {
			if e := &r.Events[i]; slices.Contains(kinds, e.Kind) && !e.At.Before(p.since) && !e.At.After(p.until) {
				xs = append(xs, p.x(e.At))
			}
		}
	}
	return xs
}

// drawConcurrency draws how many of the runs fired at the same time.
func (p *plot) drawConcurrency(d *drawing, runs []*report.Run) {
	const height = 28
	peaks, first, last := p.countConcurrency(runs)
	top := max(1, slices.Max(peaks))
	class := "heap"
	if runs[0].IsHeld() {
		class = "mute"
	}
	d.add(`<svg y="%d" height="%d" overflow="visible" viewBox="0 0 %d %d" preserveAspectRatio="none">`,
		-height/2, height, concurrencyColumns, height)
	d.add(`<path class="%s" vector-effect="non-scaling-stroke" d="M%d %d`, class, first, height)
	for col := first; col <= last; col++ {
		if col == last || peaks[col+1] != peaks[col] {
			d.add("V%dH%d", height-min(peaks[col], 1)*2-(height-2)*peaks[col]/top, col+1)
		}
	}
	d.add(`V%dz"/></svg>`, height)
	label := wording.Thousands(top) + " at once"
	room := float64(letterWidth * len(label))
	if from, to := 100*float64(first)/concurrencyColumns, 100*float64(last+1)/concurrencyColumns; from > room {
		d.add(`<text x="%.2f%%" dx="-6" y="13" text-anchor="end">%s</text>`, from, label)
	} else if 100-to > room {
		d.add(`<text x="%.2f%%" dx="6" y="13">%s</text>`, to, label)
	}
}

// concurrencyColumns is the number of equal parts into which countConcurrency divides the period.
const concurrencyColumns = 240

// countConcurrency returns the most runs that were open at once in each column, and the first and last column with a run.
func (p *plot) countConcurrency(runs []*report.Run) (peaks []int, first, last int) {
	type change struct {
		at    time.Time
		delta int
	}
	var changes []change
	for _, r := range runs {
		start := model.MaxTime(r.Start, p.since)
		changes = append(changes, change{start, 1}, change{model.MaxTime(r.Until, start), -1})
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Or(a.at.Compare(b.at), b.delta-a.delta) })
	column := func(t time.Time) int { return min(concurrencyColumns-1, int(p.x(t)*concurrencyColumns/100)) }
	peaks = make([]int, concurrencyColumns)
	firing := 0
	for i, c := range changes[:len(changes)-1] {
		firing += c.delta
		if !c.at.After(p.until) {
			for col := column(c.at); col <= column(changes[i+1].at); col++ {
				peaks[col] = max(peaks[col], firing)
			}
		}
	}
	return peaks, column(changes[0].at), column(changes[len(changes)-1].at)
}
