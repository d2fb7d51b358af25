package dispatcher

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Forwarding posts alerts to another cluster, the target, as Prometheus would. They time out there unless they are
// posted again (I23), so config.Load shortens the route's repeat_interval, and ordinary repeats refresh them.
// Forwarding needs no queue, because the ledger records what the target last received.

// forwards reports whether the delivery posts alerts to another cluster.
func (r *recipient) forwards() bool { return notify.IsForward(r.key.Integration) }

// forwardTTL returns how long forwarded alerts fire at the target without a refresh, or 0 if r does not forward.
func (r *recipient) forwardTTL() time.Duration {
	if f, ok := r.integration.(meteredIntegration); ok {
		return f.integration.ForwardTTL()
	}
	return 0
}

// firingAtTarget returns the alerts that the target has or may have received as firing, or nil if r does not forward.
// They are exempt from muting: without refreshes, the target would notify them as resolved while they still fire.
func (r *recipient) firingAtTarget(base *model.Entry) model.AlertSet {
	if !r.forwards() {
		return nil
	}
	return base.Must.Union(base.Maybe)
}

// withForwarded is the filter that keeps forwarding the alerts that the target already has, even if they are muted or
// acknowledged here. The refreshes stop once all alerts have timed out, including the muted ones (I33).
func (r *recipient) withForwarded(v *view, s due.Situation, base *model.Entry) due.Situation {
	if !r.forwards() {
		return s
	}
	atTarget := r.firingAtTarget(base)
	firing := v.muted.Intersect(atTarget)
	s.Firing = s.Firing.Union(firing)
	s.Muted = s.Muted.Minus(firing)
	s.Acked = false
	s.OnlyTimedOut = v.allTimedOut(s.Firing)
	// Alerts that were restored at a restart are refreshed too, unless they have already timed out at the target.
	s.OnlyRestored = s.OnlyRestored && v.now.Sub(base.Stamp.Time()) > r.forwardTTL()
	var resolved model.AlertSet
	resolvedMuted := v.resolvedMuted.Intersect(atTarget)
	for i := range v.alerts {
		// An alert that merely timed out may still fire (I17). It will time out at the target too.
		if a := v.alerts[i].record.Load(); resolvedMuted.Has(a.Hash) && a.EndsAt <= a.UpdatedAt {
			resolved = append(resolved, a.Hash)
		}
	}
	s.Resolved = s.Resolved.Union(resolved)
	return s
}

// maxHops is the maximum number of times that an alert may be forwarded.
const maxHops = 5

// pathName returns this cluster's name in a forwarding path. A node without a cluster uses its own ID.
func (d *Dispatcher) pathName() string {
	return cmp.Or(string(d.opts.ClusterID()), string(d.opts.Node))
}

// updateForwardingPaths appends this cluster to the path annotation of forwarded alerts, which lists the clusters that
// they have passed, so that loops can be detected. For other integrations, it removes the annotation.
func (r *recipient) updateForwardingPaths(alerts []notify.MessageAlert) {
	for i := range alerts {
		path := alerts[i].Alert.Annotations.Get(alert.PathAnnotation)
		if path == "" && !r.forwards() {
			continue
		}
		a := *alerts[i].Alert
		annotations := a.Annotations.Map()
		delete(annotations, alert.PathAnnotation)
		if r.forwards() {
			annotations[alert.PathAnnotation] = strings.TrimPrefix(path+","+r.dispatcher.pathName(), ",")
		}
		a.Annotations = alert.NewAnnotations(annotations)
		alerts[i].Alert = &a
	}
}

// withoutLooped drops and counts posted alerts that this cluster has already forwarded, or that
// were forwarded too often. Clusters in a ring would otherwise refresh each other's alerts forever.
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
