package render

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/text/markup"
)

// digest describes a group without using the configured templates. It is the fallback when their
// output fails to render, or is rejected.
type digest struct {
	// data describes the whole message. The sorted field has the same alerts, most urgent first.
	data   *template.Data
	sorted template.Alerts
}

func newDigest(data *template.Data) *digest { return &digest{data, mostUrgentFirst(data.Alerts)} }

// title returns one line about the group and its most urgent alert.
func (d *digest) title() string {
	return d.state() + " " + headline(&d.sorted[0])
}

// text returns the group's state, followed by a paragraph for each alert.
func (d *digest) text() string {
	var b strings.Builder
	b.WriteString(d.state())
	if len(d.data.GroupLabels) > 0 {
		b.WriteString(" " + TruncateValue(d.data.GroupLabels.SortedPairs().String(), valueWidth))
	}
	for i := range d.sorted {
		a := &d.sorted[i]
		b.WriteString("\n\n" + headline(a))
		if rest := a.Labels.Remove([]string{prommodel.AlertNameLabel, alert.SeverityLabel}); len(rest) > 0 {
			b.WriteString("\n" + TruncateValue(rest.SortedPairs().String(), 2*valueWidth))
		}
	}
	return b.String()
}

// maxWorst limits the number of alerts that digest.worst lists.
const maxWorst = 5

// worst lists the most urgent alerts of a group with mixed severities, because the title of such a
// group shows no severity. For other groups it returns "".
func (d *digest) worst() string {
	alerts := d.sorted.Firing()
	differs := func(a template.Alert) bool {
		return a.Labels[alert.SeverityLabel] != alerts[0].Labels[alert.SeverityLabel]
	}
	if !slices.ContainsFunc(alerts, differs) {
		return ""
	}
	var lines []string
	for i := range alerts[:min(len(alerts), maxWorst)] {
		if urgency(&alerts[i]) == urgency(&alerts[0]) {
			lines = append(lines, headline(&alerts[i]))
		}
	}
	if omitted := len(alerts) - len(lines); omitted > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", omitted))
	}
	return strings.Join(lines, "\n")
}

func (d *digest) state() string {
	state := "[RESOLVED]"
	if n := len(d.data.Alerts.Firing()); n > 0 {
		state = fmt.Sprintf("[FIRING:%d]", n)
	}
	if mark := d.data.RouteLabels[LabelEscalationText]; mark != "" {
		state += " (" + mark + ")"
	}
	if d.data.RouteLabels[LabelDegraded] != "" {
		state += " (sent without a quorum)"
	}
	return state
}

// cutNote returns the end of a list that was cut. It counts all alerts and links to them.
func cutNote(data *template.Data) string {
	text := "\n\nShortened"
	if len(data.Alerts) > 1 {
		text += "; " + total(data.Alerts)
	}
	return withLink(text, data)
}

// overflowNote returns the start of a list whose end the service may hide.
func overflowNote(data *template.Data) string {
	if len(data.Alerts) == 1 {
		return ""
	}
	return withLink(total(data.Alerts), data) + "\n\n"
}

func total(alerts template.Alerts) string {
	text := fmt.Sprintf("%d alerts in total", len(alerts))
	if resolved := len(alerts.Resolved()); resolved > 0 {
		text += fmt.Sprintf(", %d resolved", resolved)
	}
	return text
}

// withLink appends the URL of the alerts to text, if it is known.
func withLink(text string, data *template.Data) string {
	if link := data.RouteLabels[LabelURL]; link != "" {
		return text + ": " + link
	}
	if data.ExternalURL == "" {
		return text
	}
	return text + ": " + data.ExternalURL + "/#/alerts?receiver=" + url.QueryEscape(data.Receiver)
}

// headline describes an alert in one line.
func headline(a *template.Alert) string {
	state := cmp.Or(a.Labels[alert.SeverityLabel], a.Status)
	if a.Status == string(prommodel.AlertResolved) {
		state = a.Status
	}
	line := strings.ToUpper(state) + " " + a.Labels[prommodel.AlertNameLabel]
	if fingerprint := a.Annotations[fingerprintName]; fingerprint != "" {
		line += " (" + TruncateValue(fingerprint, valueWidth) + ")"
	}
	for _, name := range []string{"summary", "message", "title", "description"} {
		if text := markup.OneLine(a.Annotations[name]); text != "" {
			return line + ": " + TruncateValue(text, valueWidth)
		}
	}
	return line
}

func urgency(a *template.Alert) alert.Severity {
	if a.Status == string(prommodel.AlertResolved) {
		return alert.Info + 1 // after all severities
	}
	return alert.ParseSeverity(a.Labels[alert.SeverityLabel])
}

func mostUrgentFirst(alerts template.Alerts) template.Alerts {
	sorted := slices.Clone(alerts)
	slices.SortStableFunc(sorted, func(a, b template.Alert) int { return cmp.Compare(urgency(&a), urgency(&b)) })
	return sorted
}
