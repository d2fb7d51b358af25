package report

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Night lasts from the hour NightStart to the hour NightEnd, in local time.
const (
	NightStart = 22
	NightEnd   = 7
)

// Limits of a summary.
const (
	maxEntries  = 40 // per section
	maxNoisiest = 5
)

// The number of runs of one rule from which they share an entry.
const (
	foldUrgent = 3 // firing runs and incidents
	foldOther  = 2
)

// Options configures Summarize.
type Options struct {
	// Since and Until are the period. It includes both.
	Since, Until time.Time
	// Now is the current time. Its location is the time zone of the summary.
	Now time.Time
	// NoQuorumSince is when this node lost the quorum, or zero if it has one. The history has a loss
	// only once it is over.
	NoQuorumSince time.Time
	// Unfolded gives each run its own entry.
	Unfolded bool
	// Next describes what is due next for a firing group, or returns "". It may be nil.
	Next func(groupID string) string
	// Recovery describes the cluster's latest recovery, or is nil if it had none.
	Recovery *model.Origin
	// Partner is the name of the partner cluster, or "" if there is none.
	Partner string
	// IsShadow is set if the notifications were recorded, but not sent.
	IsShadow bool
	// Peers provides the names of the nodes on which notifications failed.
	Peers []model.Peer
	// Running provides the names of the integrations.
	Running dispatcher.RunningConfig
	// Shifts holds the shifts of the period, by rotation.
	Shifts map[string][]history.Shift
}

func (o *Options) contains(t time.Time) bool { return !t.Before(o.Since) && !t.After(o.Until) }

// Summary is a report, together with the runs behind it.
type Summary struct {
	Options
	Report apitypes.Report
	// Runs holds all runs, oldest first.
	Runs []*Run
	// Firing, Past and Other hold the runs of each entry of the report's section with the same name.
	Firing, Past, Other [][]*Run

	// all holds the entries of those sections on all pages, most important first.
	all          struct{ firing, past, other [][]*Run }
	completeFrom time.Time
}

// Summarize summarizes h, whose runs must overlap the period. It leaves out the report's URL and
// silences.
func Summarize(h *history.History, o Options) *Summary {
	s := &Summary{
		Options: o,
		Report:  apitypes.Report{Since: model.At(o.Since), Until: model.At(o.Until), Partner: o.Partner, Shadow: o.IsShadow},
	}
	var firing, past, other []*Run
	for _, run := range h.Runs {
		r := newRun(run, &o)
		s.Runs = append(s.Runs, r)
		switch {
		case r.Open:
			firing = append(firing, r)
		case r.isIncident():
			past = append(past, r)
		default:
			other = append(other, r)
		}
	}
	s.all.firing, s.all.past, s.all.other = s.fold(firing, foldUrgent), s.fold(past, foldUrgent), s.fold(other, foldOther)
	slices.SortStableFunc(s.all.firing, func(a, b []*Run) int {
		return cmp.Or(cmp.Compare(urgency(a[0]), urgency(b[0])), b[0].Start.Compare(a[0].Start))
	})
	slices.Reverse(s.all.past)
	slices.SortStableFunc(s.all.past, func(a, b []*Run) int { return lastEnd(b).Compare(lastEnd(a)) })
	slices.SortStableFunc(s.all.other, func(a, b []*Run) int { return countNotifications(b) - countNotifications(a) })
	s.completeFrom = h.CompleteFrom
	s.SelectPage(0)

	r := &s.Report
	// A period as long as the retention begins a moment before the history, which is read later.
	if h.CompleteFrom.After(o.Since.Add(time.Minute)) {
		r.CompleteFrom = model.At(h.CompleteFrom)
	}
	r.Groups, r.Notifications = countGroups(s.Runs), countNotifications(s.Runs)
	r.Incidents, r.Noisiest = s.countIncidents(), noisiestRules(s.Runs)
	r.Events, r.MoreEvents = s.clusterEvents(h)
	r.Rotations, r.Undecided = s.rotations(), h.Undecided
	r.Notes, r.MoreNotes = s.notes(h.OtherNotes)
	return s
}

func (o *Options) isNight(t time.Time) bool {
	hour := t.In(o.Now.Location()).Hour()
	return hour >= NightStart || hour < NightEnd
}

// urgency ranks a firing run. Muted runs come last, and the others by severity and state. An
// incident ranks as critical.
func urgency(r *Run) int {
	rank, state := 2*int(r.Severity), r.State()
	if r.isIncident() {
		rank = 2 * int(alert.Critical)
	}
	if state == Muted {
		return rank + 2*int(alert.Info+1)
	}
	return rank + int(state)
}

