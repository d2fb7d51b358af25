package notify

import (
	"context"
	"fmt"

	amalert "github.com/prometheus/alertmanager/alert"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/webhook"

	"tocsin/dispatcher/notify/render"
)

// valueNotifier renders a webhook's payload or PagerDuty's details, and passes them to
// Alertmanager's notifier as JSON. That notifier would parse them as YAML outside the sandbox.
type valueNotifier struct {
	next upstream.Integration
	// rendered returns a copy of the configuration with its free-form values encoded.
	rendered func(render.ValueRenderer) (conf any, err error)
	// reason is the failure reason that Alertmanager's notifier reports if rendering fails.
	reason    upstream.Reason
	isWebhook bool
	options   Options
}

// newValueNotifier wraps next, which is Alertmanager's notifier for conf. It returns nil unless conf
// is for PagerDuty, or for a webhook with a payload.
func newValueNotifier(next upstream.Integration, conf any, o Options) *valueNotifier {
	n := &valueNotifier{next: next, reason: upstream.DefaultReason, options: o}
	switch c := conf.(type) {
	case *webhook.WebhookConfig:
		if c.Payload == nil {
			return nil
		}
		n.isWebhook = true
		n.rendered = func(r render.ValueRenderer) (_ any, err error) {
			rendered := *c
			if rendered.Payload, err = r.Encode(c.Payload); err != nil {
				return nil, fmt.Errorf("render payload: %w", err)
			}
			return &rendered, nil
		}
	case *pagerduty.PagerdutyConfig:
		n.reason = upstream.TemplateErrorReason
		n.rendered = func(r render.ValueRenderer) (_ any, err error) {
			rendered := *c
			rendered.Details = make(map[string]any, len(c.Details))
			for key, value := range c.Details {
				if rendered.Details[key], err = r.Encode(value); err != nil {
					return nil, fmt.Errorf("render details: %w", err)
				}
			}
			return &rendered, nil
		}
	default:
		return nil
	}
	return n
}

// Notify implements upstream.Notifier.
func (n *valueNotifier) Notify(ctx context.Context, alerts ...*amalert.Alert) upstream.NotifyVerdict {
	data := upstream.GetTemplateData(ctx, n.options.Template, alerts, n.options.Logger)
	if hasTruncatedFiring(ctx) {
		data.Status = "firing"
	}
	if reason, ok := ctx.Value(webhookReasonKey{}).(string); ok && n.isWebhook {
		data.NotificationReason = reason
	}
	conf, err := n.rendered(render.ValueRenderer{
		Render:  func(text string) (string, error) { return n.options.Template.ExecuteTextString(text, data) },
		Lenient: data.RouteLabels[render.LabelPlain] != "",
	})
	if err != nil {
		return upstream.Unrecoverable(err, n.reason)
	}
	return withConfig(n.next, conf).Notify(ctx, alerts...)
}
