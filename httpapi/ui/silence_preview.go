package ui

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// preview describes the alerts that a silence would mute now.
type preview struct {
	Problem string
	// ReadAs holds the matchers that the typed text stands for, and Hints warn of unusual ones.
	ReadAs string
	Hints  []string
	// Denied says why the caller's teams or the limits rule out the silence. Team holds the matchers that the teams add.
	Denied, Team string
	N, Critical  int
	// Extra counts the unsuppressed alerts that would be silenced although the user did not select them.
	Extra     int
	Rows      []previewRow
	More      int
	Empty     bool
	NearlyAll bool
}

type previewRow struct {
	Kind, Title string
	Where       location
}

func newPreview(found []*dispatcher.GroupedAlert, vb *viewBuilder) preview {
	pr := preview{N: len(found)}
	sortByUrgency(found)
	for _, a := range found {
		pr.Critical += btoi(why.SeverityOf(a) == alert.Critical)
	}
	rows, severities := previewRows(found)
	pr.More = pr.N
	for i, where := range describe.WhereEach(rows) {
		class := severityClass(severities[i])
		pr.Rows = append(pr.Rows, previewRow{class, clip(describe.Title(rows[i])), newLocation(where)})
		pr.More -= len(rows[i])
	}
	all := 0
	vb.eachAlert(func(*dispatcher.GroupedAlert) { all++ })
	pr.NearlyAll = silence.MatchesNearlyAll(pr.N, all)
	return pr
}

// previewRows returns the alerts and the severity of at most maxPreview rows. If there are too many
// alerts for a row each, the alerts of one rule and severity share a row.
func previewRows(found []*dispatcher.GroupedAlert) (rows [][]*alert.Alert, severities []alert.Severity) {
	type key struct {
		rule     string
		severity alert.Severity
	}
	var keys []key
	for _, a := range found {
		k := key{a.Alert.Labels.Get("alertname"), why.SeverityOf(a)}
		if i := slices.Index(keys, k); i >= 0 && len(found) > maxPreview {
			rows[i] = append(rows[i], a.Alert)
		} else if len(rows) < maxPreview {
			keys = append(keys, k)
			rows = append(rows, []*alert.Alert{a.Alert})
			severities = append(severities, k.severity)
		}
	}
	return rows, severities
}

// Summary describes the affected alerts, such as "3 critical alerts".
func (p preview) Summary() string {
	if p.Critical == p.N {
		return count(p.N, "critical alert")
	}
	return count(p.N, "alert")
}

// countUnselected counts the unsuppressed alerts in found that are not in selected.
func countUnselected(found, selected []*dispatcher.GroupedAlert) (n int) {
	isSelected := make(map[model.AlertHash]bool, len(selected))
	for _, a := range selected {
		isSelected[a.Alert.Hash] = true
	}
	for _, a := range found {
		n += btoi(why.StateOf(a) == why.Firing && !isSelected[a.Alert.Hash])
	}
	return n
}

// narrowingChoices returns labels that would narrow the silence, most common first. If the form has
// offered some already, it returns only those, so that app.js can update their counts.
func narrowingChoices(ms []*labels.Matcher, found []*dispatcher.GroupedAlert, offered []string) []choice {
	alertCounts := make(map[string]int)
	for _, a := range found {
		for n, v := range a.Alert.Labels.All() {
			if !slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return m.Name == n && m.Type == labels.MatchEqual }) && len(v) <= maxText {
				alertCounts[match.EqualText(n, v)]++
			}
		}
	}
	texts := slices.Clone(offered[:min(len(offered), maxNarrow)])
	texts = slices.DeleteFunc(texts, func(text string) bool {
		return slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return match.Text(m) == text })
	})
	if len(offered) == 0 {
		texts = slices.Collect(maps.Keys(alertCounts))
	}
	out := make([]choice, len(texts))
	for i, text := range texts {
		out[i] = choice{Value: text, Text: clip(text), N: alertCounts[text]}
	}
	slices.SortFunc(out, func(a, b choice) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.Value, b.Value)) })
	return out[:min(len(out), maxNarrow)]
}

// sortByUrgency sorts alerts by severity, and then the newest first.
func sortByUrgency(found []*dispatcher.GroupedAlert) {
	slices.SortStableFunc(found, func(a, b *dispatcher.GroupedAlert) int { return describe.CompareLeads(a.Alert, b.Alert) })
}
