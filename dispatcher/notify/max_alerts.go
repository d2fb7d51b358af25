package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/notify/incidentio"
	"github.com/prometheus/alertmanager/notify/webhook"

	"tocsin/fsm/model"
)

// With max_alerts, a webhook or incident.io gets one request with the alerts that Alertmanager lists. Any other choice
// does harm: some services identify an incident by the listed alerts, and would not recognize its end.

// maxAlertsOf returns the setting max_alerts of an integration, or 0 for no limit.
func maxAlertsOf(conf any) int {
	switch c := conf.(type) {
	case *webhook.WebhookConfig:
		return int(c.MaxAlerts)
	case *incidentio.IncidentioConfig:
		return int(c.MaxAlerts)
	default:
		return 0
	}
}

// sendWithinLimits sends the alerts of m that max_alerts and the receiver's size limit allow. The message counts as
// delivered once its first request is.
func (i *Integration) sendWithinLimits(ctx context.Context, m *Message) Result {
	if i.maxAlerts > 0 {
		m = m.truncatedTo(i.maxAlerts, i.SendResolved())
	}
	r := i.sendWithFallback(ctx, m)
	if r.Err != nil || r.Skipped {
		return r
	}
	if r.fitted != nil {
		return i.sendRest(ctx, m, r)
	}
	var listed model.AlertSet
	if m.truncated != nil && (anyFires(m.Alerts) || anyFires(m.truncated)) { // a resolved group starts over
		listed = hashesOf(m.Alerts)
	}
	r.Data = withListed(r.Data, listed)
	r.Note = withOmitted(r.Note, len(m.Alerts), len(m.Alerts)+len(m.truncated), "max_alerts")
	return r
}

// truncatedTo returns m with at most limit alerts.
func (m *Message) truncatedTo(limit int, sendResolved bool) *Message {
	alerts := m.alertsToSend(sendResolved)
	if len(alerts) <= limit {
		return m
	}
	sortAlerts(alerts)
	alerts = withLast(alerts, func(t MessageAlert) bool { return t.Outdated })
	alerts = withLast(alerts, func(t MessageAlert) bool { return t.Spare })
	if first := alerts[:limit]; allReposted(first) && !hashesOf(first).SubsetOf(listedIn(m.Data)) {
		// These ends have come back, and would hide all news. Without a repost just before its flush, Alertmanager would
		// list the news too. But if the last message listed them, an open incident may be named after them.
		alerts = withLast(alerts, func(t MessageAlert) bool { return t.Reposted })
	}
	m = m.withAlerts(alerts[:limit])
	m.truncated = alerts[limit:]
	return m
}

// withLast returns a copy of alerts in which those that pass the test come last.
func withLast(alerts []MessageAlert, isLast func(MessageAlert) bool) []MessageAlert {
	return append(slices.DeleteFunc(slices.Clone(alerts), isLast), filter(alerts, isLast)...)
}

// withOmitted adds to a Result.Note how many alerts no request has listed, if any.
func withOmitted(note string, listed, all int, cause string) string {
	if listed == all {
		return note
	}
	return strings.TrimSuffix(fmt.Sprintf("%d of %d alerts left out because of %s; %s", all-listed, all, cause, note), "; ")
}

// truncatedFiringKey is the key of a context's value that is true if max_alerts has kept a firing alert out of the
// message. Alertmanager would judge the status by the listed alerts, and so close an incident that still fires.
type truncatedFiringKey struct{}

func hasTruncatedFiring(ctx context.Context) bool {
	fires, _ := ctx.Value(truncatedFiringKey{}).(bool)
	return fires
}

func anyFires(alerts []MessageAlert) bool {
	return slices.ContainsFunc(alerts, func(t MessageAlert) bool { return !t.Resolved })
}

func allReposted(alerts []MessageAlert) bool {
	return !slices.ContainsFunc(alerts, func(t MessageAlert) bool { return !t.Reposted })
}
