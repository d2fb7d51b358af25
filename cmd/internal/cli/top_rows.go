package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/client"
)

// topRow is an alert group in the list.
type topRow struct {
	group client.AlertGroup
	// topAlert is the most urgent alert, which represents the group.
	topAlert client.Alert
	// shown holds the unsuppressed alerts, or all alerts if there are none. title and where
	// describe them.
	shown []client.Alert
	title string
	where alert.Location
	// searchText is the lowercase text that the filter is matched against.
	searchText string
}

// buildTopRows returns the groups ordered by urgency, and a summary of their alerts.
func buildTopRows(groups []client.AlertGroup) (rows []topRow, counts string) {
	alerts := make(map[string]*client.Alert)
	var shown [][]*alert.Alert
	for _, g := range groups {
		if len(g.Alerts) == 0 {
			continue
		}
		row := topRow{group: g, topAlert: slices.MinFunc(g.Alerts, byUrgency)}
		row.shown = slices.DeleteFunc(slices.Clone(g.Alerts), func(a client.Alert) bool {
			return a.Status.State == stateSuppressed && row.topAlert.Status.State != stateSuppressed
		})
		shown = append(shown, plainAlerts(row.shown...))
		row.title = alert.Title(shown[len(shown)-1])
		words := []string{g.Receiver.Name, row.title}
		for i := range g.Alerts {
			a := &g.Alerts[i]
			alerts[a.Fingerprint] = a
			words = append(words, a.Annotations["summary"], formatLabelArgs(a.Labels))
		}
		row.searchText = strings.ToLower(strings.Join(words, " "))
		rows = append(rows, row)
	}
	for i, where := range alert.WhereEach(shown) {
		rows[i].where = where
	}
	slices.SortStableFunc(rows, func(a, b topRow) int { return byUrgency(a.topAlert, b.topAlert) })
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

// silenceLabels returns the labels that a silence for the group should match. These are the group's
// labels. If the group has none, the labels of its most urgent alert are used.
func (row *topRow) silenceLabels() map[string]string {
	if len(row.group.Labels) > 0 {
		return maps.Clone(row.group.Labels)
	}
	return maps.Clone(row.topAlert.Labels)
}
