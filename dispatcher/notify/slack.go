package notify

import (
	"context"

	amalert "github.com/prometheus/alertmanager/alert"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/slack"

	"tocsin/dispatcher/notify/render"
)

// slackThreadKey is the key under which Alertmanager's notifier stores the message that it edits or
// replies to.
const slackThreadKey = "threadTs"

// slackNotifier wraps Alertmanager's Slack notifier so that a template error fails the send.
// Alertmanager's notifier ignores the error, and sends a message in which the failed field and all
// later fields are empty.
type slackNotifier struct {
	next    upstream.Integration
	conf    *slack.SlackConfig
	options Options
}

// Notify implements upstream.Notifier. It renders the fields itself, to detect errors.
func (n *slackNotifier) Notify(ctx context.Context, alerts ...*amalert.Alert) upstream.NotifyVerdict {
	var err error
	data := upstream.GetTemplateData(ctx, n.options.Template, alerts, n.options.Logger)
	conf := render.Prerender(n.conf, upstream.TmplText(n.options.Template, data, &err))
	if err != nil {
		return upstream.Unrecoverable(err, upstream.DefaultReason)
	}
	return withConfig(n.next, conf).Notify(ctx) // only templates need the alerts
}