// fold divides runs into entries, oldest first. The runs of a rule share an entry if there are at least
// threshold of them. Runs that need attention never share one with runs that do not.
func (s *Summary) fold(runs []*Run, threshold int) (entries [][]*Run) {
	type key struct {
		rule            string
		severity        alert.Severity
		state           State
		held, attention bool
	}
	keys, alike := make([]key, len(runs)), make(map[key][]*Run)
	for i, r := range runs {
		keys[i] = key{rule: cmp.Or(r.Name, r.Title), severity: r.Severity, held: r.IsHeld(), attention: r.needsAttention()}
		if r.Open {
			keys[i].state = r.State()
		}
		alike[keys[i]] = append(alike[keys[i]], r)
	}
	for i, r := range runs {
		if same := alike[keys[i]]; s.Unfolded || len(same) < threshold {
			entries = append(entries, []*Run{r})
		} else if same[0] == r {
			entries = append(entries, same)
		}
	}
	return entries
}

// SelectPage fills the sections with the entries of a page. Page 0 has the most important and the latest ones.
func (s *Summary) SelectPage(page int) {
	s.Firing, s.Report.Firing = s.section(s.all.firing, page)
	s.Past, s.Report.Past = s.section(byStartWithin(s.all.past, page), page)
	s.Other, s.Report.Other = s.section(s.all.other, page)
}

// lastEnd returns when the last of runs ended. It chooses the page of an entry, so that a rule that
// flapped until just now is among the latest.
func lastEnd(runs []*Run) time.Time {
	return slices.MaxFunc(runs, func(a, b *Run) int { return a.Until.Compare(b.Until) }).Until
}

// byStartWithin returns entries, with those of one page sorted by their start, oldest first.
func byStartWithin(entries [][]*Run, page int) [][]*Run {
	if page > len(entries)/maxEntries {
		return entries
	}
	entries = slices.Clone(entries)
	listed := entries[page*maxEntries : min(len(entries), (page+1)*maxEntries)]
	slices.Reverse(listed)
	slices.SortStableFunc(listed, func(a, b []*Run) int { return a[0].Start.Compare(b[0].Start) })
	return entries
}

// section returns the entries of a page. Unlisted counts the runs on the later pages.
func (s *Summary) section(all [][]*Run, page int) (listed [][]*Run, out apitypes.ReportSection) {
	out.Entries = []apitypes.ReportEntry{}
	for i, runs := range all {
		out.Runs += len(runs)
		if i/maxEntries == page {
			listed = append(listed, runs)
			out.Entries = append(out.Entries, s.Describe(runs))
		} else if i/maxEntries > page {
			out.Unlisted += len(runs)
		}
	}
	return listed, out
}

func (s *Summary) countIncidents() (n apitypes.ReportIncidents) {
	var waits []time.Duration
	for _, r := range s.Runs {
		if !r.wasIncident() || !s.contains(r.firstAttempt) {
			continue
		}
		n.Total++
		if s.isNight(r.firstAttempt) {
			n.AtNight++
		}
		if wait, acked := r.timeToAck(); acked {
			waits = append(waits, wait)
		}
		if r.First(history.Escalated) != nil {
			n.Escalated++
		}
		if r.hasFailure() {
			n.Failed++
		}
	}
	n.Acknowledged = len(waits)
	if len(waits) > 0 {
		n.MedianAckMillis = median(waits).Milliseconds()
		n.SlowestAckMillis = slices.Max(waits).Milliseconds()
	}
	return n
}

// FailedRuns counts the runs of any severity that had a failed notification.
func (s *Summary) FailedRuns() (n int) {
	for _, r := range s.Runs {
		if r.hasFailure() {
			n++
		}
	}
	return n
}

// noisiestRules counts each notification for the rule that it announced, or else for that of its run.
func noisiestRules(runs []*Run) []apitypes.ReportRule {
	byRule := make(map[string][]*Run) // has a run once for each notification
	for _, r := range runs {
		for _, e := range r.Notifications {
			if name := cmp.Or(leadLabel(e.Delivery, "alertname"), r.Name); name != "" {
				byRule[name] = append(byRule[name], r)
			}
		}
	}
	rules := []apitypes.ReportRule{}
	for name, same := range byRule {
		rule := apitypes.ReportRule{Rule: name, Notifications: len(same), Groups: countGroups(same)}
		rule.Runs = len(slices.Compact(same))
		rules = append(rules, rule)
	}
	slices.SortFunc(rules, func(a, b apitypes.ReportRule) int {
		return cmp.Or(b.Notifications-a.Notifications, cmp.Compare(a.Rule, b.Rule))
	})
	return rules[:min(len(rules), maxNoisiest)]
}

func countNotifications(runs []*Run) (n int) {
	for _, r := range runs {
		n += len(r.Notifications)
	}
	return n
}

func countGroups(runs []*Run) int {
	ids := make(map[string]bool)
	for _, r := range runs {
		ids[r.ID] = true
	}
	return len(ids)
}

// median sorts values, which must not be empty, and returns their median.
func median(values []time.Duration) time.Duration {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
