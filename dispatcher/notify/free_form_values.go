package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	amalert "github.com/prometheus/alertmanager/alert"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/webhook"
)

// valueNotifier renders a webhook's payload or PagerDuty's details, and passes them to
// Alertmanager's notifier as JSON. That notifier would parse them as YAML outside the sandbox.
type valueNotifier struct {
	next upstream.Integration
	// maxAlerts limits the alerts that the templates see. Zero means no limit.
	maxAlerts uint64
	// rendered returns a copy of the configuration with its free-form values encoded.
	rendered func(valueRenderer) (conf any, err error)
	// reason is the failure reason that Alertmanager's notifier reports if rendering fails.
	reason  upstream.Reason
	options Options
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
		n.maxAlerts = c.MaxAlerts
		n.rendered = func(r valueRenderer) (_ any, err error) {
			rendered := *c
			if rendered.Payload, err = r.encode(c.Payload); err != nil {
				return nil, fmt.Errorf("render payload: %w", err)
			}
			return &rendered, nil
		}
	case *pagerduty.PagerdutyConfig:
		n.reason = upstream.TemplateErrorReason
		n.rendered = func(r valueRenderer) (_ any, err error) {
			rendered := *c
			rendered.Details = make(map[string]any, len(c.Details))
			for key, value := range c.Details {
				if rendered.Details[key], err = r.encode(value); err != nil {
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
	shown := alerts
	if n.maxAlerts > 0 && uint64(len(alerts)) > n.maxAlerts {
		shown = alerts[:n.maxAlerts]
		attemptFrom(ctx).note = omittedNote(len(shown), len(alerts), "max_alerts")
	}
	data := upstream.GetTemplateData(ctx, n.options.Template, shown, n.options.Logger)
	conf, err := n.rendered(valueRenderer{
		render:  func(text string) (string, error) { return n.options.Template.ExecuteTextString(text, data) },
		lenient: data.RouteLabels[labelPlain] != "",
	})
	if err != nil {
		return upstream.Unrecoverable(err, n.reason)
	}
	return withConfig(n.next, conf).Notify(ctx, alerts...)
}

// valueRenderer renders free-form values whose strings sandbox.WrapAll has wrapped.
type valueRenderer struct {
	render func(text string) (string, error)
	// lenient replaces a failing string with null, and omits a map entry whose key fails.
	lenient bool
}

// encode renders v as JSON. It returns a pointer, because Alertmanager's notifiers pass a pointer
// on unchanged, but copy a slice.
func (r valueRenderer) encode(v any) (*json.RawMessage, error) {
	rendered, err := r.value(v)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(rendered)
	if err != nil {
		return nil, err
	}
	if !json.Valid(encoded) { // the request's encoder has the same limit
		return nil, errors.New("the value is nested too deeply")
	}
	return new(json.RawMessage(encoded)), nil
}

// value returns a copy of v with its keys rendered, and with JSON in place of its strings. Like
// Alertmanager, it drops the map entries whose keys are not strings.
func (r valueRenderer) value(v any) (_ any, err error) {
	if f, ok := v.(form); ok {
		return f.render(r.render)
	}
	switch in := reflect.ValueOf(v); in.Kind() {
	case reflect.String:
		encoded, err := r.render(in.String())
		if err != nil && r.lenient {
			return json.RawMessage("null"), nil
		}
		return json.RawMessage(encoded), err
	case reflect.Slice:
		items := make([]any, in.Len())
		for i := range items {
			if items[i], err = r.value(in.Index(i).Interface()); err != nil {
				return nil, err
			}
		}
		return items, nil
	case reflect.Map:
		entries := make(map[string]any, in.Len())
		for k, item := range in.Seq2() {
			key, ok := k.Interface().(string)
			if !ok {
				continue
			}
			if key, err = r.render(key); err != nil && r.lenient {
				continue
			} else if err != nil {
				return nil, err
			}
			if entries[key], err = r.value(item.Interface()); err != nil {
				return nil, err
			}
		}
		return entries, nil
	default:
		return v, nil
	}
}
