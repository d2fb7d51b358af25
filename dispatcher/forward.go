package dispatcher

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// A delivery that forwards posts alerts to another cluster, where they expire unless they
// are posted again (I23). It has no queue: the ledger knows what the target got last, and the
// route's repeat interval, which config.Load has shortened, brings the refreshes.

// forwards reports whether the delivery posts alerts to another cluster.
func (d *delivery) forwards() bool { return notify.Forwards(d.key.Integration) }

// forwardValid is how long forwarded alerts fire at the target; 0 for other deliveries.
func (d *delivery) forwardValid() time.Duration {
	if f, ok := d.to.(interface{ Valid() time.Duration }); ok {
		return f.Valid()
	}
	return 0
}

// atTarget returns the alerts that may fire at the target; none if the delivery does not
// forward. Muting does not apply to them: without refreshes the target would notify them as
// resolved while they fire.
func (d *delivery) atTarget(base *model.Entry) model.AlertSet {
	if !d.forwards() {
		return nil
	}
	return base.Must.Union(base.Maybe)
}

// forwarded returns s with the muted alerts that the target has, firing or resolved. An
// acknowledgement does not stop the refreshes.
func (d *delivery) forwarded(v *view, s Situation, base *model.Entry) Situation {
	if !d.forwards() {
		return s
	}
	there := d.atTarget(base)
	firing := v.muted.Intersect(there)
	s.Firing, s.Muted, s.Acked = s.Firing.Union(firing), s.Muted.Minus(firing), false
	var resolved model.AlertSet
	ended := v.endedMuted.Intersect(there)
	for i := range v.alerts {
		// One that only timed out may still fire (I17). It times out at the target, too.
		if a := v.alerts[i].record.Load(); ended.Has(a.Hash) && a.EndsAt <= a.UpdatedAt {
			resolved = append(resolved, a.Hash)
		}
	}
	s.Resolved = s.Resolved.Union(resolved)
	return s
}

// maxHops is how often an alert may be forwarded.
const maxHops = 5

// pathName is this cluster in a path. A node that has no cluster yet stands for itself.
func (d *Dispatcher) pathName() string { return cmp.Or(string(d.opts.Cluster()), string(d.opts.Node)) }

// markPaths adds this cluster to the path of alerts that are forwarded, and removes the path
// from those that go to people.
func (d *delivery) markPaths(alerts []notify.MessageAlert) {
	for i := range alerts {
		path := alerts[i].Alert.Annotations.Get(alert.PathAnnotation)
		if path == "" && !d.forwards() {
			continue
		}
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		delete(annotations, alert.PathAnnotation)
		if d.forwards() {
			annotations[alert.PathAnnotation] = strings.TrimPrefix(path+","+d.group.epoch.core.pathName(), ",")
		}
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
}

// withoutLooped drops and counts the posted alerts that this cluster has forwarded itself, or
// that were forwarded too often. Clusters in a ring would otherwise refresh each other's
// alerts for ever.
func (d *Dispatcher) withoutLooped(alerts []alert.Alert) []alert.Alert {
	looped := func(a alert.Alert) bool {
		path := a.Annotations.Get(alert.PathAnnotation)
		return path != "" && (strings.Count(path, ",") >= maxHops || slices.Contains(strings.Split(path, ","), d.pathName()))
	}
	if !slices.ContainsFunc(alerts, looped) {
		return alerts
	}
	kept := slices.DeleteFunc(slices.Clone(alerts), looped)
	d.metrics.looped.Add(float64(len(alerts) - len(kept)))
	return kept
}
