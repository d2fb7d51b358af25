package route

import (
	"errors"
	"fmt"
	"strings"

	upstream "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/text/sandbox"
)

// unknownReason is the notification reason that Alertmanager passes to route label templates. There
// is no specific reason, because route labels are the same for all messages of a group.
const unknownReason = "unknown"

// RenderLabels executes the templates of the route labels for a group and its alerts, as
// Alertmanager does. Labels whose templates fail are omitted from the result and reported in the
// error. The template set must have a sandbox (see sandbox.Sandbox.AddFuncs).
func (r *Route) RenderLabels(tmpl *template.Template, group alert.Labels, alerts []*alert.Alert) (map[string]string, error) {
	if len(r.Labels) == 0 {
		return nil, nil
	}
	raw := make(prommodel.LabelSet, len(r.Labels))
	for _, p := range r.Labels {
		raw[prommodel.LabelName(p.Name)] = prommodel.LabelValue(p.Value)
	}
	upstreamAlerts := make([]*upstream.Alert, len(alerts))
	for i, a := range alerts {
		upstreamAlerts[i] = a.ToUpstream()
	}
	data := tmpl.Data(r.Receiver, toLabelSet(group), raw, unknownReason, upstreamAlerts...)
	out := make(map[string]string, len(r.Labels))
	var errs error
	for _, p := range r.Labels {
		if !strings.Contains(p.Value, "{{") {
			out[p.Name] = p.Value
			continue
		}
		value, err := tmpl.ExecuteTextString(sandbox.RouteLabel(p.Name), data)
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("render route label %s: %w", p.Name, err))
			continue
		}
		out[p.Name] = value
	}
	return out, errs
}

// toLabelSet converts labels to the type that Alertmanager's packages use.
func toLabelSet(ls alert.Labels) prommodel.LabelSet {
	set := make(prommodel.LabelSet, ls.Len())
	for n, v := range ls.All() {
		set[prommodel.LabelName(n)] = prommodel.LabelValue(v)
	}
	return set
}
