package report

import (
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// narrow restricts the rotations to those that concern the selected runs, and states the filter. Versions
// and quorum losses stay, because they concern everybody.
func (s *Summary) narrow(q history.Query) {
	r := &s.Report
	r.Receiver = q.Receiver
	for _, m := range q.Matchers {
		r.Filter = append(r.Filter, m.String())
	}
	used := map[string]bool{q.Receiver: true}
	for _, run := range s.Runs {
		used[run.Receiver] = true
		for i := range run.Events {
			if d := run.Events[i].Delivery; d != nil {
				used[d.Rotation] = true
			}
		}
	}
	r.Rotations = slices.DeleteFunc(r.Rotations, func(rot apitypes.ReportRotation) bool { return !used[rot.Name] })
}

// relatedSilences returns the silences that match a known alert of the runs, or whose own labels q
// selects. Maintenance is often planned for alerts that have not fired. routes may be nil.
func relatedSilences(
	matching func(alert.Labels) []*model.Silence, all []*model.Silence, runs []*Run, q history.Query, routes *route.Tree,
) []*model.Silence {
	filter, related := match.NewSet(q.Matchers), make(map[string]bool)
	for _, r := range runs {
		for _, ls := range r.Alerts {
			if !filter.Match(ls) {
				continue // a group can have the alerts of several teams
			}
			for _, s := range matching(ls) {
				related[s.ID] = true
			}
		}
	}
	isSelected := func(set []model.Matcher) bool {
		ls := requiredLabels(set)
		isReceiver := func(rt *route.Route) bool { return rt.Receiver == q.Receiver }
		return filter.Match(ls) && (q.Receiver == "" || routes != nil && slices.ContainsFunc(routes.Match(ls), isReceiver))
	}
	return slices.DeleteFunc(slices.Clone(all), func(s *model.Silence) bool {
		return !related[s.ID] && !slices.ContainsFunc(s.MatcherSets, isSelected)
	})
}

// requiredLabels returns the labels that the equality matchers of a set require.
func requiredLabels(set []model.Matcher) alert.Labels {
	required := make(map[string]string)
	for _, m := range set {
		if m.Type == model.MatchEqual && m.Value != "" {
			required[m.Name] = m.Value
		}
	}
	return alert.NewLabels(required)
}

// filter says what a filtered report covers.
func (m *markdown) filter(r *apitypes.Report) {
	var parts []string
	if len(r.Filter) > 0 {
		parts = append(parts, code(strings.Join(r.Filter, " ")))
	}
	if r.Receiver != "" {
		parts = append(parts, "receiver "+code(r.Receiver))
	}
	if len(parts) > 0 {
		m.line("Only for %s.%s\n", strings.Join(parts, " and "), strings.TrimRight(" "+UndecidedText(r), " "))
	}
}

// UndecidedText says how many runs the filter of a report may have missed, or returns "".
func UndecidedText(r *apitypes.Report) string {
	if r.Undecided == 0 {
		return ""
	}
	return "Not counted: " + wording.Count(r.Undecided, "run") + " whose records lack a label of the filter."
}
